// Users: who administers the KMS or reads what happens in it, and what each may do where.
import { allGroups, ask, containing, page } from "../api.js";
import { time, when } from "../dates.js";
import { deletion, dialog, menu } from "../dialog.js";
import { h, icon, put } from "../dom.js";
import { badge, emptyPage, field, heading, name, notify, segments, select, view } from "../parts.js";
import { changeOwnPassword, handOver, newPassword } from "../password.js";
import { accountRoles, groupRoles, isAdministrator, rolesInWords } from "../people.js";
import { user as me } from "../session.js";
import { listing } from "../table.js";
import { changeRequirement, manageOwnTOTP, totpStatus } from "../totp.js";

/** @typedef {import("../people.js").User} User */

/** @param {User} user */
const roleOf = (user) => accountRoles.find(([role]) => user.account_role.includes(role)) ?? ["", "–"];

/** @param {User} user */
function state({ account_role: flags }) {
  if (flags.includes("STATEDISABLED")) return badge("Disabled", "warn");
  return flags.includes("PENDINGINVITE") ? badge("Invited") : badge("Enabled", "good");
}

/**
 * "web (administrator), mail (auditor)".
 * @param {User} user
 * @param {Map<string, string>} names
 */
function groupsInWords(user, names) {
  if (roleOf(user)[0] !== "ACCOUNTMEMBER") return "all";
  return Object.entries(user.groups).map(([id, roles]) =>
    `${names.get(id) ?? id} (${rolesInWords(roles)})`).join(", ") || "none";
}

/**
 * Role in the account, and what a member is in each group.
 * @param {[id: string, name: string][]} groups
 * @param {User} [user]
 */
function roleFields(groups, user) {
  const wanted = new Map(Object.entries(user?.groups ?? {}).map(([id, roles]) => [id, roles[0]]));
  const role = select({ change: show }, accountRoles, user ? roleOf(user)[0] : "ACCOUNTMEMBER");
  const list = h("div", { class: "fields" });
  const members = h("fieldset", { class: "field" }, h("legend", {}, "Groups"), list);
  const hint = h("small");

  function show() {
    const open = groups.filter(([id]) => !wanted.has(id));
    const add = select({ "aria-label": "Add a group", change() {
      wanted.set(add.value, "GROUPADMINISTRATOR");
      show();
      /** @type {HTMLElement | undefined} */ ([...list.querySelectorAll("select")].at(-2))?.focus();
    } }, [["", "Add a group…"], ...open]);
    put(list, ...[...wanted].map(([id, now]) => {
      const title = groups.find(([one]) => one === id)?.[1] ?? id;
      const choice = select({ "aria-label": `Role in ${title}`, change() {
        if (choice.value) wanted.set(id, choice.value);
        else wanted.delete(id);
        if (!choice.value) show();
      } }, [...groupRoles, ["", "remove"]], now);
      return h("div", { class: "with-choice" }, name(title), choice);
    }), open.length > 0 && add);
    members.hidden = role.value !== "ACCOUNTMEMBER";
    put(hint, { ACCOUNTADMINISTRATOR: "Full access.", ACCOUNTAUDITOR: "Read-only access to everything except secrets.",
      ACCOUNTMEMBER: "Access to the groups below only, as administrator or read-only auditor." }[role.value] ?? "");
  }

  show();
  return {
    element: h("div", { class: "fields" }, h("div", { class: "field" }, field("Role", role), hint), members),
    /** What a request needs to say. */
    changes: () => ({ account_role: [role.value],
      mod_groups: role.value === "ACCOUNTMEMBER" ? Object.fromEntries([...wanted].map(([id, now]) => [id, [now]])) : {},
      del_groups: Object.keys(user?.groups ?? {}).filter((id) => role.value === "ACCOUNTMEMBER" && !wanted.has(id)) }),
  };
}

/**
 * @param {[id: string, name: string][]} groups
 * @param {() => unknown} done
 */
function add(groups, done) {
  const role = roleFields(groups);
  const password = newPassword();
  const hint = h("p", { class: "quiet", hidden: true },
    "Invite a user from another account on this KMS. They see the invitation at their next sign-in; no email is sent.");
  let isInvitation = false;
  dialog("New user", [
    segments("Method", "way", [["new", "New user"], ["invite", "Invite from another account"]], "new", (way) => {
      isInvitation = way === "invite";
      hint.hidden = !isInvitation;
      password.hidden = isInvitation;
      for (const input of password.querySelectorAll("input")) input.disabled = isInvitation;
    }),
    hint, field("Email", h("input", { name: "email", type: "text", inputmode: "email", required: true, autocomplete: "off",
      autocapitalize: "none", spellcheck: "false" })), password, role.element,
  ], { action: "Save", async submit(form) {
    const email = String(form.get("email")).trim();
    const { account_role, mod_groups: add_groups } = role.changes();
    const body = { user_email: email, account_role, add_groups };
    if (isInvitation) await ask("POST", "/sys/v1/users/invite", { body });
    else await ask("POST", "/sys/v1/users", { body: { ...body, user_password: form.get("password") } });
    done();
    if (isInvitation) return notify(`${email} was invited.`);
    return () => handOver("User created", email, String(form.get("password")));
  } });
}

