// Groups: what is in each, and whether its keys need the approval of several people.
import { ask, containing, page } from "../api.js";
import { time, when } from "../dates.js";
import { dialog } from "../dialog.js";
import { h, icon } from "../dom.js";
import { emptyPage, field, heading, name, notify, view } from "../parts.js";
import { isAdministrator, nameList, namesOf } from "../people.js";
import { inWords, withAssignedPassword } from "../policy.js";
import { listing } from "../table.js";

/**
 * @typedef {object} Group
 * @property {string} group_id
 * @property {string} name
 * @property {string} [description]
 * @property {string} [created_at]
 * @property {import("../policy.js").Policy} [approval_policy]
 * @property {string[]} [approvers_with_assigned_password]
 * @property {number} [num_sobj]  with `with_counts` in the query
 * @property {number} [num_app]   the same
 */

const number = new Intl.NumberFormat("en");

/** @param {Group} group */
export const objectsOf = ({ group_id: id, num_sobj: count = 0 }) =>
  h("a", { href: `#/keys?group=${id}`, class: "count" }, number.format(count));

/** @param {Group} group */
export const appsOf = ({ group_id: id, num_app: count = 0 }) =>
  h("a", { href: `#/apps?group=${id}`, class: "count" }, number.format(count));

/**
 * Name and description of a new group, or of one that there is.
 * @param {Group | null} group
 * @param {(group: Group) => unknown} done
 */
export const editGroup = (group, done) => dialog(group ? "Edit group" : "New group", [
  field("Name", h("input", { name: "name", value: group?.name, required: true, maxlength: 255, autocomplete: "off", spellcheck: "false" }),
    group ? "" : "For example, web. Use one group for related keys and apps."),
  field("Description", h("input", { name: "description", value: group?.description, autocomplete: "off" })),
], { action: "Save", async submit(form) {
  const body = { name: form.get("name"), description: form.get("description") || (group ? "" : undefined) };
  await done(group ? await ask("PATCH", `/sys/v1/groups/${group.group_id}`, { body }) : await ask("POST", "/sys/v1/groups", { body }));
} });

/** @param {import("../main.js").Place} place */
export async function groups(place) {
  const add = () => isAdministrator() && h("button", { type: "button", class: "primary", click: () => editGroup(null, (group) => {
    notify(`“${group.name}” was created.`);
    location.hash = `#/groups/${group.group_id}`;
  }) }, icon("plus"), "New group");
  const list = await listing(place, {
    label: "Groups",
    search: "Search by name",
    size: 25,
    columns: [
      { title: "Name", sort: "name", cell: (/** @type {Group & { assigned: string }} */ group) => h("div", {},
        h("a", { href: `#/groups/${group.group_id}` }, name(group.name)), group.description && h("small", {}, group.description)) },
      { title: "Objects", kind: "number", cell: objectsOf },
      { title: "Apps", kind: "number", cell: appsOf },
      { title: "Approval", from: "medium", cell: (group) => h("div", {}, inWords(group.approval_policy),
        group.assigned && h("small", { class: "detail soon words" }, `Password set by an administrator: ${group.assigned}`)) },
      { title: "Created", from: "wide", cell: (group) => when(time(group.created_at)) },
    ],
    async load({ limit, offset, text, sort }) {
      const { items, total } = await page("/sys/v1/groups", { limit, offset, sort, with_counts: true, filter: containing("name", text) });
      const names = await namesOf(items.flatMap(withAssignedPassword));
      return { total, items: items.map((group) => ({ ...group, assigned: nameList(names, withAssignedPassword(group)) })) };
    },
    empty: () => emptyPage("groups", "No groups yet",
      "A group contains related keys and the apps that can use them. Create one for each purpose, such as web.", add()),
  });
  return view(heading("Groups", add()), list.element);
}
