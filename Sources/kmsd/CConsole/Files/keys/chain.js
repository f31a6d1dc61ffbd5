// SPDX-License-Identifier: Apache-2.0
// The one way to store a certificate: kmsd judges the chain as kmsctl does, and returns the fields for the request.
import { ask, base64 } from "../api.js";
import { certificate } from "../certificate.js";
import { h } from "../dom.js";
import { notify } from "../parts.js";
import { isUsable } from "./versions.js";

/** @typedef {import("../pages/keys.js").SecurityObject} SecurityObject */

/** @param {Uint8Array} der */
function parse(der) {
  try {
    return { ...certificate(der), der };
  } catch {
    throw new Error("The file is not a certificate in PEM or DER. Choose the file from your CA; kmsctl cert import supports more formats.");
  }
}

/**
 * The chain in a file field. `element` offers the downgrade after one was refused.
 * @param {ReturnType<typeof import("../keyfile.js").keyFile>} file
 */
export function chainIn(file) {
  const consent = h("input", { type: "checkbox" });
  const element = h("div", { hidden: true }, h("label", { class: "check" }, consent, "Allow this downgrade on all web servers"));
  /** The consent applies only to the problem that the user has read. */
  let shown = "";
  return {
    element,

    /**
     * The `value` and `custom_metadata` of the new object.
     * @param {SecurityObject[]} [keys]  if there are any, the certificate must belong to one
     * @param {SecurityObject} [replaced]
     * @returns {Promise<{ value: string, custom_metadata: Record<string, string> }>}
     */
    async fields(keys = [], replaced = undefined) {
      const all = (file.certificates().length ? file.certificates() : [file.value("CERTIFICATE")]).map(parse);
      const key = keys.find((one) => all.some(({ publicKey }) => base64(publicKey) === one.pub_key));
      if (keys.length && !key) throw new Error("This certificate belongs to another key. Choose the one that was issued for this key's CSR.");
      const verdict = await ask("POST", "/crypto/v1/chains/check", { body: {
        certificates: all.map(({ der }) => base64(der)), pub_key: key?.pub_key, allow_downgrade: consent.checked,
        current: replaced && { value: isUsable(replaced) ? replaced.value : undefined, custom_metadata: replaced.custom_metadata } } });
      if (verdict.downgrade && !(consent.checked && verdict.downgrade === shown)) {
        [shown, consent.checked, element.hidden] = [verdict.downgrade, false, false];
        throw new Error(`Nothing was stored: ${verdict.downgrade}`);
      }
      if (verdict.notice) notify(`Note: ${verdict.notice}.`, "bad");
      return { value: verdict.value, custom_metadata: { ...verdict.custom_metadata, ...(key && { "pkcs11-id": key.custom_metadata?.["pkcs11-id"] }) } };
    },
  };
}
