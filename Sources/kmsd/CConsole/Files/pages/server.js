// SPDX-License-Identifier: Apache-2.0
// One web server or renewer, and its latest report for each site.
import { when } from "../dates.js";
import { h } from "../dom.js";
import { expiry, serverStatus, servingList, tally } from "../fleet/cells.js";
import { fleetTable, reportedTime, servings, siteAddress } from "../fleet/reports.js";
import { adviceFor } from "../fleet/trouble.js";
import { backTo, facts, heading, name, panel, view } from "../parts.js";

/** @param {import("../main.js").Place} place */
export async function server(place) {
  const back = backTo("Sites & Servers", "#/fleet?show=servers");
  const { sites, servers } = await fleetTable();
  const clones = servers.filter((one) => one.app_id === place.query.get("app"));
  const host = place.query.get("host");
  // A server has no host until its first report.
  const server = host ? clones.find((one) => one.host === host) : clones.find((one) => !one.host) ?? clones.at(0);
  if (!server) return view(back, heading("Not found"), h("p", {}, "This server was removed, or is in a group that you cannot access."));
  const items = await servings({ app_id: server.app_id, host: server.host });
  const keys = new Set(sites.map(({ key }) => key));
  const list = await servingList(place, { subject: "Site", items, sites, none: "It has reported no sites.", cell({ site }) {
    // A service's name ends with its program.
    const title = name((site.service ? site.name.replace(` (${site.service})`, "") : site.name) || site.key);
    return h("div", {}, keys.has(site.key) ? h("a", { href: siteAddress(site.key) }, title) : title, name(site.service ?? "NGINX"));
  } });
  return view(back, heading(name(server.name), serverStatus(server)), adviceFor(server),
    panel("Details", facts([
      ["Problem", server.problem && name(server.problem)],
      ["Second KMS", Boolean(server.second_kms?.length) && name(server.second_kms?.map(({ endpoint, problem }) => `${endpoint}: ${problem ?? "ready"}`).join("; "))],
      ["Role", server.role === "renewer" ? "renewer" : "web server"],
      ["Host", server.host && name(server.host)],
      ["App", h("span", {}, h("a", { href: `#/apps/${server.app_id}` }, name(server.name)), clones.length > 1 && `, shared by ${clones.length} hosts`)],
      ["Group", server.group && name(server.group)],
      ["Version", server.version && name(server.version)],
      ["Last report", when(reportedTime(server.last_report), "never")],
      ["Earliest expiry", server.not_after !== undefined && expiry(reportedTime(server.not_after))],
      ["Sites", tally(server.sites)],
    ])),
    h("h2", {}, "Sites"), list.element);
}
