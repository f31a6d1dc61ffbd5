// Security Objects: all keys, certificates and secrets that the reader may see. `state` and `kind` say in words what one is,
// here and on its own page.
import { allGroups, allOf, ask, containing } from "../api.js";
import { bytes, certificate } from "../certificate.js";
import { ending, endingSoon, time, when } from "../dates.js";
import { menu } from "../dialog.js";
import { h, icon } from "../dom.js";
import { soonDays } from "../constants.js";
import { exportMenu } from "../export.js";
import { lastUseCell, unusedFilter, unusedFor } from "../keys/lastuse.js";
import { canRevoke, isDeleted, restoration, revoke, scheduleDeletion, toggle } from "../keys/retire.js";
import { siteExpiryNote, sitesOfChains } from "../keys/site.js";
import { isOlder, isUsable, keyName, objectsWithIds, versionDate, versionName } from "../keys/versions.js";
import { badge, emptyPage, heading, name, view } from "../parts.js";
import { mayChange } from "../session.js";
import { listing } from "../table.js";

/**
 * @typedef {object} SecurityObject
 * @property {string} kid
 * @property {string} name
 * @property {string} [description]
 * @property {string} obj_type
 * @property {number} [key_size]
 * @property {string} [elliptic_curve]
 * @property {string[]} key_ops
 * @property {boolean} enabled
 * @property {boolean} [public_only]
 * @property {string} [state]
 * @property {string} [origin]
 * @property {string} group_id
 * @property {string} created_at
 * @property {string} [lastused_at]
 * @property {string} [activation_date]
 * @property {string} [deactivation_date]
 * @property {{ date: string, keeps_object?: boolean }} [scheduled_deletion]
 * @property {string} [value]
 * @property {string} [pub_key]
 * @property {{ signature_policy?: { padding?: { PSS?: { mgf?: { mgf1?: { hash?: string } } } } }[] }} [rsa]
 * @property {Record<string, string>} [custom_metadata]
 * @property {{ app?: string, user?: string }} [creator]
 * @property {{ replacement?: string, replaced?: string, copiedFrom?: string, parent?: string, wrappingKey?: string }} [links]
 * @property {{ versions: string[], certificates: string[], lastused_at: string, certificate?: { kid: string, ends?: string, key: string } }} [folded]
 */

const pairTypes = ["RSA", "EC", "MLDSA"];

/** @type {Record<string, string | undefined>} The names of parameter sets, by type and size. */
const parameterSets = { "MLDSA 10496": "ML-DSA-44", "MLDSA 15616": "ML-DSA-65", "MLDSA 20736": "ML-DSA-87" };

/** @param {string} type */
export const isKeyPair = (type) => pairTypes.includes(type);

/**
 * "RSA 3072", "EC P-256".
 * @param {SecurityObject} object
 */
export function kind({ obj_type: type, elliptic_curve: curve, key_size: size, public_only: isPublic }) {
  const detail = curve ? curve.replace(/^NistP/, "P-") : type === "CERTIFICATE" ? null : size;
  const words = type === "CERTIFICATE" ? "Certificate" : type === "SECRET" ? "Secret" : type;
  const name = detail ? `${words} ${detail}` : words;
  return `${parameterSets[name] ?? name}${isPublic && type !== "CERTIFICATE" ? ", public" : ""}`;
}

/** @param {SecurityObject} object */
export function state({ enabled, state = "Active", scheduled_deletion: pending }) {
  if (pending && !pending.keeps_object) return badge("Deleted", "bad");
  if (state === "Active" || state === "PreActive") {
    if (!enabled) return badge("Disabled", "warn");
    return state === "Active" ? badge("Active", "good") : badge("Not yet active");
  }
  return badge(state, state === "Compromised" ? "bad" : "plain");
}

/**
 * When an object ends: by its own date, or as a certificate by what it says.
 * @param {SecurityObject} object
 */
