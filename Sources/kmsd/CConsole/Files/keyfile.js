// A field for a file with a key or a certificate, chosen or dropped, and how its bytes are written:
//
//   const file = keyFile(({ type, name }) => …);       told what a chosen file seems to be
//   body.value = base64(file.value("RSA"));            DER, or the key itself; throws a sentence when there is none
import { bytes, certificate, keyType } from "./certificate.js";
import { h, icon, put } from "./dom.js";
import { field, segments } from "./parts.js";

/** @typedef {{ label: string, der: Uint8Array, isEncrypted: boolean }} Block */
/** @typedef {{ type: string | null, name: string }} Found */

/**
 * The blocks of a PEM text.
 * @param {string} text
 * @returns {Block[]}
 */
function blocks(text) {
  return [...text.matchAll(/-----BEGIN ([^-]+)-----([^-]*(?:-(?!----)[^-]*)*)-----END \1-----/g)].map(([, label, body]) => {
    const isEncrypted = label.includes("ENCRYPTED") || body.includes("ENCRYPTED");
    return { label, isEncrypted, der: isEncrypted ? new Uint8Array() : bytes(body.replace(/\s/g, "")) };
  });
}

/**
 * @param {string} text
 * @returns {Uint8Array}
 */
function fromHex(text) {
  const digits = text.replace(/[\s:]/g, "");
  if (!/^([0-9a-f]{2})+$/i.test(digits)) throw new Error("The file is not valid hex: expected pairs of the digits 0–9 and a–f.");
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}

/**
 * @param {string} text
 * @returns {Uint8Array}
 */
function fromBase64(text) {
  try {
    return bytes(text.replace(/\s/g, "").replaceAll("-", "+").replaceAll("_", "/"));
  } catch {
    throw new Error("The file is neither PEM nor Base64. Choose another format or file.");
  }
}

/**
 * The text of a file. PowerShell writes UTF-16 with a byte order mark. JSON and CI variables escape PEM, or encode it in base64.
 * @param {Uint8Array} content
 * @returns {string}
 */
function textOf(content) {
  const text = new TextDecoder(content[0] === 0xFF && content[1] === 0xFE ? "utf-16le" : "utf-8").decode(content);
  if (text.includes("-----BEGIN ")) return text.replace(/\\[nr]/g, "\n");
  const decoded = decodedOrNull(text);
  const inner = decoded?.length ? textOf(decoded) : "";
  return inner.includes("-----BEGIN ") ? inner : text;
}

/**
 * The bytes of a base64 text, or null for other text.
 * @param {string} text
 */
function decodedOrNull(text) {
  try {
    return fromBase64(text);
  } catch {
    return null;
  }
}

/** @param {(found: Found) => void} [chosen] */
export function keyFile(chosen) {
  /** @type {Uint8Array | null} */
  let content = null;
  let text = "";
  /** @type {Block[]} */
  let pem = [];
  let format = "base64";
  let isData = false;
  const words = h("span", {}, "Drop the file here, or choose it");
  /** @type {HTMLInputElement} */
  const input = h("input", { type: "file", change: () => take(input.files?.[0]) });
  const formats = segments("Value format", "format", [["base64", "Base64"], ["hex", "Hex"], ["raw", "Raw"]], format,
    (value) => { format = value; });
  const formatField = h("div", { class: "field", hidden: true }, h("strong", {}, "Value format"), formats,
    h("small", {}, "Base64 and Hex are decoded. Raw stores the file as it is."));
  /** @type {HTMLElement} */
  const zone = h("div", {
    class: "drop",
    dragover(/** @type {DragEvent} */ event) {
      event.preventDefault();
      zone.classList.add("over");
    },
    dragleave: () => zone.classList.remove("over"),
    drop(/** @type {DragEvent} */ event) {
      event.preventDefault();
      zone.classList.remove("over");
      take(event.dataTransfer?.files[0]);
    },
  }, icon("file"), words, field("File", input));

  /** @param {File | undefined} file */
  async function take(file) {
    if (!file) return;
    content = new Uint8Array(await file.arrayBuffer());
    text = textOf(content);
    put(words, h("strong", {}, file.name));
    try {
      pem = blocks(text);
    } catch {
      pem = [];
    }
    detectFormat();
    showFormats();
    chosen?.({ type: type(), name: file.name.replace(/\.(pem|key|crt|cer|der|p8|txt)$/i, "") });
  }

  function showFormats() {
    formatField.hidden = !content || (!isData && (pem.length > 0 || type() !== null));
    if (formatField.hidden) detectFormat();
  }

  function detectFormat() {
    format = pem.length || /^[\w+/=\s-]+$/.test(text) ? "base64" : "raw";
    for (const radio of formats.querySelectorAll("input")) radio.checked = radio.value === format;
  }

  const privateBlock = () => pem.find(({ label }) => label.endsWith("PRIVATE KEY"));
  const certificates = () => pem.filter(({ label }) => label === "CERTIFICATE").map(({ der }) => der);

  /** @returns {string | null} */
  function type() {
    const key = privateBlock() ?? pem.find(({ label }) => label.endsWith("PUBLIC KEY"));
    if (key) return keyType(key.der);
    const der = pem[0]?.der ?? decodedOrNull(text) ?? content;
    if (!der) return null;
    try {
      certificate(der);
      return "CERTIFICATE";
    } catch {
      return keyType(der);
    }
  }

  return {
    element: h("div", { class: "fields" }, zone, formatField),

    /**
     * @param {string} type  of the security object
     * @returns {Uint8Array}
     */
    value(type) {
      if (!content) throw new Error("Choose a key or certificate file first.");
      if (content.length === 0) throw new Error("The file is empty. Choose another one.");
      if (format === "raw") return content;
      if (format === "hex") return fromHex(text);
      const block = type === "CERTIFICATE" ? pem.find(({ label }) => label === type) : privateBlock() ?? pem[0];
      if (pem.length && !block) throw new Error(`The file is not a certificate: it contains a ${pem[0].label}. Choose another file.`);
      if (block?.isEncrypted) {
        throw new Error("This key is encrypted. Decrypt it first: openssl pkey -in FILE -out plain.pem");
      }
      if (block?.label.startsWith("OPENSSH")) {
        throw new Error("This key is in OpenSSH format. Import it with: kmsctl key import NAME --file FILE");
      }
      return block?.der ?? fromBase64(text);
    },

    certificates,

    /**
     * A secret or opaque object can hold a whole PEM file, so the user chooses its format.
     * @param {string} objectType
     */
    expect(objectType) {
      isData = ["SECRET", "OPAQUE"].includes(objectType);
      showFormats();
    },

    /** How many private keys the file has, of which the first is taken. */
    keys: () => pem.filter(({ label }) => label.endsWith("PRIVATE KEY")).length,

    /** The certificate that is in the same file as a private key. */
    certificate: () => (privateBlock() ? certificates()[0] : undefined),
  };
}
