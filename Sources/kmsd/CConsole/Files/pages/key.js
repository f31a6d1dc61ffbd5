// One security object: what it is and how it was used, and the lines for NGINX. What can be done with it is in keyactions.js.
import { ask, base64 } from "../api.js";
import { bytes, certificate, pem } from "../certificate.js";
import { use } from "../chart.js";
import { ending, time, when } from "../dates.js";
import { actionButton, attempt } from "../dialog.js";
import { h } from "../dom.js";
import { save } from "../export.js";
import { siteAddress } from "../fleet/reports.js";
import { actions } from "../keyactions.js";
import { canRequest, certificateOf, createCSR, importCertificate, previousCertificate } from "../keys/certify.js";
import { callers, usedBy } from "../keys/lastuse.js";
import { nginxPanel, sitePanel } from "../keys/nginx.js";
import { deletionTime, isDeleted } from "../keys/retire.js";
import { stillUsable } from "../keys/scope.js";
import { siteExpiryNote, siteOf } from "../keys/site.js";
import { tokenPanel } from "../keys/token.js";
import { family, isOlder, isUsable, keyName, otherVersions, versionDate, versionName } from "../keys/versions.js";
import { backTo, badge, banner, facts, heading, later, name, panel, reloadPage, view } from "../parts.js";
import { mayChange } from "../session.js";
import { rows } from "../table.js";
import { latest, omittedVersions } from "./audit.js";
import { isKeyPair, kind, state } from "./keys.js";

/** @typedef {import("./keys.js").SecurityObject} SecurityObject */
/** @typedef {import("../fleet/reports.js").Site} Site */

/** @param {SecurityObject} object */
const isPrivate = ({ obj_type: type, public_only: isPublic, state: now }) =>
  isKeyPair(type) && !isPublic && now !== "Destroyed";

/** @type {[keyof NonNullable<SecurityObject["links"]>, string][]} */
const relations = [["copiedFrom", "Copy of"], ["parent", "Derived from"], ["wrappingKey", "Unwrapped with"]];

/**
 * Links to related objects, by their names.
 * @param {SecurityObject} object
 * @returns {Promise<[string, import("../dom.js").Child][]>}
 */
const related = ({ links = {} }) => Promise.all(relations.flatMap(([link, title]) => {
  const kid = links[link];
  return kid ? [ask("GET", `/crypto/v1/keys/${kid}`).then(
    (other) => /** @type {[string, import("../dom.js").Child]} */ ([title, h("a", { href: `#/keys/${kid}` }, name(versionName(other)))]),
    () => /** @type {[string, import("../dom.js").Child]} */ ([title, "deleted"]))] : [];
}));

/** @param {SecurityObject} object @param {Site} [site] */
async function ownCertificate(object, site) {
  if (object.obj_type === "CERTIFICATE") return object.value ? { ...certificate(bytes(object.value)), object } : null;
  return isPrivate(object) && !site?.is_chain_outdated ? certificateOf(object) : null;
}