export function endOf(object) {
  const date = time(object.deactivation_date);
  const written = object.obj_type === "CERTIFICATE" && object.value ? certificate(bytes(object.value)).end : null;
  return date && written ? new Date(Math.min(date.getTime(), written.getTime())) : date ?? written;
}

const types = [...pairTypes, "AES", "DES3", "HMAC", "SECRET", "OPAQUE", "CERTIFICATE"];

/**
 * What each state means to `filter`.
 * @type {Record<string, () => object>}
 */
const states = {
  Active: () => ({ state: "Active", enabled: true }),
  Disabled: () => ({ enabled: false }),
  PreActive: () => ({ state: "PreActive" }),
  Deactivated: () => ({ state: "Deactivated" }),
  Compromised: () => ({ state: "Compromised" }),
  Destroyed: () => ({ state: "Destroyed" }),
  ending: endingSoon,
  pending: () => ({ pending_deletion: true }),
};

/** A renewer's record is no key. */
const withoutRenewerRecords = { $not: { obj_type: "OPAQUE", creator_type: "user", "custom_attributes.kms-renewer": { $exists: true } } };

/**
 * One page of security objects.
 * @param {{ limit: number, offset: number, text: string, sort: string, filters: Record<string, string> }} wanted
 * @param {boolean} [fold]
 * @returns {Promise<{ items: SecurityObject[], total: number }>}
 */
async function load({ limit, offset, text, sort, filters }, fold) {
  // Reading a certificate is not recorded, so all certificates would look unused.
  const filter = allOf(containing("name", text), filters.state && (states[filters.state]?.() ?? { state: filters.state }),
    filters.unused && { ...unusedFor(filters.unused), obj_type: { $ne: "CERTIFICATE" } }, withoutRenewerRecords);
  const { items, metadata } = await ask("GET", "/crypto/v1/keys", { query: {
    limit, offset, sort, fold, with_metadata: true, obj_type: filters.type || null, group_id: filters.group || null,
    filter, show_destroyed: ["Destroyed", "pending"].includes(filters.state) || null,
  } });
  return { items, total: metadata.filtered_count };
}

/**
 * One page with a row for each key. A filter for certificates or for a state lists the matching versions separately.
 * @param {import("../table.js").Wanted} wanted
 */
async function loadRows(wanted) {
  const fold = wanted.filters.type !== "CERTIFICATE" && !wanted.filters.state;
  const { items, total } = await load(wanted, fold);
  // The state of a stopped key must not hide an older version that still works.
  const hidden = (/** @type {SecurityObject} */ object) => (isUsable(object) ? [] : object.folded?.versions.slice(1) ?? []);
  const usable = new Set((await objectsWithIds(items.flatMap(hidden))).filter(isUsable).map(({ kid }) => kid));
  const sites = await sitesOfChains(items).catch(() => []);
  return { total, note: fold ? ", not counting the versions and certificates inside a key" : "",
    items: items.map((object) => ({ ...object, sites, hasUsableVersion: hidden(object).some((kid) => usable.has(kid)) })) };
}

/** @param {SecurityObject} object */
function nameCell(object) {
  const count = object.folded?.versions.length ?? 1;
  return h("div", { class: "with-note" }, h("a", { href: `#/keys/${object.kid}` }, name(keyName(object))),
    count > 1 ? h("small", {}, `${count} versions`) : isOlder(object) && h("small", {}, `version of ${versionDate(object)}`));
}

/**
 * The expiry of the key or of its certificate, whichever is earlier.
 * @param {SecurityObject} object
 */
function expiryOf(object) {
  const leaf = object.obj_type === "CERTIFICATE" ? undefined : object.folded?.certificate;
  const [own, certified] = [endOf(object), time(leaf?.ends)];
  return certified && !(own && own < certified) ? { end: certified, leaf } : { end: own };
}

/** @param {SecurityObject & { sites: import("../fleet/reports.js").Site[] }} object */
function expiryCell(object) {
  const note = siteExpiryNote(object, object.sites);
  if (note) return note;
  const { end, leaf } = expiryOf(object);
  return h("span", { class: leaf && isUsable(object) && Number(end) < Date.now() && "expired" }, ending(end), leaf && h("span", { class: "quiet" }, " (",
    h("a", { href: `#/keys/${leaf.kid}` }, leaf.key === object.kid ? "certificate" : "older version's certificate"), ")"));
}

