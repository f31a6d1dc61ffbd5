// SPDX-License-Identifier: Apache-2.0
// An object's PKCS#11 label, ID and URI, and a private key's reference and libp11 name.
// A test compares them with kmsctl's (PKCS11Names.swift).
import { base64, utf8 } from "../api.js";
import { bytes, certificate, hex, keyIdentifier, pem } from "../certificate.js";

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
 * The object's class, as RFC 7512 names it.
 * @param {SecurityObject} object
 */
function uriType({ obj_type: type, pub_key: publicKey, public_only: isPublic }) {
  if (type === "CERTIFICATE") return "cert";
  if (type === "OPAQUE") return "data";
  if (!publicKey) return "secret-key";
  return isPublic ? "public" : "private";
}

/**
 * The ID of an object for which the KMS stores none.
 * @param {SecurityObject} object
 */
async function defaultId({ obj_type: type, pub_key: publicKey, value }) {
  if (type === "CERTIFICATE" && value) return keyIdentifier(certificate(bytes(value)).publicKey);
  return publicKey ? keyIdentifier(bytes(publicKey)) : null;
}

/**
 * What a slot with the default label shows for the object.
 * @param {SecurityObject} object
 */
export async function tokenNames(object) {
  const { "pkcs11-label": storedLabel, "pkcs11-id": storedId } = object.custom_metadata ?? {};
  const labelBytes = attribute(storedLabel) ?? utf8(storedLabel ?? object.name);
  const label = percentEncoded(labelBytes);
  // A label that is not the key's name can belong to several keys, so the ID selects such a key.
  const isNamedByLabel = label === percentEncoded(utf8(object.name));
  const tokenId = attribute(storedId) ?? await defaultId(object);
  const decrypts = object.key_ops.some((one) => ["DECRYPT", "UNWRAPKEY", "AGREEKEY"].includes(one));
  const id = !isNamedByLabel || (decrypts && storedId) ? tokenId : null;
  const selector = id?.length ? `id=${Array.from(id, escaped).join("")}` : `object=${label}`;
  const isAmbiguous = !isNamedByLabel && !id?.length && uriType(object) === "secret-key";
  const uri = isAmbiguous ? "" : `pkcs11:token=Fortanix%20Token;${selector};type=${uriType(object)}`;
  return { label: new TextDecoder().decode(Uint8Array.from(labelBytes)), id: hex(Uint8Array.from(tokenId ?? [])), uri, isNamedByLabel };
}

/**
 * The key reference, and libp11's value for ssl_certificate_key.
 * @param {SecurityObject} key
 */
export async function keyNames(key) {
  const { name, pub_key: publicKey } = key;
  const { uri, isNamedByLabel } = await tokenNames(key);
  // The format is pkcs11-provider's: a SEQUENCE of a VisibleString and a UTF8String.
  const content = der(0x30, [...der(0x1a, utf8("PKCS#11 Provider URI v1.0")), ...der(0x0c, utf8(publicKey ? `${uri}?x-public-key=${publicKey}` : uri))]);
  const isPlain = isNamedByLabel && !/[^!-~]|["'\\;{}#$%]/.test(name);
  return {
    reference: pem("PKCS#11 PROVIDER URI", base64(Uint8Array.from(content))),
    libp11: isPlain ? `engine:pkcs11:label_${name}` : `"engine:pkcs11:${uri}"`,
  };
}
