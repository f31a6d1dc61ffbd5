// Records of the audit log: the form in which the API has them, how one is told, and all fields of one in a dialog.
import { ask } from "./api.js";
import { splitChanges } from "./audit/changes.js";
import { refusal } from "./audit/patterns.js";
import { exact, time } from "./dates.js";
import { dialog } from "./dialog.js";
import { h } from "./dom.js";
import { badge, facts, notify } from "./parts.js";
import { parts } from "./words.js";

/**
 * @typedef {object} LogRecord
 * @property {string} time
 * @property {string} message
 * @property {string} action_type
 * @property {string} actor_type
 * @property {string | null} [actor_id]
 * @property {string | null} [object_id]
 * @property {string} [actor_name]
 * @property {string} [object_type]
 * @property {string} [object_name]
 * @property {string[]} group_ids
 * @property {string | null} [client_ip]
 * @property {string} severity
 * @property {string} [outcome]
 * @property {{ secs: number, nanos: number } | null} [response_time]
 */
/** @typedef {{ _id: string, _source: LogRecord }} Hit */
/** @typedef {Record<string, string | number | null | undefined>} Query  of GET /sys/v1/logs */

/**
 * Records, newest first, and a sentence if older ones that are wanted have left for archives.
 * @param {Query} query
 * @returns {Promise<{ hits: Hit[], archived: string | null }>}
 */
export async function search(query) {
  const answer = await ask("GET", "/sys/v1/logs", { query });
  const [routine, management] = [time(answer.archived_before), time(answer.management_since)];
  const oldest = query.include_routine === "false" ? management : routine;
  const isCut = routine && management && oldest && Number(query.range_from ?? 0) * 1000 <= oldest.getTime();
  return { hits: answer.hits, archived: isCut
    ? `Management records reach back to ${exact(management)}. Routine records before ${exact(routine)} have been archived.` : null };
}

/** @param {LogRecord} record */
export const isBad = ({ outcome, severity }) => outcome === "refusal" || severity === "ERROR";

/**
 * A sentence of the log. Each name keeps the direction in which it is written.
 * @param {string} text
 */
const sentence = (text) => parts(text).flatMap((part, index) => index % 2 ? ["“", h("bdi", {}, part), "”"] : [part]);

/**
 * What happened. Of a refusal, what was missing stands on a line of its own, as does each change of an update.
 * @param {LogRecord} record
 * @param {Map<string, string>} [names]  by id: a failed login names nobody itself
 */
export function told({ message, actor_id: actor, action_type: type, outcome }, names) {
  const [, deed, reason] = message.match(refusal) ?? [];
  const name = names?.get(actor ?? "");
  // Most messages begin with whoever did it, but those about apps, groups and users do not.
  const who = type === "AUTH" && outcome === "refusal" && actor ? `: ${name ?? actor}`
    : name && !message.includes(JSON.stringify(name)) ? ` by ${name}` : "";
  const { summary, changes } = splitChanges(deed ?? message, names);
  return h("span", { class: "told" }, ...sentence(summary), who, ...changes,
    reason && h("strong", {}, ...sentence(reason[0].toUpperCase() + reason.slice(1))));
}

/** @param {LogRecord} record */
export const outcome = (record) =>
  isBad(record) ? badge(record.outcome === "refusal" ? "denied" : "error", "bad") : h("span", { class: "quiet" }, "ok");

/**
 * All fields of a record, and the way to others like it.
 * @param {Hit} hit
 * @param {Map<string, string>} names
 */
export function showRecord({ _id: id, _source: record }, names) {
  const { response_time: duration } = record;
  /** @param {string} href @param {string} text */
  const link = (href, text) => h("a", { href, click: () => element.close() }, text);
  const element = dialog(`Record ${id}`, [
    h("p", {}, told(record, names)),
    facts([
      ["Time", exact(new Date(record.time))], ["Outcome", outcome(record)], ["Client IP", record.client_ip],
      ["Duration", duration && `${(duration.secs * 1000 + duration.nanos / 1e6).toLocaleString("en", { maximumFractionDigits: 1 })} ms`],
      ["Actor", record.actor_id ? h("span", {}, `${record.actor_type} ${names.get(record.actor_id) ?? record.actor_name ?? ""} `, h("code", {}, record.actor_id)) : record.actor_type],
      ["Object", record.object_id && h("span", {}, record.object_name && h("bdi", {}, `${record.object_name} `), h("code", {}, record.object_id))],
      ["Message", h("code", {}, record.message)],
    ]),
    h("ul", { class: "plain-list" },
      record.actor_id && h("li", {}, link(`#/audit?actor=${record.actor_id}`, `All activity of this ${record.actor_type.toLowerCase()}`)),
      record.object_id && h("li", {}, link(`#/audit?object=${record.object_id}`, "All events for this object"))),
  ], { action: "Copy as JSON", cancel: "Close", async submit() {
    await navigator.clipboard.writeText(JSON.stringify(record, null, 2));
    notify("Copied.");
  } });
}
