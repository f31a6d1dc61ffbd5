// SPDX-License-Identifier: Apache-2.0
// A private key's PKCS#11 URI, key reference and libp11 name. A test compares them with kmsctl's (PKCS11Names.swift).
import { base64, utf8 } from "../api.js";
import { bytes, keyIdentifier, pem } from "../certificate.js";

/** @typedef {import("../pages/keys.js").SecurityObject} SecurityObject */

/** @param {number} octet */
const escaped = (octet) => `%${octet.toString(16).toUpperCase().padStart(2, "0")}`;

/** @param {Iterable<number>} octets */
export const percentEncoded = (octets) => Array.from(octets, (octet) => String.fromCharCode(octet).replace(/[^\w.~-]/, escaped(octet))).join("");

/**
 * The bytes of a PKCS#11 attribute in `custom_metadata`; null if it is absent or not percent-encoded.
 * @param {string | undefined} text
 */
function attribute(text) {
  if (text === undefined || /%(?![0-9a-f]{2})/i.test(text)) return null;
  return text.split(/(%..)/).flatMap((part) => (part.startsWith("%") ? [parseInt(part.slice(1), 16)] : [...utf8(part)]));
}

/**
 * A DER element.
 * @param {number} tag
 * @param {Uint8Array | number[]} content
 */
function der(tag, content) {
  const length = [];
  for (let rest = content.length; rest > 0; rest >>= 8) length.unshift(rest & 0xff);
  return [tag, ...(content.length < 0x80 ? [content.length] : [0x80 | length.length, ...length]), ...content];
}

/**
 * The key reference, and libp11's value for ssl_certificate_key. Both are for a slot with the default label.
 * @param {SecurityObject} key
 */
export async function keyNames({ name, kid, pub_key: publicKey, custom_metadata: metadata }) {
  const { "pkcs11-label": storedLabel, "pkcs11-id": storedId } = metadata ?? {};
  const label = percentEncoded(attribute(storedLabel) ?? utf8(storedLabel ?? name));
  // A label that is not the key's name can belong to several keys, so the ID selects such a key.
  const isNamedByLabel = label === percentEncoded(utf8(name));
  const id = attribute(storedId) ?? (isNamedByLabel || !publicKey ? null : await keyIdentifier(bytes(publicKey)));
  const uri = ["pkcs11:token=Fortanix%20Token", (!id || (isNamedByLabel && percentEncoded(id) !== kid)) && `object=${label}`,
    id?.length && `id=${Array.from(id, escaped).join("")}`, "type=private"].filter(Boolean).join(";");
  // The format is pkcs11-provider's: a SEQUENCE of a VisibleString and a UTF8String.
  const content = der(0x30, [...der(0x1a, utf8("PKCS#11 Provider URI v1.0")), ...der(0x0c, utf8(publicKey ? `${uri}?x-public-key=${publicKey}` : uri))]);
  const isPlain = isNamedByLabel && !/[^!-~]|["'\\;{}#$%]/.test(name);
  return {
    reference: pem("PKCS#11 PROVIDER URI", base64(Uint8Array.from(content))),
    libp11: isPlain ? `engine:pkcs11:label_${name}` : `"engine:pkcs11:${uri}"`,
  };
}
