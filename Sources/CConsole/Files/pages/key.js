// One security object: what it is and how it was used, and the lines for NGINX. What can be done with it is in keyactions.js.
import { ask, base64 } from "../api.js";
import { bytes, certificate, pem } from "../certificate.js";
import { use } from "../chart.js";
import { time, when } from "../dates.js";
import { actionButton, attempt } from "../dialog.js";
import { h } from "../dom.js";
import { save } from "../export.js";
import { actions } from "../keyactions.js";
import { canRequest, certificateOf, createCSR, importCertificate, previousCertificate } from "../keys/certify.js";
import { callers, usedBy } from "../keys/lastuse.js";
import { nginxPanel } from "../keys/nginx.js";
import { deletionTime } from "../keys/retire.js";
import { backTo, banner, facts, heading, later, name, panel, reloadPage, view } from "../parts.js";
import { mayChange } from "../session.js";
import { latest } from "./audit.js";
import { ending, isKeyPair, kind, state } from "./keys.js";

/** @typedef {import("./keys.js").SecurityObject} SecurityObject */

/** @param {SecurityObject} object */
const isPrivate = ({ obj_type: type, public_only: isPublic, state: now }) =>
  isKeyPair(type) && !isPublic && now !== "Destroyed";

/** @type {[keyof NonNullable<SecurityObject["links"]>, string][]} */
const relations = [["replaced", "Older version"], ["replacement", "Newer version"], ["copiedFrom", "Copy of"], ["parent", "Derived from"],
  ["wrappingKey", "Unwrapped with"]];

/**
 * Links to related objects, by their names.
 * @param {SecurityObject} object
 * @returns {Promise<[string, import("../dom.js").Child][]>}
 */
const related = ({ links = {} }) => Promise.all(relations.flatMap(([link, title]) => {
  const kid = links[link];
  return kid ? [ask("GET", `/crypto/v1/keys/${kid}`).then(
    (other) => /** @type {[string, import("../dom.js").Child]} */ ([title, h("a", { href: `#/keys/${kid}` }, name(other.name))]),
    () => /** @type {[string, import("../dom.js").Child]} */ ([title, "deleted"]))] : [];
}));

/** @param {SecurityObject} object */
async function ownCertificate(object) {
  if (object.obj_type === "CERTIFICATE") return object.value ? { ...certificate(bytes(object.value)), object } : null;
  return isPrivate(object) ? certificateOf(object) : null;
}

/** @param {SecurityObject} object */
async function details(object) {
  const [group, links, own, [last]] = await Promise.all([ask("GET", `/sys/v1/groups/${object.group_id}`), related(object), ownCertificate(object).catch(() => null),
    callers(object)]);
  return facts([
    ["Type", kind(object)],
    ["Last used", last ? usedBy(last) : when(null, "never")],
    ["Description", object.description],
    ["Group", name(group.name)],
    ["Key operations", object.key_ops.join(", ") || "none"],
    ["Expires", object.deactivation_date ? when(time(object.deactivation_date)) : null],
    ["Certificate", own && h("span", {}, own.object === object ? `${own.subject}, issued by ${own.issuer}, `
      : h("span", {}, h("a", { href: `#/keys/${own.object.kid}` }, name(own.object.name)), ", "),
    own.end > new Date() ? "expires " : "expired ", ending(own.end))],
    ["DNS names", own?.names.length ? own.names.join(", ") : null],
    ...links,
    ["Created", when(time(object.created_at))],
    ["Origin", object.origin === "External" ? "imported" : object.origin === "FortanixHSM" ? "generated in the KMS" : null],
    ["ID", h("code", {}, object.kid)],
  ]);
}

/** @param {SecurityObject} object */
function publicPart(object) {
  const [label, value] = object.obj_type === "CERTIFICATE" ? ["CERTIFICATE", object.value] : ["PUBLIC KEY", object.pub_key];
  if (!value) return null;
  const words = label === "CERTIFICATE" ? "Download certificate" : "Download public key";
  return h("button", { type: "button", class: "small", click: () => save(`${object.name}.pem`, pem(label, value), "application/x-pem-file") }, words);
}

/** @param {import("../main.js").Place} place */
export async function key({ id, query, note }) {
  const path = `/crypto/v1/keys/${id}`;
  /** @type {SecurityObject} */
  const object = await ask("GET", path);
  const nginx = isPrivate(object) && await nginxPanel(object);
  const canCertify = mayChange() && canRequest(object);
  if (canCertify && query.get("next") === "csr") {
    note({ next: null });
    await attempt("Create CSR", () => createCSR(object, "The new key needs a new certificate. "));
  }
  const isNewest = canRequest(object) && object.links?.replaced && !object.links.replacement;
  const previous = isNewest ? await previousCertificate(object).catch(() => null) : null;
  return view(backTo("Security Objects", "#/keys"),
    heading(name(object.name), state(object), ...(mayChange() ? actions(object, reloadPage) : [])),
    object.scheduled_deletion && banner(`This object is disabled, and will be deleted permanently on ${deletionTime(object)}.`),
    previous && base64(previous.publicKey) !== object.pub_key
      && banner(`This key has no certificate yet: “${previous.object.name}” belongs to an older version. Create a CSR, then import the certificate.`),
    h("div", { class: "columns" },
      panel("Details", later(async () => details(await ask("GET", path)), "lines"), h("div", { class: "actions" }, publicPart(object),
        actionButton(canCertify && { title: "Create CSR", act: () => createCSR(object) }, { class: "small" }),
        actionButton(canCertify && { title: "Import certificate", act: () => importCertificate(object) }, { class: "small" }))),
      panel("Usage", use(`${id}/key`, "Usage of this key"))),
    nginx,
    panel("Latest events", later(() => latest({ object_id: id }, "No events yet."), "lines"),
      h("a", { href: `#/audit?object=${id}` }, "View all events")));
}
