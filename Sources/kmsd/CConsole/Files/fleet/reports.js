// SPDX-License-Identifier: Apache-2.0
// Who serves what, as kmsd has judged it (FleetTable.swift). Every text comes from a server's report, and is untrusted.
import { ask } from "../api.js";

/** @typedef {"current" | "stale" | "failing" | "silent"} Standing */
/** @typedef {Record<Standing, number>} Counts */

/**
 * @typedef {object} Trouble
 * @property {string} id  its value in the status filter
 * @property {string} title
 * @property {"failure" | "warning"} level
 * @property {string} remedy  commands are in backquotes
 * @property {[one: string, many: string]} [summary]  follows their number; absent if a server's trouble covers it
 */

/**
 * @typedef {object} Site
 * @property {string} key
 * @property {string} [group_id]
 * @property {string} [group]
 * @property {string[]} names
 * @property {string} [serial]
 * @property {number} [not_after]
 * @property {string} [key_type]
 * @property {boolean} [is_chain_outdated]
 * @property {number} [served_not_after]
 * @property {number} [effective_not_after]
 * @property {string} [renewal]
 * @property {Counts} servers
 * @property {string} [problem]
 * @property {string[]} [problem_kinds]
 * @property {Trouble[]} troubles
 */

/**
 * @typedef {object} Server
 * @property {string} name
 * @property {string} app_id
 * @property {"server" | "renewer"} role
 * @property {string} [group_id]
 * @property {string} [group]
 * @property {string} [host]
 * @property {string} [version]
 * @property {number} [last_report]
 * @property {boolean} is_silent
 * @property {boolean} [predates_restore]
 * @property {string[]} [unmanaged_keys]  the digests of the public keys that it uses outside its sites
 * @property {Counts} sites
 * @property {number} [not_after]
 * @property {string} [problem]
 * @property {{ endpoint: string, problem?: string }[]} [second_kms]
 * @property {Trouble[]} troubles
 */

/**
 * @typedef {object} Serving
 * @property {string} server
 * @property {string} host
 * @property {number} last_report
 * @property {Standing} standing
 * @property {{ key: string, name: string, serial?: string, not_after?: number, public_key?: string, state: string, cause?: string, service?: string }} site
 */

/** @typedef {{ sites: Site[], servers: Server[], site_troubles: Trouble[], server_troubles: Trouble[] }} Fleet */

/**
 * @param {string} [group]  its ID; by default all that the reader sees
 * @returns {Promise<Fleet>}
 */
export async function fleetTable(group) {
  const fleet = await ask("GET", "/sys/v1/fleet", { query: { group_id: group } });
  // The response has only the IDs of a row's troubles.
  for (const [rows, kinds] of [[fleet.sites, fleet.site_troubles], [fleet.servers, fleet.server_troubles]]) {
    for (const row of rows) row.troubles = kinds.filter((/** @type {Trouble} */ { id }) => row.troubles.includes(id));
  }
  return fleet;
}

/**
 * @param {{ key: string } | { app_id: string, host?: string }} query
 * @returns {Promise<Serving[]>}
 */
export const servings = (query) => ask("GET", "/sys/v1/fleet/servings", { query });

/** @param {number | undefined} seconds */
export const reportedTime = (seconds) => (seconds === undefined ? null : new Date(seconds * 1000));

/**
 * @param {Site} site
 * @param {string} kind  the name of a `FindingKind`
 */
export const hasProblem = (site, kind) => site.problem_kinds?.includes(kind) ?? false;

/** @param {Site} site */
export const awaitsCertificate = (site) => hasProblem(site, "placeholder");

/**
 * The earliest expiry that matters. A stale server's can be earlier than the site's own.
 * @param {Site} site
 */
export function siteExpiry({ effective_not_after: effective, served_not_after: served }) {
  return reportedTime(effective === undefined ? served : Math.min(effective, served ?? effective));
}

/** @param {Site} site */
export const siteTitle = (site) => site.names[0] ?? site.key;

/** @param {string} key */
export const siteAddress = (key) => `#/fleet/site?${new URLSearchParams({ key })}`;

/**
 * Clones share an app, so the host selects one of them.
 * @param {Server} server
 */
export const serverAddress = ({ app_id: app, host = "" }) => `#/fleet/server?${new URLSearchParams({ app, host })}`;
