// Apps: the programs that may use keys. `actions` are those of one app, here and on its own page.
import { allGroups, allOf, ask, base64, containing, page } from "../api.js";
import { replaceKey, showKey } from "../credential.js";
import { time, when } from "../dates.js";
import { attempt, deletion, dialog, menu, rowButton } from "../dialog.js";
import { h, icon } from "../dom.js";
import { keyFile } from "../keyfile.js";
import { unusedFilter, unusedFor } from "../keys/lastuse.js";
import { badge, emptyPage, field, heading, name, notify, segments, select, view } from "../parts.js";
import { groupPicker } from "../picker.js";
import { mayChange } from "../session.js";
import { listing } from "../table.js";

/**
 * @typedef {object} App
 * @property {string} app_id
 * @property {string} name
 * @property {string} [description]
 * @property {boolean} enabled
 * @property {string} auth_type
 * @property {string[]} groups
 * @property {string} created_at
 * @property {string} [lastused_at]
 * @property {string} role
 */

/** @param {App} app */
export const state = ({ enabled }) => (enabled ? badge("Enabled", "good") : badge("Disabled", "warn"));

/**
 * @param {App} app
 * @param {() => unknown} changed
 * @param {() => unknown} gone
 */
export function actions(app, changed, gone) {
  const path = `/sys/v1/apps/${app.app_id}`;
  const hasKey = app.auth_type === "Secret";
  const turn = async (/** @type {boolean} */ enabled) => {
    await ask("PATCH", path, { body: { enabled } });
    notify(`“${app.name}” is ${enabled ? "enabled" : "disabled"}.`);
    await changed();
  };
  return menu(`Actions for ${app.name}`, [
    hasKey && { title: "Show API key (audited)", act: () => showKey(app, "API key") },
    hasKey && { title: "New API key…", act: () => replaceKey(app, changed) },
    { title: app.enabled ? "Disable" : "Enable", act: () => turn(!app.enabled) },
    { title: "Delete…", danger: true, act: () => deletion({
      name: app.name,
      sentence: "Clients that authenticate as this app will lose access. The keys in its groups are kept.",
      instead: app.enabled ? { title: "Disable instead", act: () => turn(false) } : undefined,
      async remove() {
        await ask("DELETE", path);
        notify(`“${app.name}” was deleted.`);
        await gone();
      },
    }) },
  ]);
}

/** The permissions to use keys. With CREATE_SOBJECTS, they are what `kmsctl app create` grants for a group's name alone. */
export const usePermissions = ["SIGN", "VERIFY", "ENCRYPT", "DECRYPT", "WRAPKEY", "UNWRAPKEY", "DERIVEKEY", "AGREEKEY", "MACGENERATE",
  "MACVERIFY", "MASKDECRYPT", "ENCAPSULATE", "DECAPSULATE", "CALCULATE_DIGEST"];

/** The choice of permissions for an app that joins a group. */
export const permissionField = () => field("Permissions",
  select({ name: "permissions" }, [["use", "Use and create keys"], ["sign", "Sign only"], ["all", "All permissions"]]),
  "A TLS server only needs to sign. All permissions include export and deletion. You can grant individual permissions on the app's page.");

/**
 * The value of `add_groups` for a form with a `permissionField`.
 * @param {string} group
 * @param {FormData} form
 */
export function grant(group, form) {
  const choice = form.get("permissions");
  if (choice === "all") return [group];
  return { [group]: choice === "sign" ? ["SIGN"] : [...usePermissions, "CREATE_SOBJECTS"] };
}

/** @param {() => unknown} done */
async function add(done) {
  const group = await groupPicker();
  const file = keyFile();
  file.element.hidden = true;
  let way = "secret";
  dialog("New app", [
    field("App name", h("input", { name: "name", required: true, autocomplete: "off", spellcheck: "false" }),
      "For example the name of the web server. Give each server its own app."),
    h("div", { class: "field" }, h("strong", {}, "Authentication method"),
      segments("Authentication method", "way", [["secret", "API Key"], ["certificate", "Certificate"]], way, (value) => {
        way = value;
        file.element.hidden = value === "secret";
      })),
    file.element, group.element, permissionField(),
  ], { action: "Save", async submit(form) {
    const credential = way === "secret" ? undefined : { certificate: base64(file.value("CERTIFICATE")) };
    const app = await ask("POST", "/sys/v1/apps", { body: { name: form.get("name"), add_groups: grant(await group.id(), form), credential } });
    done();
    if (way === "secret") return () => showKey(app, "App created");
    return notify(`“${app.name}” was created.`);
  } });
}

/** @param {import("../main.js").Place} place */
export async function apps(place) {
  const { groups, names } = await allGroups();
  let reload = () => {};
  const plus = () => mayChange()
    && h("button", { type: "button", class: "primary", click: () => attempt("New app", () => add(() => reload())) }, icon("plus"), "New app");
  const list = await listing(place, {
    label: "Apps",
    search: "Search by name",
    filters: [{ name: "group", label: "All groups", options: groups.map((group) => [group.group_id, group.name]) }, unusedFilter],
    columns: [
      { title: "Name", sort: "name", cell: (/** @type {App} */ app) => h("div", {}, h("a", { href: `#/apps/${app.app_id}` }, name(app.name)),
        h("small", { class: "narrow" }, "Last used: ", when(time(app.lastused_at), "never"))) },
      { title: "Groups", from: "medium", cell: (app) => name(app.groups.map((id) => names.get(id) ?? id).join(", ")) },
      { title: "State", cell: state },
      { title: "Last used", sort: "lastused_at", from: "medium", cell: (app) => when(time(app.lastused_at), "never") },
      { title: "Created", from: "wide", cell: (app) => when(time(app.created_at)) },
      { title: "Actions", kind: "actions", cell: (app) => mayChange() && h("div", {},
        app.auth_type === "Secret" && rowButton({ title: "New API key", act: () => replaceKey(app, () => reload()) }, app.name),
        actions(app, () => reload(), () => reload())) },
    ],
    load: ({ limit, offset, text, sort, filters }) => page("/sys/v1/apps", { limit, offset, sort, group_id: filters.group || null,
      filter: allOf(containing("name", text), filters.unused && unusedFor(filters.unused)) }),
    empty: () => emptyPage("apps", "No apps yet",
      "An app is a client that uses keys, such as a web server. It authenticates with an API key or a certificate.", plus()),
  });
  reload = list.reload;
  return view(heading("Apps", plus()), list.element);
}
