// New security object: imported from a file, or generated in the KMS.
import { ask, base64, Refusal } from "../api.js";
import { defaultSizes } from "../constants.js";
import { stamp } from "../dates.js";
import { complaint } from "../dialog.js";
import { h, put } from "../dom.js";
import { keyFile } from "../keyfile.js";
import { renewalField } from "../keys/certify.js";
import { chainIn } from "../keys/chain.js";
import { backTo, emptyPage, field, heading, notify, segments, select, view } from "../parts.js";
import { isAdministrator, missingRole, ownGroups } from "../people.js";
import { groupPicker } from "../picker.js";

/**
 * What objects of each type are for, and what else is possible with them: that could only be misused if nobody needs it.
 * @type {Record<string, { usual: string[], other: string[] }>}
 */
const uses = {
  RSA: { usual: ["SIGN", "VERIFY"], other: ["ENCRYPT", "DECRYPT", "WRAPKEY", "UNWRAPKEY", "EXPORT"] },
  EC: { usual: ["SIGN", "VERIFY"], other: ["AGREEKEY", "EXPORT"] },
  AES: { usual: ["ENCRYPT", "DECRYPT"], other: ["WRAPKEY", "UNWRAPKEY", "DERIVEKEY", "MACGENERATE", "MACVERIFY", "EXPORT"] },
  DES3: { usual: ["ENCRYPT", "DECRYPT"], other: ["WRAPKEY", "UNWRAPKEY", "DERIVEKEY", "MACGENERATE", "MACVERIFY", "EXPORT"] },
  HMAC: { usual: ["MACGENERATE", "MACVERIFY"], other: ["DERIVEKEY", "EXPORT"] },
  SECRET: { usual: ["DERIVEKEY"], other: ["EXPORT"] },
  OPAQUE: { usual: ["EXPORT"], other: [] },
  CERTIFICATE: { usual: ["VERIFY", "EXPORT"], other: ["ENCRYPT", "WRAPKEY"] },
};

/** Curves that can do one thing only, by how their names begin. */
const curveUses = [
  { begin: "Ed", usual: ["SIGN", "VERIFY"], other: ["EXPORT"] }, { begin: "X", usual: ["AGREEKEY"], other: ["EXPORT"] },
];

/** @type {Record<string, [string, string][]>} */
const sizes = {
  RSA: [["2048", "2048 bits"], ["3072", "3072 bits"], ["4096", "4096 bits"]],
  EC: [["NistP256", "P-256"], ["NistP384", "P-384"], ["NistP521", "P-521"], ["SecP256K1", "secp256k1"], ["Ed25519", "Ed25519"],
    ["Ed448", "Ed448"], ["X25519", "X25519"], ["X448", "X448"]],
  AES: [["256", "256 bits"], ["192", "192 bits"], ["128", "128 bits"]],
  DES3: [["168", "168 bits"], ["112", "112 bits"]],
  HMAC: [["256", "256 bits"], ["384", "384 bits"], ["512", "512 bits"]],
};

