// Approval policies of groups, in words and in a form:
//
//   inWords(group.approval_policy)                       "2 of 3 must approve", "not required"
//   const form = await policyForm(group); form.element, and form.policy() when it is sent
import { h, icon, put } from "./dom.js";
import { banner, field, name } from "./parts.js";
import { everybody, nameList, nameOf } from "./people.js";

/** @typedef {{ user?: string, app?: string, quorum?: { n?: number, members: Policy[] } }} Policy */

/**
 * How many of how many must agree. null when quorums are within quorums: then there is no such number.
 * @param {Policy} policy
 */
export function votes({ quorum }) {
  if (!quorum) return { needed: 1, of: 1 };
  const { n, members } = quorum;
  return members.some((member) => member.quorum) ? null : { needed: n ?? members.length, of: members.length };
}

/** @param {Policy | null | undefined} policy */
export function inWords(policy) {
  if (!policy) return "not required";
  const count = votes(policy);
  return count ? `${count.needed} of ${count.of} must approve` : "nested quorum";
}

/**
 * All users and apps in it.
 * @param {Policy | null | undefined} policy
 * @returns {import("./people.js").Actor[]}
 */
export const approvers = (policy) =>
  !policy ? [] : policy.quorum ? policy.quorum.members.flatMap(approvers) : [{ user: policy.user, app: policy.app }];

/**
 * The approvers of a group or request whose password an administrator chose.
 * @param {{ approvers_with_assigned_password?: string[] }} owner
 */
export const withAssignedPassword = ({ approvers_with_assigned_password: ids = [] }) => ids.map((user) => ({ user }));

/** @param {import("./people.js").Actor[]} users @param {Map<string, string>} names */
export const passwordWarning = (users, names) => users.length > 0
  && banner(`An administrator chose the password of ${nameList(names, users)}, so they cannot vote until they change it.`);

/** @param {import("./pages/groups.js").Group} group */
export async function policyForm({ approval_policy: policy, approvers_with_assigned_password: reported = [] }) {
  const { users, apps, names: titles } = await everybody();
  /** @param {import("./people.js").Actor} actor */
  const title = (actor) => nameOf(titles, actor);
  /** @type {Map<string, import("./people.js").Actor>} */
  const known = new Map();
  for (const app of apps) known.set(app.name, { app: app.app_id });
  for (const user of users) known.set(user.user_email, { user: user.user_id });
  const assigned = new Set([...reported, ...users.filter((user) => user.password_set_by_administrator).map((user) => user.user_id)]);
  const chosen = approvers(policy);
  const names = h("datalist", { id: "approver-names" }, ...[...known.keys()].map((value) => h("option", { value })));
  /** @type {HTMLInputElement} */
  const input = h("input", { list: names.id, autocomplete: "off", spellcheck: "false",
    keydown(/** @type {KeyboardEvent} */ event) {
      if (event.key !== "Enter" || !input.value) return;
      event.preventDefault();
      add();
    }, input: () => input.setCustomValidity("") });
  const list = h("ul", { class: "chosen" });
  const warning = h("div", { class: "optional", role: "status" });
  // All of them, unless somebody says otherwise.
  let wanted = policy ? votes(policy)?.needed ?? Infinity : Infinity;
  const needed = h("input", { type: "number", min: 1, required: true, input: () => { wanted = Number(needed.value); } });
  const neededField = field("Required approvals", needed,
    "Approvers can approve their own requests. Require at least 2 so that no one can act alone.");

  function add() {
    const actor = known.get(input.value.trim());
    if (!actor) {
      input.setCustomValidity(`There is no user or app “${input.value}”.`);
      return input.reportValidity();
    }
    if (!chosen.some((one) => title(one) === title(actor))) chosen.push(actor);
    input.value = "";
    show();
    return true;
  }

  function show() {
    put(list, ...chosen.map((actor, index) => h("li", {}, name(title(actor)),
      h("button", { type: "button", class: "bare", "aria-label": `Remove ${title(actor)}`, click() {
        chosen.splice(index, 1);
        show();
        input.focus();
      } }, icon("close")))));
    put(warning, passwordWarning(chosen.filter(({ user }) => user && assigned.has(user)), titles));
    neededField.hidden = needed.disabled = chosen.length === 0;
    needed.max = String(chosen.length);
    needed.value = String(Math.max(1, Math.min(wanted, chosen.length)));
  }

  show();
  return {
    element: h("div", { class: "fields" }, h("div", { class: "with-button" },
      field("Approver", input, "A user or an app. An empty list turns approvals off."),
      h("button", { type: "button", click: () => { if (input.value) add(); else input.focus(); } }, "Add")), names, list, warning, neededField),
    /** In the form of the API. What is typed and not added yet counts, too. */
    policy() {
      if (input.value && !add()) throw new Error(`There is no user or app “${input.value}”.`);
      return chosen.length ? { quorum: { n: Number(needed.value), members: chosen } } : "remove";
    },
  };
}