/** @param {SecurityObject} object @param {Site} [site] */
async function details(object, site) {
  const [group, links, own, [last]] = await Promise.all([ask("GET", `/sys/v1/groups/${object.group_id}`), related(object), ownCertificate(object, site).catch(() => null),
    isDeleted(object) ? [] : callers(object)]);
  const note = own && siteExpiryNote(own.object, [site]);
  return facts([
    ["Type", kind(object)],
    ["Last used", last ? usedBy(last) : when(isDeleted(object) ? time(object.lastused_at) : null, "never")],
    ["Description", object.description],
    ["Group", name(group.name)],
    ["Key operations", object.key_ops.join(", ") || "none"],
    ["Expires", object.deactivation_date ? when(time(object.deactivation_date)) : null],
    ["Certificate", own && h("span", {}, own.object === object ? `${own.subject}, issued by ${own.issuer}, `
      : h("span", {}, h("a", { href: `#/keys/${own.object.kid}` }, name(versionName(own.object))), ", "),
    ...(note ? [site?.serial && "expiry: ", note] : [own.end > new Date() ? "expires " : "expired ", ending(own.end)]))],
    ["Current certificate", site?.is_chain_outdated && h("a", { href: siteAddress(site.key) }, "on the web server, not in the KMS")],
    ["DNS names", own?.names.length ? own.names.join(", ") : null],
    ...links,
    ["Created", when(time(object.created_at))],
    ["Origin", object.origin === "External" ? "imported" : object.origin === "FortanixHSM" ? "generated in the KMS" : null],
    ["Name in the API", keyName(object) !== object.name && name(object.name)],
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

/**
 * The versions and certificates of the object's key; false if there is only the object itself.
 * @param {SecurityObject} object
 * @param {Site} [site]
 */
async function history(object, site) {
  const { versions, certificates } = await family(object);
  /** @param {string} title @param {SecurityObject[]} objects */
  function table(title, objects) {
    const hasExpiry = objects[0].obj_type === "CERTIFICATE";
    // TLS clients accept a deactivated certificate until its own expiry.
    const date = (/** @type {SecurityObject} */ one) => (hasExpiry ? ending(one.value ? certificate(bytes(one.value)).end : null) : when(time(one.lastused_at), "never"));
    return panel(title, rows(title, [
      { title: "Version", cell: (one) => h("div", {},
        h(one.kid === object.kid ? "strong" : "a", { href: one.kid !== object.kid && `#/keys/${one.kid}` }, versionDate(one)),
        h("small", { class: "detail" }, name(keyName(one)), !isOlder(one) && (hasExpiry && site?.is_chain_outdated ? ", outdated" : ", current"))) },
      { title: "State", cell: state },
      { title: hasExpiry ? "Expires" : "Last used", cell: (one) => siteExpiryNote(one, [site]) ?? date(one) },
    ], objects, ""));
  }
  return versions.length + certificates.length > 1 && h("div", { class: "columns history" },
    table(certificates.length ? "Key versions" : "Versions", versions), certificates.length > 0 && table("Certificates", certificates));
}

/** @param {import("../main.js").Place} place */
export async function key({ id, query, note }) {
  const path = `/crypto/v1/keys/${id}`;
  /** @type {SecurityObject} */
  const object = await ask("GET", path, { query: { show_deleted: true } });
  const events = () => panel("Latest events", later(() => latest({ object_id: id }, "No events yet."), "lines"),
    h("a", { href: `#/audit?object=${id}` }, "View all events"));
  if (isDeleted(object)) {
    return view(backTo("Security Objects", "#/keys"),
      heading(name(keyName(object)), state(object), ...(mayChange() ? actions(object, reloadPage) : [])),
      banner(`This object is deleted, and will be erased permanently on ${deletionTime(object)}.`),
      panel("Details", later(async () => details(object, undefined), "lines")), events());
  }
  if (object.obj_type === "OPAQUE" && object.custom_metadata?.["kms-renewer"] && object.creator?.user && object.enabled) {
    return view(backTo("Security Objects", "#/keys"), heading(name(object.name)),
      panel("Renewer record", h("p", {}, "This is no key: it tells the web servers who renews their certificates. To end all renewals of its group, run ",
        h("code", {}, "kmsctl renewer remove"), ".")));
  }
  // The page's actions must remain available without the reports.
  const site = await siteOf(object).catch(() => undefined);
  const nginx = isPrivate(object) && (site?.renewal ? sitePanel(object) : await nginxPanel(object));
  const canCertify = mayChange() && canRequest(object);
  if (canCertify && query.get("next") === "csr") {
    note({ next: null });
    await attempt("Create CSR", () => createCSR(object, "The new key needs a new certificate. "));
  }
  const isNewest = canRequest(object) && object.links?.replaced && !object.links.replacement;
  // A server that renews by itself orders the certificate of a new version.
  const previous = isNewest && !site?.is_chain_outdated && site?.renewal !== "server" ? await previousCertificate(object).catch(() => null) : null;
  return view(backTo("Security Objects", "#/keys"),
    heading(name(keyName(object)), isOlder(object) && badge("Older version"), state(object), ...(mayChange() ? actions(object, reloadPage) : [])),
    !isUsable(object) && !isOlder(object) && stillUsable(await otherVersions(object)),
    object.scheduled_deletion && banner(`Its key material is deleted, and will be erased permanently on ${deletionTime(object)}.`),
    previous && base64(previous.publicKey) !== object.pub_key
      && banner(`This key has no certificate yet: “${previous.object.name}” belongs to an older version. Create a CSR, then import the certificate.`),
    h("div", { class: "columns" },
      panel("Details", later(async () => details(await ask("GET", path), site), "lines"), h("div", { class: "actions" }, publicPart(object),
        actionButton(canCertify && { title: "Create CSR", act: () => createCSR(object) }, { class: "small" }),
        actionButton(canCertify && { title: "Import certificate", act: () => importCertificate(object) }, { class: "small" }))),
      panel("Usage", use(`${id}/key`, "Usage of this key"), later(() => omittedVersions(id), "optional"))),
    later(() => history(object, site), "optional"),
    object.state !== "Destroyed" && later(() => tokenPanel(object), "optional"),
    nginx,
    events());
}
