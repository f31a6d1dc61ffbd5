// SPDX-License-Identifier: Apache-2.0
// How sites, servers and their reports are displayed, in lists and on their own pages.
import { ending, when } from "../dates.js";
import { h } from "../dom.js";
import { badge, name } from "../parts.js";
import { listing } from "../table.js";
import { byRank, pageOf } from "./paging.js";
import { awaitsCertificate, reportedTime } from "./reports.js";
import { worstBadge } from "./trouble.js";

/** @typedef {import("./reports.js").Serving} Serving */

/** @type {{ id: import("./reports.js").Standing, title: string, severity: string }[]} The worst first. */
const standings = [
  { id: "failing", title: "Failing", severity: "bad" }, { id: "stale", title: "Stale", severity: "warn" },
  { id: "silent", title: "Silent", severity: "warn" }, { id: "current", title: "Current", severity: "good" },
];

/** @type {Record<string, string | undefined>} */
const renewals = { renewer: "the renewer", server: "its server", manual: "an operator" };

/** @param {import("./reports.js").Site} site */
export const renewedBy = (site) => renewals[site.renewal ?? ""] ?? "unknown";

/** @param {import("./reports.js").Site} site */
export const siteStatus = (site) => worstBadge(site)
  ?? (site.servers.current ? badge("Current", "good") : badge("No reports"));

/** @param {import("./reports.js").Server} server */
export const serverStatus = (server) => worstBadge(server)
  ?? (server.last_report ? badge("Current", "good") : badge("No reports"));

/**
 * "1 stale, 2 current".
 * @param {import("./reports.js").Counts} counts
 */
export function tally(counts) {
  const parts = standings.filter(({ id }) => counts[id] > 0).map(({ id }) => h("span", { class: `tally ${id}` }, `${counts[id].toLocaleString("en")} ${id}`));
  return parts.length ? h("span", {}, ...parts.flatMap((part, index) => (index ? [", ", part] : [part]))) : h("span", { class: "quiet" }, "none");
}

/** @param {Date | null} date */
export const expiry = (date) => h("span", { class: date !== null && date <= new Date() && "expired" }, ending(date));

/** @param {string | undefined} text */
export const serial = (text) => (text ? h("code", { class: "serial" }, name(text)) : h("span", { class: "quiet" }, "–"));

/**
 * A reported text below the name of a row.
 * @param {string | undefined} text
 */
export const remark = (text) => (text ? h("small", { class: "remark" }, name(text)) : null);

/**
 * The list of what servers have reported for sites, with trouble first.
 * @param {import("../main.js").Place} place
 * @param {object} options
 * @param {"Server" | "Site"} options.subject  what a row is
 * @param {(serving: Serving) => import("../dom.js").Child} options.cell  names the row
 * @param {Serving[]} options.items
 * @param {import("./reports.js").Site[]} options.sites
 * @param {string} options.none
 */
export function servingList(place, { subject, cell, items, sites, none }) {
  const placeholders = new Set(sites.filter((site) => awaitsCertificate(site) && site.served_not_after === undefined).map(({ key }) => key));
  const notAfter = (/** @type {Serving} */ { site }) => (placeholders.has(site.key) ? null : reportedTime(site.not_after));
  return listing(place, {
    label: `${subject}s`,
    search: "Search by name or serial",
    filters: [{ name: "status", label: "Any status", options: standings.map(({ id, title }) => [id, title]) }],
    columns: [
      { title: subject, cell: (serving) => h("div", {}, cell(serving), remark(serving.site.cause),
        h("small", { class: "narrow" }, serial(serving.site.serial)), h("small", { class: "narrow" }, "Expiry: ", expiry(notAfter(serving)))) },
      { title: "Status", sort: "status", cell: ({ standing, site }) => {
        const known = standings.find(({ id }) => id === standing);
        return h("div", {}, badge(known?.title ?? standing, known?.severity), site.state !== "ok" && h("small", { class: "detail state" }, name(site.state)));
      } },
      { title: "Serial", from: "medium", kind: "whole", cell: ({ site }) => serial(site.serial) },
      { title: "Expires", sort: "expiry", from: "medium", cell: (serving) => expiry(notAfter(serving)) },
      { title: "Last report", from: "wide", cell: (serving) => when(reportedTime(serving.last_report)) },
    ],
    load: async (wanted) => pageOf(items.filter(({ standing }) => !wanted.filters.status || standing === wanted.filters.status), wanted, {
      texts: ({ server, host, site }) => (subject === "Server" ? [server, host, site.serial] : [site.name, site.key, site.serial]),
      orders: { status: byRank(standings, ({ id }, /** @type {Serving} */ serving) => id === serving.standing), expiry: notAfter },
    }),
    empty: () => h("p", { class: "quiet" }, none),
  });
}