/** @param {import("../main.js").Place} place */
export async function newKey({ query }) {
  const back = backTo("Security Objects", "#/keys");
  if (!isAdministrator() && (await ownGroups()).length === 0) {
    return view(back, heading("New security object"), emptyPage("keys", "You do not have permission to create objects", missingRole()));
  }
  const group = await groupPicker({ selected: query.get("group") });
  const name = h("input", { name: "name", required: true, autocomplete: "off", spellcheck: "false" });
  const type = select({ name: "type", change: shape }, []);
  const size = select({ name: "size", change: shapeUses }, []);
  const sizeField = field("Size", size);
  const sizeLabel = /** @type {HTMLElement} */ (sizeField.querySelector("label"));
  const checks = h("div", { class: "checks" });
  const renewal = renewalField(false);
  const certificateName = h("input", { autocomplete: "off", spellcheck: "false" });
  const certificateField = field("Certificate name", certificateName,
    "The file also contains a certificate. Leave this empty to import only the key.");
  const file = keyFile((found) => {
    if (found.type) type.value = found.type;
    if (!name.value) name.value = found.name;
    const other = file.certificate();
    certificateField.hidden = !other;
    certificateName.value = other ? `${name.value.replace(/-key$/, "")}-cert` : "";
    shape();
  });
  const ends = h("input", { type: "date" });
  const problem = h("p", { class: "problem", role: "alert" });
  const button = h("button", { class: "primary" });
  let isImport = query.get("way") !== "generate";
  certificateField.hidden = true;

  /** @param {string} way */
  function turn(way) {
    isImport = way === "import";
    const wanted = type.value;
    const types = Object.keys(isImport ? uses : sizes);
    put(type, ...types.map((type) => h("option", { selected: type === wanted }, type)));
    put(button, isImport ? "Import" : "Generate");
    file.element.hidden = !isImport;
    shape();
  }

  function shape() {
    file.expect(type.value);
    sizeField.hidden = isImport || !sizes[type.value];
    renewal.hidden = renewal.disabled = !["RSA", "EC", "CERTIFICATE"].includes(type.value);
    put(sizeLabel, type.value === "EC" ? "Curve" : "Size");
    put(size, ...(sizes[type.value] ?? []).map(([value, text]) => h("option", { value, selected: value === defaultSizes[type.value] }, text)));
    shapeUses();
  }

  function shapeUses() {
    const isCurve = !isImport && type.value === "EC";
    const { usual, other } = curveUses.find(({ begin }) => isCurve && size.value.startsWith(begin)) ?? uses[type.value];
    put(checks, ...[...usual, ...other].map((value) => h("label", { class: "check" },
      h("input", { type: "checkbox", name: "uses", value, checked: usual.includes(value) }), value)));
  }

  async function submit(/** @type {Event} */ event) {
    event.preventDefault();
    if (button.getAttribute("aria-disabled")) return;
    put(problem);
    button.setAttribute("aria-disabled", "true");
    try {
      const value = type.value === "CERTIFICATE" ? await chainIn(file).fields()
        : isImport ? { value: base64(file.value(type.value)) }
        : type.value === "EC" ? { elliptic_curve: size.value } : { key_size: Number(size.value) };
      const common = { group_id: await group.id(), deactivation_date: ends.value ? stamp(new Date(`${ends.value}T00:00`)) : undefined };
      const object = await ask(isImport ? "PUT" : "POST", "/crypto/v1/keys", { body: { ...common, ...value, name: name.value,
        obj_type: type.value, key_ops: new FormData(form).getAll("uses") } });
      const other = isImport && file.certificate();
      if (other && certificateName.value) await addCertificate(certificateName.value, chainIn(file), object);
      const keys = isImport ? file.keys() : 1;
      if (keys > 1) notify(`“${object.name}” was created. The file has ${keys} private keys, and only the first was imported.`, "bad");
      else notify(`“${object.name}” was created.`);
      // The way back leads to the list, not to the form.
      location.replace(`#/keys/${object.kid}`);
    } catch (error) {
      put(problem, ...complaint(error, () => { location.hash = "#/approvals"; }),
        error instanceof Refusal && error.sentence.includes('Field "value"') && !error.sentence.includes("kmsctl")
          && " kmsctl key import supports more file formats.");
      problem.scrollIntoView({ block: "nearest" });
    } finally {
      button.removeAttribute("aria-disabled");
    }
  }

  const form = h("form", { class: "panel form", submit },
    segments("Key source", "way", [["import", "Import"], ["generate", "Generate"]], isImport ? "import" : "generate", turn),
    field("Name", name, "Clients refer to the object by this name, for example app.example.com-key."),
    h("div", { class: "pair" }, field("Type", type), sizeField),
    file.element, certificateField, group.element,
    h("fieldset", { class: "field" }, h("legend", {}, "Key operations"), checks,
      h("small", {}, "Without EXPORT, the key can never be exported from the KMS.")),
    renewal,
    field("Expires", ends, "From this date on, the key cannot sign or encrypt. Leave empty for no expiry."),
    problem, h("footer", {}, h("a", { class: "button", href: "#/keys" }, "Cancel"), button));
  turn(isImport ? "import" : "generate");
  return view(back, heading("New security object"), form);
}

/**
 * The key is in the KMS by now, so a refusal does not undo it.
 * @param {string} name
 * @param {ReturnType<typeof chainIn>} chain
 * @param {import("./keys.js").SecurityObject} key
 */
async function addCertificate(name, chain, key) {
  try {
    await ask("PUT", "/crypto/v1/keys", { body: { name, group_id: key.group_id, obj_type: "CERTIFICATE", ...await chain.fields(key.pub_key ? [key] : []),
      key_ops: ["VERIFY", "EXPORT", ...key.key_ops.filter((one) => one === "APPMANAGEABLE")] } });
  } catch (error) {
    notify(`The certificate in the file was not imported: ${/** @type {Error} */ (error).message}`, "bad");
  }
}
