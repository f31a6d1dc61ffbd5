// SPDX-License-Identifier: Apache-2.0
// Sites & Servers: who serves what, with trouble first.
import { when } from "../dates.js";
import { h } from "../dom.js";
import { expiry, remark, renewedBy, serial, serverStatus, siteStatus, tally } from "../fleet/cells.js";
import { byRank, pageOf } from "../fleet/paging.js";
import { reportedTime, serverAddress, siteAddress, siteExpiry, siteTitle } from "../fleet/reports.js";
import { watchFleet } from "../fleet/trouble.js";
import { code, emptyPage, heading, name, view } from "../parts.js";
import { listing } from "../table.js";

/** @typedef {import("../fleet/reports.js").Fleet} Fleet */
/** @typedef {import("../fleet/reports.js").Server} Server */
/** @typedef {import("../fleet/reports.js").Site} Site */

const firstCommands = ["kmsctl renewer setup --group NAME --acme-email ADDRESS", "kmsctl server add NAME --group NAME", "kmsctl site add NAME"];

/** @param {string} title */
const firstSteps = (title) => emptyPage("fleet", title,
  "Set up a group's renewer, add each web server, then add sites. Servers report here after each sync.", code(firstCommands.join("\n"), "Copy commands"));

/**
 * The filters and the `load` of a list of sites or servers.
 * @template {Site | Server} Item
 * @param {() => Promise<Item[]>} all
 * @param {import("../fleet/reports.js").Trouble[]} troubles
 * @param {(item: Item) => (string | undefined)[]} texts
 * @param {(item: Item) => Date | null} expiryOf
 */
async function source(all, troubles, texts, expiryOf) {
  const groups = new Map((await all()).map(({ group_id: id = "", group = id }) => [id, group]));
  groups.delete("");
  /** @type {import("../table.js").Filter[]} */
  const filters = [
    { name: "status", label: "Any status", options: troubles.map(({ id, title }) => [id, title]) },
    { name: "group", label: "All groups", options: [...groups].sort(([, a], [, b]) => a.localeCompare(b)) },
  ];
  const has = (/** @type {{ id: string }} */ trouble, /** @type {Item} */ item) => item.troubles.some(({ id }) => id === trouble.id);
  const orders = { status: byRank(troubles, has), expiry: expiryOf };
  return { filters, async load(/** @type {import("../table.js").Wanted} */ wanted) {
    const { status, group } = wanted.filters;
    const trouble = troubles.find(({ id }) => id === status);
    const items = (await all()).filter((item) => (!trouble || has(trouble, item)) && (!group || item.group_id === group));
    return pageOf(items, wanted, { texts, orders });
  } };
}

/** @param {import("../main.js").Place} place @param {() => Promise<Fleet>} table */
const siteList = async (place, table) => listing(place, {
  label: "Sites",
  search: "Search by name or serial",
  ...await source(async () => (await table()).sites, (await table()).site_troubles, (site) => [...site.names, site.key, site.serial], siteExpiry),
  columns: [
    { title: "Site", cell: (site) => h("div", {}, h("a", { href: siteAddress(site.key) }, name(siteTitle(site))),
      remark(site.names.slice(1).join(", ")), remark(site.problem),
      h("small", { class: "narrow" }, "Servers: ", tally(site.servers)), h("small", { class: "narrow" }, "Expiry: ", expiry(siteExpiry(site)))) },
    { title: "Status", sort: "status", cell: siteStatus },
    { title: "Servers", from: "medium", cell: (site) => tally(site.servers) },
    { title: "Expires", sort: "expiry", from: "medium", cell: (site) => expiry(siteExpiry(site)) },
    { title: "Key type", from: "wide", cell: (site) => site.key_type && name(site.key_type) },
    { title: "Renewed by", from: "wide", cell: renewedBy },
    { title: "Serial", from: "wide", cell: (site) => serial(site.is_chain_outdated ? undefined : site.serial) },
  ],
  empty: () => firstSteps("No sites yet"),
});

/** @param {import("../main.js").Place} place @param {() => Promise<Fleet>} table */
const serverList = async (place, table) => listing(place, {
  label: "Servers",
  search: "Search by name, host or version",
  ...await source(async () => (await table()).servers, (await table()).server_troubles, (server) => [server.name, server.host, server.version],
    (server) => reportedTime(server.not_after)),
  columns: [
    { title: "Server", cell: (server) => h("div", {},
      h("div", { class: "with-note" }, h("a", { href: serverAddress(server) }, name(server.name)), server.role === "renewer" && h("small", {}, "renewer")),
      remark(server.host), remark(server.problem), h("small", { class: "narrow" }, "Sites: ", tally(server.sites)),
      h("small", { class: "narrow" }, "Last report: ", when(reportedTime(server.last_report), "never"))) },
    { title: "Status", sort: "status", cell: serverStatus },
    { title: "Sites", from: "medium", cell: (server) => tally(server.sites) },
    { title: "Last report", from: "medium", cell: (server) => when(reportedTime(server.last_report), "never") },
    { title: "Earliest expiry", sort: "expiry", from: "wide", cell: (server) => expiry(reportedTime(server.not_after)) },
    { title: "Version", from: "wide", cell: (server) => name(server.version) },
  ],
  empty: () => firstSteps("No servers yet"),
});

/** @param {import("../main.js").Place} place */
export async function fleet(place) {
  const { summary, table } = watchFleet();
  const { sites, servers } = await table();
  const title = heading("Sites & Servers");
  if (sites.length + servers.length === 0) return view(title, firstSteps("No sites or servers yet"));
  const showsServers = place.query.get("show") === "servers";
  const list = await (showsServers ? serverList : siteList)(place, table);
  /** @param {string} text @param {number} count @param {string} href @param {boolean} isShown */
  const link = (text, count, href, isShown) => h("a", { href, "aria-current": isShown && "page" }, `${text} (${count.toLocaleString("en")})`);
  return view(title, summary,
    h("nav", { class: "lists", "aria-label": "Lists" },
      link("Sites", sites.length, "#/fleet", !showsServers), link("Servers", servers.length, "#/fleet?show=servers", showsServers)),
    list.element);
}
