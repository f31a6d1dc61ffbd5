// SPDX-License-Identifier: Apache-2.0
// One site: its stored chain, and which server serves which certificate.
import { ask } from "../api.js";
import { h } from "../dom.js";
import { expiry, remark, renewedBy, serial, servingList, siteStatus, tally } from "../fleet/cells.js";
import { awaitsCertificate, fleetTable, reportedTime, serverAddress, servings, siteTitle } from "../fleet/reports.js";
import { adviceFor } from "../fleet/trouble.js";
import { backTo, facts, heading, name, panel, view } from "../parts.js";

/** @param {import("../main.js").Place} place */
export async function site(place) {
  const key = place.query.get("key") ?? "";
  const back = backTo("Sites & Servers", "#/fleet");
  const { sites, servers } = await fleetTable();
  const site = sites.find((one) => one.key === key);
  if (!site) return view(back, heading("Not found"), h("p", {}, "This site was removed, or is in a group that you cannot access."));
  const [items, [object]] = await Promise.all([servings({ key }), ask("GET", "/crypto/v1/keys", { query: { name: key } })]);
  const machines = new Map(servers.map((server) => [JSON.stringify([server.name, server.host]), server]));
  const list = await servingList(place, { subject: "Server", items, sites, none: "No server has reported this site.", cell({ server, host, site: { service } }) {
    const machine = machines.get(JSON.stringify([server, host]));
    return h("div", {}, machine ? h("a", { href: serverAddress(machine) }, name(server)) : name(server), name(service ?? "NGINX"), remark(host));
  } });
  return view(back, heading(name(siteTitle(site)), siteStatus(site)), adviceFor(site),
    panel("Details", facts([
      ["Problem", site.problem && name(site.problem)],
      ["Names", site.names.length > 0 && name(site.names.join(", "))],
      ["Key", object ? h("a", { href: `#/keys/${object.kid}` }, name(key)) : name(key)],
      ["Key type", site.key_type && name(site.key_type)],
      ["Group", site.group && name(site.group)],
      ["Renewed by", renewedBy(site)],
      ["Stored certificate", awaitsCertificate(site) ? "a placeholder, until the first certificate is issued"
        : site.is_chain_outdated ? "not in use: its servers have their own"
        : site.serial && h("span", {}, serial(site.serial), ", expiry: ", expiry(reportedTime(site.not_after)))],
      ["Earliest served expiry", site.served_not_after !== undefined && expiry(reportedTime(site.served_not_after))],
      ["Servers", tally(site.servers)],
    ])),
    h("h2", {}, "Servers"), list.element);
}
