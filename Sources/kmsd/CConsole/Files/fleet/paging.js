// SPDX-License-Identifier: Apache-2.0
// Search, order and pages for a list that kmsd returns whole.

const collator = new Intl.Collator("en", { numeric: true });

/**
 * An order by the first of the kinds that an item has. Items without any come last.
 * @template Kind, Item
 * @param {Kind[]} kinds
 * @param {(kind: Kind, item: Item) => boolean} has
 * @returns {(item: Item) => number | null}
 */
export const byRank = (kinds, has) => (item) => {
  const rank = kinds.findIndex((kind) => has(kind, item));
  return rank < 0 ? null : rank;
};

/**
 * @template Item
 * @param {Item[]} items
 * @param {import("../table.js").Wanted} wanted
 * @param {object} options
 * @param {(item: Item) => (string | undefined)[]} options.texts  what a search matches; the first one also orders equal items
 * @param {Record<string, (item: Item) => number | Date | null>} options.orders  by their name in `sort`
 */
export function pageOf(items, { text, sort, offset, limit }, { texts, orders }) {
  const needle = text.trim().toLowerCase();
  const [column, direction] = sort.split(":");
  const order = Object.hasOwn(orders, column) ? orders[column] : orders.status;
  const sign = direction === "desc" ? -1 : 1;
  const found = items.filter((item) => texts(item).some((one) => one?.toLowerCase().includes(needle)))
    .map((item) => ({ item, rank: Number(order(item) ?? Number.MAX_SAFE_INTEGER), title: texts(item)[0] ?? "" }))
    .sort((a, b) => sign * (a.rank - b.rank) || collator.compare(a.title, b.title));
  return { items: found.slice(offset, offset + limit).map(({ item }) => item), total: found.length };
}
