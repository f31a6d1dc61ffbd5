// One app: its groups and what it may do there, where it may be used from, and how it was used.
import { ask, withIds } from "../api.js";
import { use } from "../chart.js";
import { time, when } from "../dates.js";
import { attempt, dialog, menu } from "../dialog.js";
import { h } from "../dom.js";
import { backTo, facts, field, heading, later, name, notify, panel, reloadPage, view } from "../parts.js";
import { groupPicker } from "../picker.js";
import { mayChange } from "../session.js";
import { rows } from "../table.js";
import { actions, grant, permissionField, state, usePermissions } from "./apps.js";
import { latest } from "./audit.js";

/** What an app may do in a group, as people think of it; the API has a word for each. */
const permissions = [
  { title: "Use keys", words: usePermissions },
  { title: "Export keys", words: ["EXPORT"] },
  { title: "Create objects", words: ["CREATE_SOBJECTS", "COPY_SOBJECTS", "TRANSFORM"] },
  { title: "Change and delete objects", words: ["MANAGE", "ROTATE_SOBJECTS", "ACTIVATE_SOBJECTS", "REVOKE_SOBJECTS", "REVERT_SOBJECTS",
    "MOVE_SOBJECTS", "UPDATE_SOBJECTS_PROFILE", "UPDATE_SOBJECTS_ENABLED_STATE", "UPDATE_SOBJECT_POLICIES", "UPDATE_KEY_OPS",
    "DELETE_KEY_MATERIAL", "DELETE_SOBJECTS", "DESTROY_SOBJECTS", "RESTORE_EXTERNAL_SOBJECTS"] },
  { title: "Read the audit log", words: ["AUDIT"] },
];

/** @param {string[]} granted */
function inWords(granted) {
  const parts = permissions.flatMap(({ title, words }) => {
    const some = words.filter((word) => granted.includes(word));
    return some.length === words.length ? [title] : some;
  });
  return parts.length ? parts.join(", ") : "none";
}

/** @param {import("../main.js").Place} place */
export async function app({ id }) {
  const path = `/sys/v1/apps/${id}`;
  const app = await ask("GET", path, { query: { group_permissions: true } });
  const groups = Object.entries(/** @type {Record<string, string[]>} */ (app.groups));
  /** @type {Map<string, string>} */
  const names = new Map((await withIds("/sys/v1/groups", "group_id", Object.keys(app.groups))).map((one) => [one.group_id, one.name]));

  /**
   * @param {string} group
   * @param {string[]} granted
   */
  const change = (group, granted) => dialog(`Permissions in “${names.get(group)}”`, [
    h("div", { class: "fields" }, ...permissions.map(({ title, words }) => h("fieldset", { class: "field" }, h("legend", {}, title),
      h("div", { class: "checks" }, ...words.map((value) => h("label", { class: "check" },
        h("input", { type: "checkbox", name: "may", value, checked: granted.includes(value) }), value)))))),
  ], { action: "Save", async submit(form) {
    await ask("PATCH", path, { body: { mod_groups: { [group]: form.getAll("may") } } });
    notify("Saved. The change applies immediately, including to active sessions.");
    reloadPage();
  } });

  async function addGroup() {
    const group = await groupPicker({ without: Object.keys(app.groups) });
    dialog("Add a group", [group.element, permissionField()], { action: "Save", async submit(form) {
      await ask("PATCH", path, { body: { add_groups: grant(await group.id(), form) } });
      reloadPage();
    } });
  }

  const rename = () => dialog("Edit app", [
    field("App name", h("input", { name: "name", value: app.name, required: true })),
    field("Description", h("input", { name: "description", value: app.description })),
  ], { action: "Save", async submit(form) {
    await ask("PATCH", path, { body: { name: form.get("name"), description: form.get("description") } });
    reloadPage();
  } });

  return view(backTo("Apps", "#/apps"),
    heading(name(app.name), state(app), mayChange() && h("button", { type: "button", click: rename }, "Edit"),
      mayChange() && actions(app, reloadPage, () => location.replace("#/apps"))),
    h("div", { class: "columns" },
      panel("Details", later(async () => {
        const now = await ask("GET", path);
        return facts([
          ["Last used", when(time(now.lastused_at), "never")], ["Description", now.description], ["Authentication",
            /** @type {Record<string, string>} */ ({ Secret: "API key", Certificate: "Certificate", TrustedCa: "Trusted CA" })[now.auth_type] ?? now.auth_type],
          ["Role", now.role === "admin" ? "manages groups and apps" : null], ["Created", when(time(now.created_at))],
          ["ID", h("code", {}, now.app_id)],
        ]);
      }, "lines")),
      panel("Usage", use(`${id}/app`, "Key usage by this app"))),
    panel("Groups", rows("Groups", [
      { title: "Group", cell: ([group]) => name(names.get(group) ?? group) },
      { title: "Permissions", cell: ([, granted]) => inWords(granted) },
      { title: "Actions", kind: "actions", cell: ([group, granted]) => mayChange() && menu(`Actions for ${names.get(group)}`, [
        { title: "Edit permissions…", act: () => change(group, granted) },
        { title: "Remove from group", danger: true, async act() {
          await ask("PATCH", path, { body: { del_groups: [group] } });
          reloadPage();
        } },
      ]) },
    ], groups, "This app is not in a group, so it cannot use any keys."),
      mayChange() && h("div", {}, h("button", { type: "button", class: "small", click: () => attempt("Add a group", addGroup) }, "Add a group"))),
    panel("Latest events", later(() => latest({ actor_id: id }, "No events yet."), "lines"),
      h("a", { href: `#/audit?actor=${id}` }, "View all events")));
}
