// One group: what is in it, who must agree before it is used or changed, how it was used, and who looks after it.
import { ask } from "../api.js";
import { use } from "../chart.js";
import { time, when } from "../dates.js";
import { attempt, deletion, dialog, menu } from "../dialog.js";
import { h } from "../dom.js";
import { backTo, facts, heading, later, name, notify, panel, reloadPage, view } from "../parts.js";
import { isAdministrator, nameOf, namesOf, rolesInWords } from "../people.js";
import { approvers, inWords, passwordWarning, policyForm, withAssignedPassword } from "../policy.js";
import { mayChange } from "../session.js";
import { rows } from "../table.js";
import { latest } from "./audit.js";
import { appsOf, editGroup, objectsOf } from "./groups.js";

/** @typedef {import("./groups.js").Group} Group */

/**
 * @param {Group} group
 * @param {() => void} again
 */
async function changePolicy(group, again) {
  const form = await policyForm(group);
  dialog("Approval policy", [
    h("p", {}, "Using or changing the keys in ", name(group.name), " will require approval from a quorum of these users and apps."),
    form.element,
  ], { action: "Save", async submit() {
    await ask("PATCH", `/sys/v1/groups/${group.group_id}`, { body: { approval_policy: form.policy() } });
    notify("Saved. The change applies immediately.");
    again();
  } });
}

/** @param {string} id */
async function people(id) {
  const users = /** @type {import("../people.js").User[]} */ (await ask("GET", "/sys/v1/users", { query: { group_id: id } }));
  return rows("Users", [
    { title: "User", cell: (user) => name(user.user_email) },
    { title: "Role in this group", cell: (user) => rolesInWords(user.groups[id] ?? []) },
  ], users, "Only account administrators manage this group.");
}

/** @param {import("../main.js").Place} place */
export async function group({ id }) {
  const path = `/sys/v1/groups/${id}`;
  /** @type {Group} */
  const group = await ask("GET", path, { query: { with_counts: true } });
  const policy = group.approval_policy;

  const remove = () => deletion({
    name: group.name, sentence: "A group can be deleted only if it contains no objects or apps.",
    async remove() {
      await ask("DELETE", path);
      notify(`“${group.name}” was deleted.`);
      location.replace("#/groups");
    },
  });

  return view(backTo("Groups", "#/groups"),
    heading(name(group.name), mayChange() && h("button", { type: "button", click: () => editGroup(group, reloadPage) }, "Edit"),
      isAdministrator() && menu(`Actions for ${group.name}`, [{ title: "Delete…", danger: true, act: remove }])),
    h("div", { class: "columns" },
      h("div", { class: "stack" },
        panel("Details", facts([
          ["Objects", objectsOf(group)], ["Apps", appsOf(group)], ["Description", group.description], ["Created", when(time(group.created_at))],
          ["ID", h("code", {}, id)],
        ])),
        panel("Approval policy", facts([
          ["Quorum", inWords(policy)],
          ["Approvers", policy && later(async () => {
            const all = approvers(policy);
            const names = await namesOf(all);
            return h("ul", { class: "plain-list" }, ...all.map((actor) => h("li", {}, name(nameOf(names, actor)))));
          })],
        ]), policy && later(async () => passwordWarning(withAssignedPassword(group), await namesOf(withAssignedPassword(group))), "optional"),
        mayChange() && h("button", { type: "button", class: "small",
          click: () => attempt("Approval policy", () => changePolicy(group, reloadPage)) },
          policy ? "Edit approval policy" : "Require approvals"))),
      h("div", { class: "stack" },
        panel("Usage", use(`${id}/group`, "Key usage in this group")), panel("Users", later(() => people(id))))),
    panel("Latest events", later(() => latest({ object_id: id }, "No events yet."), "lines"),
      h("a", { href: `#/audit?object=${id}` }, "View all events")));
}
