// SPDX-License-Identifier: Apache-2.0
// The rotation of a site's key is left to kmsctl, which also gets the certificate that the web servers need.
import { dialog } from "../dialog.js";
import { h } from "../dom.js";
import { code } from "../parts.js";
import { dependents } from "./lastuse.js";

/**
 * A shell's arguments for a name.
 * @param {string} text
 */
const argument = (text) => (/^[\w.][\w.-]*$/.test(text) ? text : `-- '${text.replaceAll("'", String.raw`'\''`)}'`);

/** @type {Record<string, string | undefined>} By who renews the site. */
const explanations = {
  renewer: "The web servers install the new key and its certificate at their next sync.",
  manual: "Send the CSR to your CA, and import the certificate. The web servers then install both at their next sync.",
  server: "One server renews the site by itself, so hand it over to a renewer first. The command explains how.",
};

/**
 * @param {import("../pages/keys.js").SecurityObject} key
 * @param {string} renewal
 */
export async function explainSiteRotation(key, renewal) {
  const isManual = renewal === "manual";
  dialog(`Rotate “${key.name}”`, [
    await dependents(key),
    h("p", {}, "This key belongs to a site, so rotate it with kmsctl. ", explanations[renewal]),
    code(`kmsctl site rotate ${isManual ? "--csr site.csr " : ""}${argument(key.name)}`, "Copy command"),
    h("p", { class: "quiet" }, "If the key has leaked, add ", h("code", {}, "--compromised"), " to also revoke its old versions.",
      !isManual && " Run that on the renewer's machine."),
  ], { action: "Close", cancel: null, submit() {} });
}
