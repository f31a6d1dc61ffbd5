// SPDX-License-Identifier: Apache-2.0
// Displays the trouble that kmsd has found with sites and servers (KMSFleet/Troubles).
import { h, put } from "../dom.js";
import { badge, banner, name, onReturn } from "../parts.js";
import { fleetTable, serverAddress, servings } from "./reports.js";

/** @typedef {import("./reports.js").Fleet} Fleet */
/** @typedef {import("./reports.js").Server} Server */
/** @typedef {import("./reports.js").Site} Site */
/** @typedef {import("./reports.js").Trouble} Trouble */

const number = new Intl.NumberFormat("en");
const maxNamedServers = 3;

/** @param {{ level: string }} finding */
export const severityOf = ({ level }) => (level === "failure" ? "bad" : "warn");

/**
 * A sentence whose commands are set as code.
 * @param {string} sentence  one of ours, never a report's
 */
export const withCode = (sentence) => sentence.split("`").map((part, index) => (index % 2 ? h("code", {}, part) : part));

/**
 * @param {Trouble} trouble
 * @param {string} text
 * @param {import("../dom.js").Child} [action]
 * @param {HTMLElement[]} [details]
 */
const advice = (trouble, text, action, details = []) =>
  banner(h("span", {}, h("strong", {}, text), " ", ...withCode(trouble.remedy), ...details), action, severityOf(trouble));

/**
 * A link to the server, and the cause of its own problem or of its first failing site.
 * @param {Server} server
 */
async function serverLine(server) {
  let cause = server.problem;
  if (!cause && server.sites.failing > 0) {
    const failing = (await servings({ app_id: server.app_id, host: server.host })).find(({ standing }) => standing === "failing");
    cause = failing && `${failing.site.name}: ${failing.site.cause ?? failing.site.state}`;
  }
  return h("small", { class: "culprit" }, h("a", { href: serverAddress(server) }, name(server.name)), cause && ": ", cause && name(cause));
}

/**
 * What to do about each trouble of one site or server.
 * @param {Site | Server} item
 */
export const adviceFor = ({ troubles }) => h("div", { class: "troubles optional" }, ...troubles.map((trouble) => advice(trouble, `${trouble.title}.`)));

/**
 * The badge of the worst trouble; undefined if there is none.
 * @param {Site | Server} item
 */
export function worstBadge({ troubles }) {
  const worst = troubles.at(0);
  return worst && badge(worst.title, severityOf(worst));
}

/**
 * The kinds of trouble that occur, with their counts and the addresses of their lists.
 * @param {Fleet} fleet
 */
export function findings(fleet) {
  /** @param {Trouble[]} kinds @param {(Site | Server)[]} items @param {string} list */
  const counted = (kinds, items, list) => kinds.map((trouble) => (
    { trouble, count: items.filter(({ troubles }) => troubles.includes(trouble)).length, href: `${list}status=${trouble.id}` }));
  const all = [...counted(fleet.server_troubles, fleet.servers, "#/fleet?show=servers&"), ...counted(fleet.site_troubles, fleet.sites, "#/fleet?")]
    .filter(({ trouble, count }) => trouble.summary && count > 0);
  return ["failure", "warning"].flatMap((level) => all.filter(({ trouble }) => trouble.level === level));
}

/** The table and a summary of its trouble. Both are loaded again when the reader returns to this tab. */
export function watchFleet() {
  const summary = h("div", { class: "troubles optional" });
  async function load() {
    try {
      const fleet = await fleetTable();
      put(summary, ...await Promise.all(findings(fleet).map(async ({ trouble, count, href }) => {
        const text = `${number.format(count)} ${trouble.summary?.[count === 1 ? 0 : 1]}`;
        const servers = fleet.servers.filter(({ troubles }) => troubles.includes(trouble)).slice(0, maxNamedServers);
        const lines = await Promise.all(servers.map(serverLine));
        return advice(trouble, text, h("a", { class: "button small", href, "aria-label": `Show: ${text}` }, "Show"), lines);
      })));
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
