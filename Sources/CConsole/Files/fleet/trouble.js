// SPDX-License-Identifier: Apache-2.0
// The kinds of trouble that sites and servers can have, the worst first, and what to do about each.
import { h, put } from "../dom.js";
import { badge, banner, onReturn } from "../parts.js";
import { awaitsCertificate, fleetTable, hasProblem, siteExpiry } from "./reports.js";

/** @typedef {import("./reports.js").Fleet} Fleet */
/** @typedef {import("./reports.js").Server} Server */
/** @typedef {import("./reports.js").Site} Site */

/**
 * @template Item
 * @typedef {object} Trouble
 * @property {string} id  its value in the status filter
 * @property {string} title
 * @property {"bad" | "warn"} severity
 * @property {(item: Item) => boolean} applies
 * @property {string} remedy  commands are in backquotes
 * @property {[one: string, many: string]} [summary]  follows their number; absent if a server's trouble covers it
 */

const number = new Intl.NumberFormat("en");

const remedies = {
  failing: "Run `kmsctl nginx status` on the server for the cause and its remedy.",
  stale: "If the next sync does not install the stored certificate, run `kmsctl nginx status` on the server.",
  silent: "Check that the server is up and runs `kms-nginx-sync.timer`, or delete its app if it is retired.",
  expiring: "Check that the site is renewed and its servers follow, or store a certificate with `kmsctl cert import`.",
  stopped: "Nothing renews the group's sites. Check that the renewer's machine is up and runs `kms-renewer.timer`.",
  unrenewed: "Run `journalctl -u kms-renewer` on the renewer's machine for the cause.",
};

/** @param {Site} site */
const isExpired = (site) => Number(siteExpiry(site) ?? Infinity) < Date.now();

/** @param {Server} server */
const isRenewer = (server) => server.role === "renewer";

/** @type {Trouble<Site>[]} */
export const siteTroubles = [
  { id: "expired", title: "Expired", severity: "bad", applies: isExpired, remedy: remedies.expiring,
    summary: ["site has an expired certificate.", "sites have an expired certificate."] },
  { id: "failing", title: "Failing", severity: "bad", applies: (site) => site.servers.failing > 0, remedy: remedies.failing },
  { id: "damaged", title: "Damaged chain", severity: "bad", applies: (site) => hasProblem(site, "damaged-chain"),
    remedy: "Store the chain again with `kmsctl cert import --replace`.",
    summary: ["site has a stored chain that cannot be read.", "sites have a stored chain that cannot be read."] },
  { id: "unrenewed", title: "Renewal failed", severity: "bad", applies: (site) => hasProblem(site, "renewal-failed"), remedy: remedies.unrenewed },
  { id: "stopped", title: "Renewer stopped", severity: "bad", applies: (site) => hasProblem(site, "renewer-silent"), remedy: remedies.stopped },
  { id: "orphaned", title: "No renewer", severity: "bad", applies: (site) => hasProblem(site, "no-renewer"),
    remedy: "Run `kmsctl renewer setup` for the group.", summary: ["site has no renewer.", "sites have no renewer."] },
  { id: "expiring", title: "Expiring", severity: "warn", applies: (site) => hasProblem(site, "expiry") && !isExpired(site), remedy: remedies.expiring,
    summary: ["site has a certificate that expires soon.", "sites have a certificate that expires soon."] },
  { id: "stale", title: "Stale", severity: "warn", applies: (site) => site.servers.stale > 0, remedy: remedies.stale },
  { id: "silent", title: "Silent server", severity: "warn", applies: (site) => site.servers.silent > 0, remedy: remedies.silent },
  { id: "unshared", title: "Needs a renewer", severity: "warn", applies: (site) => hasProblem(site, "unshared-renewal"),
    remedy: "Run `kmsctl renewer setup`. Then repeat `kmsctl server add` and `kmsctl nginx adopt` for the server that renews.",
    summary: ["site is renewed for only one of its servers.", "sites are renewed for only one of their servers."] },
  { id: "placeholder", title: "No certificate yet", severity: "warn", applies: awaitsCertificate,
    remedy: "Wait for the renewer's next run, or store a certificate from your CA with `kmsctl cert import`.",
    summary: ["site has no certificate yet.", "sites have no certificate yet."] },
];

