// Reads what people want to know about a certificate or a key out of its DER:
//
//   const { subject, end } = certificate(bytes(object.value))     for a security object of the type CERTIFICATE
//   keyType(der)                                                  "RSA" or "EC", for a key in a file
//
// Nothing is verified here; the server does that.

/** @typedef {{ tag: number, all: Uint8Array, content: Uint8Array }} Element */

/** @param {string} base64 */
export const bytes = (base64) => Uint8Array.from(atob(base64), (letter) => letter.charCodeAt(0));

/**
 * The elements that stand one after the other.
 * @param {Uint8Array} der
 * @returns {Element[]}
 */
function elements(der) {
  const found = [];
  for (let at = 0; at < der.length;) {
    const begin = at;
    const tag = der[at++];
    let length = der[at++];
    if (length >= 0x80) {
      let count = length & 0x7f;
      if (count === 0 || count > 4) throw new Error("The data is not valid DER.");
      for (length = 0; count > 0; count--) length = length * 256 + der[at++];
    }
    if (!(at + length <= der.length)) throw new Error("The DER data is truncated.");
    found.push({ tag, all: der.subarray(begin, at + length), content: der.subarray(at, at + length) });
    at += length;
  }
  return found;
}

/**
 * The CKA_ID of a key for which the KMS stores none: the SHA-1 of the public key's BIT STRING.
 * @param {Uint8Array} der  SubjectPublicKeyInfo
 */
export async function keyIdentifier(der) {
  const [, bits] = elements(elements(der)[0].content);
  return new Uint8Array(await crypto.subtle.digest("SHA-1", bits.content.slice(1)));
}

/** @param {string} label @param {string} content  in Base64 */
export const pem = (label, content) => `-----BEGIN ${label}-----\n${content.match(/.{1,64}/g)?.join("\n")}\n-----END ${label}-----\n`;

/** @param {Uint8Array} content */
export const hex = (content) => Array.from(content, (byte) => byte.toString(16).padStart(2, "0")).join("");

/** @param {Element} element */
function text({ tag, content }) {
  // BMPString is UTF-16; the others that names have are UTF-8, or ASCII.
  return new TextDecoder(tag === 0x1e ? "utf-16be" : "utf-8").decode(content);
}

/**
 * UTCTime has two digits for the year.
 * @param {Element} element
 */
function time({ tag, content }) {
  const digits = new TextDecoder().decode(content);
  const full = tag === 0x17 ? `${Number(digits.slice(0, 2)) < 50 ? "20" : "19"}${digits}` : digits;
  const [, year, month, day, hour, minute, second] = full.match(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)/) ?? [];
  return new Date(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}

/**
 * The common name, or else the last part of the name.
 * @param {Element} name
 */
function commonName(name) {
  const parts = elements(name.content).flatMap((set) => elements(set.content)).map((pair) => elements(pair.content));
  const part = parts.find(([type]) => hex(type.content) === "550403") ?? parts.at(-1);
  return part ? text(part[1]) : "";
}

/**
 * The subject alternative names.
 * @param {Element | undefined} extensions
 */
function alternativeNames(extensions) {
  if (!extensions) return [];
  const all = elements(elements(extensions.content)[0].content).map((extension) => elements(extension.content));
  const names = all.find(([type]) => hex(type.content) === "551d11")?.at(-1);
  if (!names) return [];
  return elements(elements(names.content)[0].content);
}

/** @param {Element} element */
const ipAddress = ({ content }) => (content.length === 4 ? content.join(".") : hex(content).replace(/.{4}(?=.)/g, "$&:"));

/**
 * @param {Uint8Array} der
 * @throws {Error} for what is no certificate
 */
export function certificate(der) {
  const [whole] = elements(der);
  const [signed] = elements(whole.content);
  const fields = elements(signed.content);
  // The version is left out in the oldest certificates.
  if (fields[0].tag === 0xa0) fields.shift();
  const [serial, , issuer, validity, subject, publicKey] = fields;
  const [begin, end] = elements(validity.content).map(time);
  const names = alternativeNames(fields.find(({ tag }) => tag === 0xa3));
  return {
    serial: hex(serial.content), issuer: commonName(issuer), subject: commonName(subject), begin, end,
    names: names.filter(({ tag }) => tag === 0x82).map(text), addresses: names.filter(({ tag }) => tag === 0x87).map(ipAddress),
    /** SubjectPublicKeyInfo, as `pub_key` of a security object. */
    publicKey: publicKey.all,
  };
}

const types = /** @type {Record<string, string>} */ ({
  "2a864886f70d010101": "RSA", "2a8648ce3d0201": "EC", "2b656e": "EC", "2b656f": "EC", "2b6570": "EC", "2b6571": "EC",
});

/**
 * The type of a key in PKCS#8, PKCS#1, SEC 1 or SubjectPublicKeyInfo; null when it is none of these.
 * @param {Uint8Array} der
 * @returns {string | null}
 */
export function keyType(der) {
  try {
    const fields = elements(elements(der)[0].content);
    const algorithm = fields.find(({ tag }) => tag === 0x30);
    if (algorithm) return types[hex(elements(algorithm.content)[0].content)] ?? null;
    // PKCS#1 is a list of numbers; SEC 1 has the key as bytes after the version.
    return fields[1]?.tag === 0x04 ? "EC" : fields.length >= 2 && fields.every(({ tag }) => tag === 0x02) ? "RSA" : null;
  } catch {
    return null;
  }
}