/** @param {import("../main.js").Place} place */
export async function keys(place) {
  const { groups, names } = await allGroups();
  const add = () => mayChange() && h("a", { class: "button primary", href: "#/keys/new" }, icon("plus"), "New security object");
  let reload = () => {};
  const list = await listing(place, {
    label: "Security objects",
    search: "Search by name",
    filters: [
      { name: "type", label: "All types", options: types.map((type) => [type, type]) },
      { name: "state", label: "All states", options: [["Active", "Active"], ["Disabled", "Disabled"], ["PreActive", "Not yet active"],
        ["Deactivated", "Deactivated"], ["Compromised", "Compromised"], ["Destroyed", "Destroyed"], ["pending", "Deleted"],
        ["ending", `Expires within ${soonDays} days`]] },
      { name: "group", label: "All groups", options: groups.map((group) => [group.group_id, group.name]) },
      unusedFilter,
    ],
    columns: [
      { title: "Name", sort: "name", cell: (object) => h("div", {}, nameCell(object),
        h("small", { class: "narrow" }, kind(object), " · last used: ", lastUseCell(object, false)),
        expiryOf(object).end && h("small", { class: "narrow" }, "Expiry: ", expiryCell(object))) },
      { title: "Type", from: "medium", cell: kind },
      { title: "Group", from: "wide", cell: (object) => name(names.get(object.group_id)) },
      { title: "State", cell: (object) => h("div", {}, state(object),
        object.scheduled_deletion && h("small", { class: "detail" }, "erased ", when(time(object.scheduled_deletion.date))),
        object.hasUsableVersion && h("small", { class: "detail soon" }, "older version active")) },
      { title: "Expires", from: "medium", cell: expiryCell },
      { title: "Last used", sort: "lastused_at", from: "medium", cell: (object) => lastUseCell(object, place.query.has("unused")) },
      { title: "Actions", kind: "actions", from: "medium", cell: (object) => mayChange() && menu(`Actions for ${versionName(object)}`, [
        restoration(object, () => reload()),
        toggle(object, () => reload()),
        canRevoke(object) && { title: "Revoke…", danger: true, act: () => revoke(object, () => reload()) },
        !isDeleted(object) && { title: "Delete…", danger: true, act: () => scheduleDeletion(object, () => reload()) }]) },
    ],
    load: loadRows,
    empty: () => emptyPage("keys", "No security objects yet",
      "Import a website's TLS key, or generate a key that never leaves the KMS. Clients refer to it by name.", add()),
  });
  reload = list.reload;
  return view(heading("Security Objects", exportMenu("security-objects",
    ["name", "obj_type", "key_size", "elliptic_curve", "state", "enabled", "group", "created_at", "lastused_at", "deactivation_date", "kid"],
    () => all(place, names)), add()), list.element);
}

/**
 * Every page of a listing.
 * @param {{ text: string, sort: string, filters: Record<string, string> }} wanted
 */
async function everything(wanted) {
  const limit = 1000;
  /** @type {SecurityObject[]} */
  const objects = [];
  for (;;) {
    const { items, total } = await load({ ...wanted, limit, offset: objects.length });
    objects.push(...items);
    if (items.length === 0 || objects.length >= total) return objects;
  }
}

/**
 * What the filters of the page leave, without what is long or binary.
 * @param {import("../main.js").Place} place
 * @param {Map<string, string>} names  of the groups
 */
async function all({ query }, names) {
  const filters = Object.fromEntries(["type", "state", "group", "unused"].map((name) => [name, query.get(name) ?? ""]));
  const objects = await everything({ text: query.get("q") ?? "", sort: "name:asc", filters });
  return objects.map(({ value, pub_key, ...object }) => ({ ...object, group: names.get(object.group_id) }));
}