/** @type {Trouble<Server>[]} */
export const serverTroubles = [
  { id: "failing", title: "Failing", severity: "bad", applies: (server) => !isRenewer(server) && server.alert === "failing", remedy: remedies.failing,
    summary: ["server reports a failure.", "servers report a failure."] },
  { id: "stopped", title: "Renewer stopped", severity: "bad", applies: (server) => isRenewer(server) && server.is_silent, remedy: remedies.stopped,
    summary: ["renewer has stopped.", "renewers have stopped."] },
  { id: "unrenewed", title: "Renewer failing", severity: "bad", applies: (server) => isRenewer(server) && server.alert === "failing",
    remedy: remedies.unrenewed, summary: ["renewer is failing.", "renewers are failing."] },
  { id: "stale", title: "Stale", severity: "warn", applies: (server) => server.sites.stale > 0,
    remedy: remedies.stale, summary: ["server is stale.", "servers are stale."] },
  { id: "silent", title: "Silent", severity: "warn", applies: (server) => !isRenewer(server) && server.is_silent, remedy: remedies.silent,
    summary: ["server is silent.", "servers are silent."] },
];

/**
 * A sentence whose commands are set as code.
 * @param {string} sentence  one of ours, never a report's
 */
export const withCode = (sentence) => sentence.split("`").map((part, index) => (index % 2 ? h("code", {}, part) : part));

/**
 * @param {Trouble<any>} trouble
 * @param {string} text
 * @param {import("../dom.js").Child} [action]
 */
const advice = (trouble, text, action) => banner(h("span", {}, h("strong", {}, text), " ", ...withCode(trouble.remedy)), action, trouble.severity);

/**
 * What to do about each trouble of one site or server.
 * @template Item
 * @param {Trouble<Item>[]} troubles
 * @param {Item} item
 */
export const adviceFor = (troubles, item) => h("div", { class: "troubles optional" },
  ...troubles.filter(({ applies }) => applies(item)).map((trouble) => advice(trouble, `${trouble.title}.`)));

/**
 * The badge of the worst trouble; undefined if there is none.
 * @template Item
 * @param {Trouble<Item>[]} troubles
 * @param {Item} item
 */
export function worstBadge(troubles, item) {
  const worst = troubles.find(({ applies }) => applies(item));
  return worst && badge(worst.title, worst.severity);
}

/**
 * The kinds of trouble that occur, with their counts and the addresses of their lists.
 * @param {Fleet} fleet
 */
export function findings({ sites, servers }) {
  const all = [
    ...serverTroubles.map((trouble) => ({ trouble, count: servers.filter(trouble.applies).length, href: `#/fleet?show=servers&status=${trouble.id}` })),
    ...siteTroubles.map((trouble) => ({ trouble, count: sites.filter(trouble.applies).length, href: `#/fleet?status=${trouble.id}` })),
  ].filter(({ trouble, count }) => trouble.summary && count > 0);
  return ["bad", "warn"].flatMap((severity) => all.filter(({ trouble }) => trouble.severity === severity));
}

/** The table and a summary of its trouble. Both are loaded again when the reader returns to this tab. */
export function watchFleet() {
  const summary = h("div", { class: "troubles optional" });
  async function load() {
    try {
      const fleet = await fleetTable();
      put(summary, ...findings(fleet).map(({ trouble, count, href }) => {
        const text = `${number.format(count)} ${trouble.summary?.[count === 1 ? 0 : 1]}`;
        return advice(trouble, text, h("a", { class: "button small", href, "aria-label": `Show: ${text}` }, "Show"));
      }));
      return fleet;
    } catch (error) {
      put(summary, h("p", { class: "problem" }, `Could not load the servers' reports: ${/** @type {Error} */ (error).message}`));
      throw error;
    }
  }
  let table = load();
  onReturn(summary, () => { table = load(); });
  return { summary, table: () => table };
}
