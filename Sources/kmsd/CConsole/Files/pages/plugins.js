// Plugins: the installed plugins, and the installation of the built-in CA plugin.
import { allGroups, ask, page } from "../api.js";
import { time, when } from "../dates.js";
import { deletion, dialog, menu } from "../dialog.js";
import { h, icon } from "../dom.js";
import { emptyPage, field, heading, name, notify, reloadPage, select, view } from "../parts.js";
import { isAdministrator } from "../people.js";
import { listing } from "../table.js";

/** @typedef {{ plugin_id: string, name: string, groups: string[], lastrun_at?: string }} Plugin */

/** @param {Map<string, string>} names  of the groups, by ID */
function install(names) {
  const choice = () => select({ name: "group", required: true }, [["", names.size ? "Choose a group…" : "Create a group first"], ...names]);
  dialog("Install the CA plugin", [
    h("p", {}, "The x509-ca plugin issues certificates with a CA key that stays in the KMS. It runs with the permissions of its caller."),
    field("Name", h("input", { name: "name", value: "x509-ca", required: true, autocomplete: "off", spellcheck: "false" })),
    field("Group of the CA key", choice(), "Any app that can sign in this group can issue certificates for any name."),
    field("Group of the keys to certify", choice()),
  ], { action: "Install", async submit(form) {
    const plugin = await ask("POST", "/sys/v1/plugins", { body: { name: form.get("name"), source: { plugin_name: "x509-ca" },
      add_groups: form.getAll("group"), default_group: form.get("group") } });
    notify(`“${plugin.name}” was installed. Run it with kmsctl plugin invoke.`);
    reloadPage();
  } });
}

/** @param {Plugin} plugin */
const actions = (plugin) => menu(`Actions for ${plugin.name}`, [{ title: "Delete…", danger: true, act: () => deletion({
  name: plugin.name, sentence: "Clients that call this plugin will fail. Keys and issued certificates are kept.",
  async remove() {
    await ask("DELETE", `/sys/v1/plugins/${plugin.plugin_id}`);
    reloadPage();
  },
}) }]);

/** @param {import("../main.js").Place} place */
export async function plugins(place) {
  const { names } = await allGroups();
  const list = await listing(place, {
    label: "Plugins",
    columns: [
      { title: "Name", sort: "name", cell: (/** @type {Plugin} */ plugin) => h("div", {}, name(plugin.name), h("small", {}, plugin.plugin_id)) },
      { title: "Groups", from: "medium", cell: (plugin) => name(plugin.groups.map((id) => names.get(id) ?? id).sort().join(", ")) },
      { title: "Last run", from: "medium", cell: (plugin) => when(time(plugin.lastrun_at), "never") },
      { title: "Actions", kind: "actions", cell: (plugin) => isAdministrator() && actions(plugin) },
    ],
    load: ({ limit, offset, sort }) => page("/sys/v1/plugins", { limit, offset, sort }),
    empty: () => emptyPage("plugins", "No plugins yet", "An administrator can install the CA plugin, which issues certificates for your keys."),
  });
  return view(heading("Plugins", isAdministrator()
    && h("button", { type: "button", class: "primary", click: () => install(names) }, icon("plus"), "Install CA plugin")), list.element);
}