/**
 * @param {User} user
 * @param {[id: string, name: string][]} groups
 * @param {() => unknown} changed
 */
function actions(user, groups, changed) {
  const path = `/sys/v1/users/${user.user_id}`;
  const email = user.user_email;
  const isEnabled = !user.account_role.includes("STATEDISABLED");

  const turn = async (/** @type {boolean} */ enable) => {
    await ask("PATCH", path, { body: { enable } });
    notify(`${email} is ${enable ? "enabled" : "disabled"}.`);
    await changed();
  };

  function change() {
    const role = roleFields(groups, user);
    dialog("Change role", [h("p", {}, "Choose a role for ", name(email), "."), role.element], { action: "Save", async submit() {
      await ask("PATCH", path, { body: role.changes() });
      notify("Saved. The change applies immediately, including to active sessions.");
      await changed();
    } });
  }

  const replace = () => dialog("New password", [
    h("p", {}, "This signs ", name(email), " out of all sessions."), newPassword(),
  ], { action: "Save", async submit(form) {
    await ask("PATCH", path, { body: { user_password: form.get("password") } });
    changed();
    return () => handOver("Password changed", email, String(form.get("password")));
  } });

  const resetTOTP = () => dialog("Reset two-factor authentication?", [
    h("p", {}, "This removes the second factor and the recovery codes of ", name(email), ", and signs the user out.",
      " The password is then enough to sign in or to set up a new second factor, so verify who asked for the reset."),
  ], { action: "Reset", danger: true, async submit() {
    await ask("DELETE", `${path}/totp`);
    notify(`The second factor of ${email} was removed.`);
    await changed();
  } });

  if (user.user_id === me()?.id) return menu(`Actions for ${email}`, [{ title: "Change my password…", act: changeOwnPassword }]);
  return menu(`Actions for ${email}`, [
    { title: "Change role…", act: change },
    { title: "New password…", act: replace },
    Boolean(user.totp_enabled) && { title: "Reset two-factor authentication…", act: resetTOTP },
    { title: isEnabled ? "Disable" : "Enable", act: () => turn(!isEnabled) },
    { title: "Remove…", danger: true, act: () => deletion({
      name: email, action: "Remove",
      sentence: "The user will lose access to this account. Their audit records are kept.",
      instead: isEnabled ? { title: "Disable instead", act: () => turn(false) } : undefined,
      async remove() {
        await ask("DELETE", path);
        notify(`${email} was removed.`);
        await changed();
      },
    }) },
  ]);
}

/** @param {import("../main.js").Place} place */
export async function users(place) {
  const [{ names }, totp] = await Promise.all([allGroups(), totpStatus()]);
  const groups = /** @type {[string, string][]} */ ([...names]);
  let reload = () => {};
  const plus = isAdministrator()
    && h("button", { type: "button", class: "primary", click: () => add(groups, () => reload()) }, icon("plus"), "New user");
  const list = await listing(place, {
    label: "Users",
    search: "Search by email",
    columns: [
      { title: "Email", sort: "user_email", kind: "email", cell: (/** @type {User} */ user) => h("div", {}, name(user.user_email),
        h("small", {}, user.user_id === me()?.id ? "you" : [user.first_name, user.last_name].filter(Boolean).join(" ")),
        h("small", { class: "narrow" }, state(user), ` ${roleOf(user)[1]} · two-factor ${user.totp_enabled ? "on" : "off"}`),
        user.password_set_by_administrator && h("small", { class: "soon" }, "Password set by an administrator")) },
      { title: "Role", from: "medium", cell: (user) => roleOf(user)[1] },
      { title: "Groups", from: "medium", cell: (user) => groupsInWords(user, names) },
      { title: "State", from: "medium", cell: state },
      { title: "Two-factor", from: "medium", cell: (user) => (user.totp_enabled ? badge("On", "good") : badge("Off")) },
      { title: "Created", from: "wide", cell: (user) => when(time(user.created_at)) },
      { title: "Actions", kind: "actions", cell: (user) => isAdministrator() && actions(user, groups, () => reload()) },
    ],
    load: ({ limit, offset, text, sort }) =>
      page("/sys/v1/users", { limit, offset, sort, filter: containing("user_email", text) }),
    empty: () => emptyPage("users", "No users", "Users administer or audit the KMS."),
  });
  reload = list.reload;
  return view(heading("Users", h("button", { type: "button", click: changeOwnPassword }, "Change my password"),
    h("button", { type: "button", click: () => manageOwnTOTP(totp) }, "My second factor"), plus),
    h("div", { class: "banner" }, h("p", {}, `Two-factor authentication is ${totp.isRequired ? "required" : "optional"} in this account.`),
      isAdministrator() && h("button", { type: "button", class: "small", click: () => changeRequirement(!totp.isRequired) },
        totp.isRequired ? "Make it optional" : "Require it")),
    me()?.role === "ACCOUNTMEMBER"
      && h("p", { class: "quiet" }, "You can see only your own user. Account administrators manage all users."),
    list.element);
}
