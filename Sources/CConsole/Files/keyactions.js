// What can be done with a security object: the buttons at the head of its page.
//
//   heading(object.name, …, ...actions(object, again))      `again` shows the page anew after a change
import { ask, base64 } from "./api.js";
import { stamp, time } from "./dates.js";
import { attempt, deletion, dialog, menu } from "./dialog.js";
import { h } from "./dom.js";
import { keyFile } from "./keyfile.js";
import { field, notify, segments, select } from "./parts.js";

/** @typedef {import("./pages/keys.js").SecurityObject} SecurityObject */

/**
 * @param {SecurityObject} object
 * @param {() => void} again
 */
export function actions(object, again) {
  const path = `/crypto/v1/keys/${object.kid}`;
  const isAlive = !["Destroyed", "Deleted"].includes(object.state ?? "Active");
  const isUsable = ["Active", "PreActive"].includes(object.state ?? "Active");

  const turn = async (/** @type {boolean} */ enabled) => {
    await ask("PATCH", path, { body: { enabled } });
    notify(`“${object.name}” is ${enabled ? "enabled" : "disabled"}.`);
    again();
  };
  const instead = object.enabled && isUsable ? { title: "Disable it instead", act: () => turn(false) } : undefined;

  const edit = () => dialog("Name, description and end", [
    field("Name", h("input", { name: "name", value: object.name, required: true, spellcheck: "false" }),
      "Programs that find it by its name need the new one."),
    field("Description", h("input", { name: "description", value: object.description })),
    isUsable && field("Ends", h("input", { name: "ends", type: "date", value: time(object.deactivation_date)?.toLocaleDateString("sv") })),
  ], { action: "Save", async submit(form) {
    const day = String(form.get("ends") ?? "");
    const isNewDay = day && day !== time(object.deactivation_date)?.toLocaleDateString("sv");
    await ask("PATCH", path, { body: { name: form.get("name"), description: form.get("description"),
      deactivation_date: isNewDay ? stamp(new Date(`${day}T00:00`)) : undefined } });
    again();
  } });

  const revoke = () => dialog(`Revoke “${object.name}”?`, [
    h("p", {}, "It signs and encrypts no more. What it has signed can still be verified, and what it has encrypted decrypted."),
    field("Reason", select({ name: "code" }, [["Superseded", "Another one has taken its place"], ["CessationOfOperation", "It is not needed any more"],
      ["KeyCompromise", "Others may know the key"], ["PrivilegeWithdrawn", "Its owner may not use it any more"], ["Unspecified", "Another one"]])),
  ], { action: "Revoke", danger: true, async submit(form) {
    await ask("POST", `${path}/revoke`, { body: { code: form.get("code") } });
    notify(`“${object.name}” is revoked.`);
    again();
  } });

  return [
    isUsable && h("button", { type: "button", click: () => rotate(object) }, "Rotate"),
    isUsable && h("button", { type: "button", click: () => attempt("This was refused", () => turn(!object.enabled)) },
      object.enabled ? "Disable" : "Enable"),
    menu(`Actions for ${object.name}`, [
      { title: "Edit…", act: edit },
      object.state === "PreActive" && { title: "Activate now", async act() {
        await ask("POST", `${path}/activate`);
        again();
      } },
      isAlive && object.state !== "Compromised" && { title: "Revoke…", danger: true, act: revoke },
      isAlive && { title: "Destroy the key…", danger: true, act: () => deletion({
        name: object.name, action: "Destroy", instead,
        sentence: "The key itself is erased for ever. Its name and its history stay, so that you can look them up.",
        async remove() {
          await ask("POST", `${path}/destroy`);
          again();
        },
      }) },
      { title: "Delete…", danger: true, act: () => deletion({
        name: object.name, instead,
        sentence: "The object is gone for ever, with its history of versions. Programs that use it fail from now on.",
        async remove() {
          await ask("DELETE", path);
          notify(`“${object.name}” is deleted.`);
          location.replace("#/keys");
        },
      }) },
    ]),
  ];
}

/**
 * The new object takes the name, by which programs find it.
 * @param {SecurityObject} object
 */
function rotate(object) {
  const file = keyFile();
  const onlyImport = object.obj_type === "CERTIFICATE" || object.public_only;
  let isImport = Boolean(onlyImport) || ["SECRET", "OPAQUE"].includes(object.obj_type);
  file.element.hidden = !isImport;
  dialog(`Rotate “${object.name}”`, [
    h("p", {}, "A new object takes the name, and programs use it from their next start or reload. The old one stays under another name."),
    ["RSA", "EC"].includes(object.obj_type) && !onlyImport ? h("p", {}, h("strong", {}, "A new key needs a new certificate."),
      " NGINX does not start with the new key and the old certificate.") : null,
    isImport ? null : segments("Where the new key comes from", "way", [["generate", "GENERATE"], ["import", "IMPORT"]], "generate", (way) => {
      isImport = way === "import";
      file.element.hidden = !isImport;
    }),
    file.element,
    h("label", { class: "check" }, h("input", { type: "checkbox", name: "end" }), "The old one signs and encrypts no more"),
  ], { action: "Rotate", async submit(form) {
    const fresh = await ask("POST", "/crypto/v1/keys/rekey", { body: { name: object.name, deactivate_rotated_key: form.has("end"),
      value: isImport ? base64(file.value(object.obj_type)) : undefined } });
    notify(`“${object.name}” is a new object now.`);
    location.hash = `#/keys/${fresh.kid}`;
  } });
}
