// Users and apps by their names, and what the roles of users are called:
//
//   const names = await namesOf([{ user: id }]);   nameOf(names, { user: id })      what the API names by an id
import { allGroups, ask, page, withIds } from "./api.js";
import { user } from "./session.js";

/** @typedef {{ user?: string, app?: string }} Actor */

/**
 * @typedef {object} User
 * @property {string} user_id
 * @property {string} user_email
 * @property {string} [first_name]
 * @property {string} [last_name]
 * @property {string[]} account_role           role and state
 * @property {Record<string, string[]>} groups roles by the id of the group
 * @property {boolean} [totp_enabled]
 * @property {boolean} [password_set_by_administrator]
 * @property {string} [created_at]
 */

/** What only administrators of the account may do is left out for others; the server decides all the same. */
export const isAdministrator = () => user()?.role === "ACCOUNTADMINISTRATOR";

/** The groups in which the reader may make objects and apps. */
export async function ownGroups() {
  const { groups } = await allGroups();
  if (isAdministrator()) return groups;
  /** @type {User} */
  const me = await ask("GET", `/sys/v1/users/${user()?.id}`);
  return groups.filter(({ group_id: id }) => me.groups[id]?.includes("GROUPADMINISTRATOR"));
}

/** Why somebody without such a group can make nothing. */
export const missingRole = () => user()?.role === "ACCOUNTAUDITOR"
  ? "You are an auditor and have read-only access. An administrator can change your role."
  : "You are not a group administrator. Ask an account administrator for that role.";

/** @type {[value: string, text: string][]} */
export const accountRoles = [["ACCOUNTADMINISTRATOR", "Administrator"], ["ACCOUNTMEMBER", "Member"], ["ACCOUNTAUDITOR", "Auditor"]];

/** @type {[value: string, text: string][]} */
export const groupRoles = [["GROUPADMINISTRATOR", "administrator"], ["GROUPAUDITOR", "auditor"]];

/** @param {string[]} roles  of somebody in a group */
export const rolesInWords = (roles) =>
  groupRoles.filter(([role]) => roles.includes(role)).map(([, text]) => text).join(", ");

/**
 * What somebody is called whom the API names by an id. Whom the reader does not see has no name.
 * @param {Map<string, string>} names
 * @param {Actor | undefined} actor
 */
export function nameOf(names, actor) {
  const id = actor?.user ?? actor?.app ?? "";
  return names.get(id) ?? `${actor?.app ? "App" : "User"} ${id.slice(0, 8)}`;
}

/** @param {Map<string, string>} names @param {Actor[]} actors */
export const nameList = (names, actors) => actors.map((actor) => nameOf(names, actor)).join(", ");

/**
 * The names of some users and apps, by their ids.
 * @param {Actor[]} actors
 * @returns {Promise<Map<string, string>>}
 */
export async function namesOf(actors) {
  const [users, apps] = await Promise.all([
    withIds("/sys/v1/users", "user_id", actors.flatMap(({ user }) => user ?? [])),
    withIds("/sys/v1/apps", "app_id", actors.flatMap(({ app }) => app ?? []))]);
  /** @type {Map<string, string>} */
  const names = new Map();
  for (const one of users) names.set(one.user_id, one.user_email);
  for (const one of apps) names.set(one.app_id, one.name);
  return names;
}

/** The users and apps that the reader sees, at most a thousand of each: for a choice. Apps take their time. */
export async function everybody() {
  const [users, apps] = await Promise.all([page("/sys/v1/users", { limit: 1001 }), page("/sys/v1/apps", { limit: 1001 })]);
  /** @type {Map<string, string>} */
  const names = new Map();
  for (const one of users.items) names.set(one.user_id, one.user_email);
  for (const one of apps.items) names.set(one.app_id, one.name);
  return {
    names,
    users: /** @type {User[]} */ (users.items),
    apps: /** @type {{ app_id: string, name: string }[]} */ (apps.items),
  };
}
