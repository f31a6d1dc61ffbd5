// The key operations of a time range, counted by key and app.
import { ask } from "../api.js";
import { h } from "../dom.js";
import { objectsWithIds, versionName } from "../keys/versions.js";
import { search } from "../log.js";
import { name } from "../parts.js";
import { namesOf } from "../people.js";
import { rows } from "../table.js";

/** @typedef {{ object_id?: string, actor_id?: string, count: number, failed: number }} Total */

const number = new Intl.NumberFormat("en").format;

/**
 * @param {import("../log.js").Query} query
 * @param {URLSearchParams} address  the page's filters, which each link narrows
 */
export async function totals(query, address) {
  /** @type {{ items: Total[], pairs: number, count: number }} */
  const { items, pairs, count } = await ask("GET", "/sys/v1/logs/totals", { query: { ...query, action_type: "CRYPTOOPERATION", size: 50 } });
  const [names, objects, { archived }] = await Promise.all([namesOf(items.map(({ actor_id: id }) => ({ app: id, user: id }))),
    objectsWithIds(items.flatMap(({ object_id: id }) => id ?? [])), search({ ...query, size: 0 })]);
  for (const object of objects) names.set(object.kid, versionName(object));
  /** @param {string} filter @param {string} [id] */
  const link = (filter, id) => (id ? h("a", { href: `#/audit?${new URLSearchParams({ ...Object.fromEntries(address), [filter]: id })}` },
    name(names.get(id) ?? `deleted or hidden (${id.slice(0, 8)})`)) : "–");
  return h("div", { class: "totals" }, rows("Totals", [
    { title: "Key", cell: (item) => link("object", item.object_id) },
    { title: "App or user", cell: (item) => link("actor", item.actor_id) },
    { title: "Succeeded", kind: "number", cell: (item) => number(item.count - item.failed) },
    { title: "Denied", kind: "number", cell: (item) => number(item.failed) },
  ], items, "No key operations match."),
  h("p", { class: "quiet" }, count > 0 && `Total: ${number(count)}, as of ${new Date().toLocaleTimeString("sv")}. Creating a key is an operation, too. `,
    pairs > items.length && `Only the top ${items.length} of ${number(pairs)} rows are shown. `, archived && `${archived} Those are not counted.`));
}
