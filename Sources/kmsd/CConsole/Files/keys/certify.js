// A key's certificate: finding it, creating a CSR, and importing the CA's response.
import { ask, base64 } from "../api.js";
import { bytes, certificate } from "../certificate.js";
import { dialog } from "../dialog.js";
import { h, icon } from "../dom.js";
import { save } from "../export.js";
import { keyFile } from "../keyfile.js";
import { code, field, notify, reloadPage } from "../parts.js";
import { isKeyPair } from "../pages/keys.js";
import { chainIn } from "./chain.js";
import { siteOf } from "./site.js";
import { otherVersions } from "./versions.js";

/** @typedef {import("../pages/keys.js").SecurityObject} SecurityObject */

/** @param {Record<string, unknown>} query @returns {Promise<SecurityObject[]>} */
const find = (query) => ask("GET", "/crypto/v1/keys", { query });

/** @param {SecurityObject} key */
export const canRequest = (key) => isKeyPair(key.obj_type) && !key.public_only && key.key_ops.includes("SIGN")
  && key.enabled && key.state === "Active";

/**
 * The key's certificate, among NAME-cert and the first 200 of its group. A current one takes precedence over a replaced one.
 * @param {SecurityObject} key
 * @param {string} [name]  the key's name before a rotation
 */
export async function certificateOf(key, name = key.name) {
  const lists = await Promise.all([find({ obj_type: "CERTIFICATE", name: `${name}-cert` }),
    find({ obj_type: "CERTIFICATE", group_id: key.group_id, limit: 200 })]);
  const own = lists.flat().flatMap((object) => (object.value ? [{ ...certificate(bytes(object.value)), object }] : []))
    .filter(({ publicKey }) => base64(publicKey) === key.pub_key);
  return own.find(({ object }) => !object.links?.replacement) ?? own.at(0) ?? null;
}

/**
 * The certificate that a new one replaces: that of the key, or of one of its last eight versions.
 * @param {SecurityObject} key
 */
export async function previousCertificate(key) {
  for (let version = key, age = 0; version && age <= 8; age++) {
    const found = await certificateOf(version, key.name);
    if (found || !version.links?.replaced) return found;
    [version] = await find({ filter: { kid: version.links.replaced } });
  }
  return null;
}

/**
 * The versions of the key NAME, whose web servers get the certificate NAME-cert.
 * @param {SecurityObject} object
 */
export async function keysOf({ name }) {
  const [key] = /.-cert$/.test(name) ? await find({ name: name.slice(0, -"-cert".length) }) : [];
  return key && isKeyPair(key.obj_type) ? [key, ...await otherVersions(key)] : [];
}

/**
 * Converts an international name to its xn-- form. The server rejects invalid names.
 * @param {string} name
 */
function toASCII(name) {
  const [, wildcard = "", host = ""] = name.match(/^(\*\.)?([^/\\?#@:%]*[^\0-\x7f][^/\\?#@:%]*)$/) ?? [];
  try {
    return wildcard + new URL(`https://${host}`).hostname;
  } catch {
    return name.toLowerCase();
  }
}

/** @param {string} name */
const isAddress = (name) => /^[\d.]+$|:.*:/.test(name);

/**
 * @param {SecurityObject} key
 * @param {string} [reason]
 */
export async function createCSR(key, reason = "") {
  const previous = await previousCertificate(key);
  dialog(`Create a CSR for “${key.name}”`, [
    h("p", {}, reason, "Send the CSR to your CA, then import the certificate that it issues."),
    field("DNS names and IP addresses", h("textarea", { name: "names", rows: 3, required: true, spellcheck: "false" },
      previous && [...previous.names, ...previous.addresses].join("\n")), previous ? "One per line. The CSR keeps the certificate's subject."
      : "One per line. The first DNS name is also the common name."),
  ], { action: "Create CSR", async submit(form) {
    const names = [...new Set(String(form.get("names")).split(/[\s,]+/).filter(Boolean).map(toASCII))];
    const { csr } = await ask("POST", `/crypto/v1/keys/${key.kid}/csr`,
      { body: { dns_names: names.filter((name) => !isAddress(name)), ip_addresses: names.filter(isAddress),
        replaces: previous?.object.value } });
    return () => dialog("CSR created", [code(csr, "Copy CSR"), h("p", { class: "quiet" }, "You can also import the certificate later, on the key's page.")], {
      action: "Import certificate", cancel: "Close", submit: () => () => importCertificate(key),
      aside: h("button", { type: "button", click: () => save(`${key.name}.csr`, csr, "application/pkcs10") }, icon("save"), "Download"),
    });
  } });
}

/**
 * The checkbox that adds APPMANAGEABLE to the form's `uses`.
 * @param {boolean} checked
 */
export const renewalField = (checked) => h("fieldset", { class: "field" }, h("legend", {}, "Renewal"),
  h("div", { class: "checks" }, h("label", { class: "check" }, h("input", { type: "checkbox", name: "uses", value: "APPMANAGEABLE", checked }), "Allow automatic renewal")),
  h("small", {}, "Adds APPMANAGEABLE: apps can replace, change or delete the object if they have that permission. To add it later, run kmsctl key update."));

/** @param {SecurityObject} key */
export async function importCertificate(key) {
  const previous = (await previousCertificate(key))?.object;
  const site = await siteOf(key);
  const file = keyFile();
  const chain = chainIn(file);
  // A replacement keeps the operations of the current certificate.
  const renewal = renewalField(key.key_ops.includes("APPMANAGEABLE"));
  renewal.hidden = Boolean(previous);
  dialog(`Import a certificate for “${key.name}”`, [
    h("p", {}, "Choose the certificate, with its intermediate certificates if it has any."), file.element,
    field("Certificate name", h("input", { name: "name", value: previous?.name ?? `${key.name}-cert`, required: true, spellcheck: "false",
      input: (event) => { renewal.hidden = event.target.value === previous?.name; } }),
      previous && "If you keep this name, the new certificate replaces the current one."),
    renewal, chain.element,
  ], { action: "Import", async submit(form) {
    const replaced = previous?.name === form.get("name") ? previous : undefined;
    const body = { name: form.get("name"), obj_type: "CERTIFICATE", ...await chain.fields([key], replaced) };
    if (!replaced && certificate(bytes(body.value)).end < new Date()) throw new Error("This certificate has expired. Request a new one.");
    const operations = ["VERIFY", "EXPORT", ...form.getAll("uses")];
    if (replaced) await ask("POST", "/crypto/v1/keys/rekey", { body: { ...body, deactivate_rotated_key: true } });
    else await ask("PUT", "/crypto/v1/keys", { body: { ...body, group_id: key.group_id, key_ops: operations } });
    const isFollowed = site?.renewal && replaced?.name === `${key.name}-cert`;
    notify(`The certificate was imported. ${isFollowed ? "The web servers install it at their next sync." : "Next, install it on your web servers."}`);
    reloadPage();
  } });
}
