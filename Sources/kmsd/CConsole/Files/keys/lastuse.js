// When keys and apps were last used, and by whom.
import { ask } from "../api.js";
import { time, when } from "../dates.js";
import { h } from "../dom.js";
import { name } from "../parts.js";
import { serversUsing } from "./site.js";

/** @typedef {import("../pages/keys.js").SecurityObject} SecurityObject */
/** @typedef {{ app?: string, name?: string, lastused_at: string }} Caller */

/** @type {import("../table.js").Filter} */
export const unusedFilter = { name: "unused", label: "Any last use", options: [["7", "Unused for 7 days"], ["30", "Unused for 30 days"],
  ["90", "Unused for 90 days"], ["365", "Unused for a year"], ["never", "Never used"]] };

/**
 * The API's `filter` for a choice of `unusedFilter`.
 * @param {string} choice
 */
export const unusedFor = (choice) =>
  ({ lastused_at: { $lte: Math.max(0, Math.floor(Date.now() / 1000 - Number(choice) * 86_400) || 0) } });

/**
 * The last use of any version, in a list. The age of an unused key tells a new one from a forgotten one.
 * @param {SecurityObject} object
 * @param {boolean} showsAge
 */
export function lastUseCell(object, showsAge) {
  const last = time((object.folded ?? object).lastused_at);
  return h("span", {}, when(last, "never"), !last && showsAge && h("span", { class: "quiet" }, ", created ", when(time(object.created_at))));
}

/**
 * The last five callers, the most recent first.
 * @param {SecurityObject} object
 * @returns {Promise<Caller[]>}
 */
export const callers = ({ kid }) => ask("GET", `/crypto/v1/keys/${kid}/callers`);

/** @param {Caller} caller */
export const usedBy = (caller) => h("span", {}, when(time(caller.lastused_at)), " by ",
  caller.app ? h("a", { href: `#/apps/${caller.app}` }, name(caller.name)) : name(caller.name ?? "a deleted or hidden app or user"));

/**
 * The part of a confirmation that shows who depends on a key.
 * @param {SecurityObject} object
 */
export const dependents = async (object) => h("div", { class: "fields" }, ...await Promise.all([serversUsing(object), lastUse(object)]));

/**
 * Use within the last week is highlighted.
 * @param {SecurityObject} object
 */
async function lastUse(object) {
  const [last, ...earlier] = await callers(object);
  if (!last) {
    const isPublic = object.obj_type === "CERTIFICATE" || object.public_only;
    const noun = object.links?.replaced || object.links?.replacement ? "version" : "key";
    return h("p", { class: "banner" }, isPublic ? "Clients may depend on this object: reading it is not recorded." : `This ${noun} was never used.`);
  }
  const isRecent = Date.now() - Number(time(last.lastused_at)) < 7 * 86_400_000;
  return h("div", { class: `banner ${isRecent ? "warn" : ""}` }, h("ul", { class: "plain-list" },
    h("li", {}, h("strong", {}, "Last used ", usedBy(last))), ...earlier.map((caller) => h("li", {}, "Also used ", usedBy(caller)))));
}
