// SPDX-License-Identifier: Apache-2.0
// A key as a site: its row in the table of who serves what, and the servers that use it.
import { ask } from "../api.js";
import { bytes, hex } from "../certificate.js";
import { h, put } from "../dom.js";
import { expiry } from "../fleet/cells.js";
import { awaitsCertificate, fleetTable, reportedTime, servings, siteAddress } from "../fleet/reports.js";
import { name } from "../parts.js";
import { isUsable, keyName } from "./versions.js";

/** @typedef {import("../pages/keys.js").SecurityObject} SecurityObject */

const maxNamedServers = 10;
const chainSuffix = "-cert";

/** @param {SecurityObject} object */
const isPrivateKey = (object) => Boolean(object.pub_key) && !object.public_only && object.obj_type !== "CERTIFICATE";

/** @param {SecurityObject} object */
const isChain = (object) => object.obj_type === "CERTIFICATE" && object.name.endsWith(chainSuffix) && isUsable(object);

/** @param {SecurityObject} key */
const digestOf = async (key) => hex(new Uint8Array(await crypto.subtle.digest("SHA-256", bytes(key.pub_key ?? ""))));

/**
 * The name of a stored chain's key, or of a listed key whose stored certificate is for an older version.
 * @param {SecurityObject} object
 */
function siteKey(object) {
  if (isChain(object)) return object.name.slice(0, -chainSuffix.length);
  const leaf = object.folded?.certificate;
  return leaf && leaf.key !== object.kid ? object.name : undefined;
}

/**
 * The rows of the sites whose stored chains are among the objects. It asks kmsd only if there can be any.
 * @param {SecurityObject[]} objects
 */
export async function sitesOfChains(objects) {
  const chains = objects.filter(siteKey);
  const keys = new Set(chains.map(siteKey));
  const sites = chains.length ? (await fleetTable(chains.length === 1 ? chains[0].group_id : undefined)).sites : [];
  return sites.filter(({ key }) => keys.has(key));
}

/**
 * The row of the site that a key, any of its versions, or a stored chain belongs to. It has a `renewal` if kmsctl manages the site.
 * @param {SecurityObject} object
 */
export async function siteOf(object) {
  const query = { obj_type: "CERTIFICATE", name: keyName(object) + chainSuffix };
  return (await sitesOfChains(isPrivateKey(object) ? await ask("GET", "/crypto/v1/keys", { query }) : [object])).at(0);
}

/**
 * What to show instead of the expiry of a placeholder or of an outdated chain; undefined for any other object.
 * @param {SecurityObject} object
 * @param {(import("../fleet/reports.js").Site | undefined)[]} sites
 */
export function siteExpiryNote(object, sites) {
  const site = sites.find((one) => one && one.key === siteKey(object));
  if (!site || !(awaitsCertificate(site) || site.is_chain_outdated)) return undefined;
  const served = reportedTime(site.effective_not_after);
  if (served) return h("span", {}, expiry(served), " (served certificate)");
  return h("span", { class: "quiet" }, site.is_chain_outdated ? "unknown" : "placeholder");
}

/**
 * @param {string} claim
 * @param {import("../fleet/reports.js").Serving[]} users
 */
function serverNames(claim, users) {
  const clones = (/** @type {string} */ app) => new Set(users.filter(({ server }) => server === app).map(({ host }) => host)).size;
  const named = users.slice(0, maxNamedServers).flatMap(({ server, host, standing, site }, index) =>
    [index > 0 && ", ", name(clones(server) > 1 ? `${server} on ${host}` : server), site.service && name(` (${site.service})`), standing === "silent" && " (silent)"]);
  return users.length > 0 && h("li", {}, h("strong", {}, `${users.length} ${users.length === 1 ? "server uses" : "servers use"} ${claim}: `),
    ...named, users.length > maxNamedServers && `, and ${users.length - maxNamedServers} more`);
}

/**
 * The part of a confirmation that names the servers whose last report has this key; false if there are none.
 * @param {SecurityObject} key
 */
export async function serversUsing(key) {
  if (!isPrivateKey(key)) return false;
  try {
    const digest = await digestOf(key);
    const users = await servings({ key: keyName(key) });
    const own = users.filter(({ site }) => site.public_key === digest);
    const unknown = users.filter(({ site }) => !site.public_key);
    return users.length > 0 && h("div", { class: `banner users ${own.length + unknown.length ? "warn" : ""}` }, h("ul", { class: "plain-list" },
      serverNames("this version", own), serverNames("another version", users.filter(({ site }) => site.public_key && site.public_key !== digest)),
      serverNames("an unknown version", unknown),
      h("li", {}, h("a", { href: siteAddress(keyName(key)) }, "View the site"))));
  } catch (error) {
    // A key must remain revocable without the reports.
    return h("p", { class: "banner warn" }, `Could not check which servers use this key: ${/** @type {Error} */ (error).message}`);
  }
}

/**
 * Why servers may need a key or its stored chain, by the rules of KeyUse.swift; undefined if they do not.
 * @param {SecurityObject} object
 * @param {boolean} allVersions
 */
async function causeOfUse(object, allVersions) {
  if (!isPrivateKey(object) && !isChain(object)) return undefined;
  const digest = isChain(object) ? "" : await digestOf(object);
  const key = isChain(object) ? siteKey(object) ?? "" : keyName(object);
  const [reported, fleet] = await Promise.all([servings({ key }), fleetTable(object.group_id)]);
  const servers = fleet.servers.filter(({ role }) => role === "server");
  const users = [
    ...reported.filter(({ site }) => allVersions || !digest || (site.public_key ?? digest) === digest).map(({ server }) => server),
    ...servers.filter((one) => one.unmanaged_keys?.includes(digest)).map((one) => one.name)];
  const list = (/** @type {string[]} */ names) => [...new Set(names)].slice(0, maxNamedServers).join(", ");
  if (users.length > 0) return `These servers still use it: ${list(users)}.`;
  const unknown = servers.filter((one) => !one.last_report || one.is_silent || one.predates_restore || one.problem);
  return unknown.length > 0 ? `These servers have no usable report, and may still use it: ${list(unknown.map((one) => one.name))}.` : undefined;
}

/**
 * Refuses a final step while servers use the object, or might. The refusal adds a checkbox that overrides it.
 * @param {SecurityObject} object
 */
export function useGuard(object) {
  const force = h("input", { type: "checkbox" });
  const element = h("div", { hidden: true });
  return {
    element,
    async check(allVersions = false) {
      if (force.checked) return;
      const cause = await causeOfUse(object, allVersions).catch((error) => `Could not check which servers use it: ${error.message}`);
      if (!cause) return;
      put(element, h("label", { class: "check" }, force, "Continue even if handshakes fail"));
      element.hidden = false;
      throw new Error(`${cause} Nothing was changed. Remove its uses first, or select the checkbox.`);
    },
  };
}
