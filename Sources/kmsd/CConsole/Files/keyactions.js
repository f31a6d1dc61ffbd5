// What can be done with a security object: the buttons at the head of its page.
//
//   heading(object.name, …, ...actions(object, again))      `again` shows the page anew after a change
import { ask, base64 } from "./api.js";
import { stamp, time } from "./dates.js";
import { actionButton, dialog, menu } from "./dialog.js";
import { h } from "./dom.js";
import { keyFile } from "./keyfile.js";
import { canRequest, keysOf } from "./keys/certify.js";
import { chainIn } from "./keys/chain.js";
import { dependents } from "./keys/lastuse.js";
import { canRevoke, deleteNow, destroy, isDeleted, noun, restoration, revoke, scheduleDeletion, toggle } from "./keys/retire.js";
import { siteOf } from "./keys/site.js";
import { explainSiteRotation } from "./keys/siterotation.js";
import { keyName, versionName } from "./keys/versions.js";
import { field, notify, segments } from "./parts.js";
import { isKeyPair } from "./pages/keys.js";

/** @typedef {import("./pages/keys.js").SecurityObject} SecurityObject */

/**
 * @param {SecurityObject} object
 * @param {() => void} again
 */
export function actions(object, again) {
  const path = `/crypto/v1/keys/${object.kid}`;
  const isAlive = !["Destroyed", "Deleted"].includes(object.state ?? "Active");
  const isUsable = ["Active", "PreActive"].includes(object.state ?? "Active");
  const expiry = time(object.deactivation_date)?.toLocaleDateString("sv") ?? "";

  const edit = () => dialog("Edit security object", [
    field("Name", h("input", { name: "name", value: object.name, required: true, spellcheck: "false" }),
      "If you rename the object, update the clients that refer to it by name."),
    field("Description", h("input", { name: "description", value: object.description })),
    isUsable && field("Expires", h("input", { name: "ends", type: "date", value: expiry }),
      object.obj_type === "CERTIFICATE" ? "Leave empty to use the certificate's own expiry." : "Leave empty for no expiry."),
  ], { action: "Save", async submit(form) {
    const day = String(form.get("ends") ?? expiry);
    await ask("PATCH", path, { body: { name: form.get("name"), description: form.get("description"),
      deactivation_date: day === expiry ? undefined : day ? stamp(new Date(`${day}T00:00`)) : null } });
    again();
  } });

  const restore = actionButton(restoration(object, again), { class: "primary" });
  const erase = { title: "Delete now…", danger: true, act: () => deleteNow(object) };
  if (isDeleted(object)) return [restore, menu(`Actions for ${versionName(object)}`, [erase])];
  return [
    restore,
    isUsable && keyName(object) === object.name && actionButton({ title: "Rotate", act: () => rotate(object) }),
    actionButton(toggle(object, again)),
    menu(`Actions for ${versionName(object)}`, [
      { title: "Edit…", act: edit },
      object.state === "PreActive" && { title: "Activate now", async act() {
        await ask("POST", `${path}/activate`);
        again();
      } },
      canRevoke(object) && { title: "Revoke…", danger: true, act: () => revoke(object, again) },
      isAlive && { title: `Destroy the ${noun(object)}…`, danger: true, act: () => destroy(object, again) },
      { title: "Delete…", danger: true, act: () => scheduleDeletion(object, again) },
    ]),
  ];
}

/**
 * The new object takes the name, by which programs find it.
 * @param {SecurityObject} object
 */
async function rotate(object) {
  const renewal = object.obj_type !== "CERTIFICATE" && (await siteOf(object))?.renewal;
  if (renewal) return explainSiteRotation(object, renewal);
  const file = keyFile();
  const chain = chainIn(file);
  file.expect(object.obj_type);
  const onlyImport = object.obj_type === "CERTIFICATE" || object.public_only;
  let isImport = Boolean(onlyImport) || ["SECRET", "OPAQUE"].includes(object.obj_type);
  file.element.hidden = !isImport;
  dialog(`Rotate “${object.name}”`, [
    await dependents(object),
    h("p", {}, "Rotation creates a new object with this name and renames the old one. Clients that select it by name use the new object after a restart or reload.",
      isKeyPair(object.obj_type) && " Key references keep using the old one."),
    isKeyPair(object.obj_type) && !onlyImport ? h("p", {}, h("strong", {}, "A new key needs a new certificate."),
      " NGINX does not start with the new key and the old certificate. The next step creates a CSR.") : null,
    isImport ? null : segments("Key source", "way", [["generate", "Generate"], ["import", "Import"]], "generate", (way) => {
      isImport = way === "import";
      file.element.hidden = !isImport;
    }),
    file.element, chain.element,
    h("label", { class: "check" }, h("input", { type: "checkbox", name: "end" }), `Deactivate the old ${noun(object)}`),
  ], { action: "Rotate", async submit(form) {
    const content = object.obj_type === "CERTIFICATE" ? await chain.fields(await keysOf(object), object)
      : { value: isImport ? base64(file.value(object.obj_type)) : undefined };
    const fresh = await ask("POST", "/crypto/v1/keys/rekey", { body: { name: object.name, deactivate_rotated_key: form.has("end"), ...content } });
    notify(`“${object.name}” was rotated.`);
    location.hash = `#/keys/${fresh.kid}${canRequest(fresh) ? "?next=csr" : ""}`;
  } });
}
