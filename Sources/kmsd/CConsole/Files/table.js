// A list that the server searches, counts and cuts into pages. Search, filters, order and page stand in the address, so a
// link brings the same rows. While the reader types or turns pages only the rows change: no letter is lost, nothing jumps.
//
//   const list = await listing(place, {
//     label: "Apps", search: "Search by name",
//     filters: [{ name: "state", label: "All states", options: [["on", "Enabled"], ["off", "Disabled"]] }],
//     columns: [{ title: "Name", sort: "name", cell: (app) => h("a", { href: … }, name(app.name)) }, …],
//     load: ({ limit, offset, text, sort, filters }) => page("/sys/v1/apps", { limit, offset, sort, … }),
//     empty: () => emptyPage("apps", "No apps yet", "…"),
//   });
//   return view(heading("Apps", …), list.element);      and after a change: list.reload()
import { complaint } from "./dialog.js";
import { h, icon, put } from "./dom.js";
import { onReturn, select } from "./parts.js";

/** @typedef {import("./dom.js").Child} Child */
/** @typedef {{ limit: number, offset: number, text: string, sort: string, filters: Record<string, string> }} Wanted */
/** @typedef {{ name: string, label: string, options: [value: string, text: string][] }} Filter */

/**
 * @template Item
 * @typedef {object} Column
 * @property {string} title
 * @property {(item: Item) => Child} cell
 * @property {string} [sort]              its name in `sort` of the API; the title becomes a button
 * @property {"medium" | "wide"} [from]   how wide the list must be to show it; without, it always is
 * @property {string} [kind]              class of its cells: number, words (may break anywhere), actions
 */

/**
 * @template Item
 * @typedef {object} Options
 * @property {string} label
 * @property {Column<Item>[]} columns     the first one names the row
 * @property {(wanted: Wanted) => Promise<{ items: Item[], total: number, note?: string }>} load  `note` follows the count
 * @property {string} [search]            what can be searched; without, there is no search field
 * @property {Filter[]} [filters]
 * @property {() => Child} empty          for the page when there is nothing at all
 * @property {number} [size]              rows of a page
 */

const number = new Intl.NumberFormat("en");

/**
 * The words of a column's head. Whoever sees the buttons below needs none.
 * @param {{ title: string, kind?: string }} column
 */
const titled = ({ title, kind }) => (kind === "actions" ? h("span", { class: "hidden" }, title) : title);

/**
 * @template Item
 * @param {import("./main.js").Place} place
 * @param {Options<Item>} options
 */
export async function listing(place, { label, columns, load, search, filters = [], empty, size = 50 }) {
  const body = h("tbody");
  const count = h("span", { role: "status" });
  const frame = h("div", { class: "listing" });
  let turn = 0;
  let total = 0;

  const text = () => place.query.get("q") ?? "";
  const sort = () => place.query.get("sort") ?? `${columns.find((column) => column.sort)?.sort}:asc`;
  const page = () => Math.max(1, Math.floor(Number(place.query.get("page"))) || 1);
  const chosen = () => Object.fromEntries(filters.map(({ name }) => [name, place.query.get(name) ?? ""]));
  const isFiltered = () => text() !== "" || Object.values(chosen()).some((value) => value !== "");

  // MARK: What stays while the rows change

  /** @type {number | undefined} */
  let typing;
  const input = search ? h("input", {
    type: "search", placeholder: search, "aria-label": search, value: text(), autocomplete: "off", spellcheck: "false",
    "aria-keyshortcuts": "/", input() {
      clearTimeout(typing);
      typing = window.setTimeout(() => change({ q: input?.value ?? null, page: null }), 150);
    },
  }) : null;
  const choices = filters.map(({ name, label, options }) => {
    const choice = select({ "aria-label": label, change: () => change({ [name]: choice.value, page: null }) },
      [["", label], ...options], place.query.get(name));
    return choice;
  });
  const clear = h("button", { type: "button", click() {
    if (input) input.value = "";
    for (const choice of choices) choice.value = "";
    change({ q: null, page: null, ...Object.fromEntries(filters.map(({ name }) => [name, null])) });
    input?.focus();
  } }, "Show all");
  const heads = columns.map((column) => h("th", { scope: "col", class: `${column.kind ?? ""} ${column.from ?? ""}` },
    column.sort ? h("button", { type: "button", class: "sort", click() {
      const isTurned = sort() === `${column.sort}:asc`;
      change({ sort: `${column.sort}:${isTurned ? "desc" : "asc"}`, page: null });
    } }, column.title) : titled(column)));
  /** @param {string} title @param {number} step */
  const turner = (title, step) => h("button", { type: "button", click(/** @type {Event} */ event) {
    if (/** @type {Element} */ (event.currentTarget).getAttribute("aria-disabled") === "true") return;
    change({ page: page() + step > 1 ? String(page() + step) : null });
  } }, title);
  const [previous, next] = [turner("Previous", -1), turner("Next", 1)];
  const nothing = h("div", { class: "nothing", hidden: true }, h("p", {}, "No results."), clear);
  const table = h("div", { class: "table", tabindex: 0, role: "region", "aria-label": label },
    h("table", {}, h("thead", {}, h("tr", {}, ...heads)), body), nothing);
  const toolbar = input || filters.length
    ? h("div", { class: "toolbar", role: "search" }, input && h("span", { class: "search" }, icon("search"), input),
      ...choices) : null;
  const footer = h("footer", {}, count, previous, next);

  // MARK: Rows

  /** @param {Record<string, string | null>} changes */
  function change(changes) {
    place.note(changes);
    return reload();
  }

  /** @param {Item} item */
  const row = (item) => h("tr", {}, ...columns.map((column, index) =>
    h(index ? "td" : "th", { scope: index ? null : "row", class: `${column.kind ?? ""} ${column.from ?? ""}` }, column.cell(item))));

  /** @param {Item[]} items @param {string} [note] */
  function show(items, note = "") {
    const from = (page() - 1) * size;
    const focused = document.activeElement;
    const href = focused && body.contains(focused) ? focused.getAttribute("href") : null;
    put(body, ...items.map(row));
    if (href) /** @type {HTMLElement | null} */ (body.querySelector(`a[href="${CSS.escape(href)}"]`))?.focus();
    for (const [index, head] of heads.entries()) {
      const [name, direction] = sort().split(":");
      if (columns[index].sort) {
        head.setAttribute("aria-sort", name !== columns[index].sort ? "none" : direction === "desc" ? "descending" : "ascending");
      }
    }
    put(count, items.length ? `${number.format(from + 1)}–${number.format(from + items.length)} of ${number.format(total)}${note}`
      : total ? `No results on this page (${number.format(total)} in total)` : "");
    previous.hidden = next.hidden = total <= size && page() === 1;
    // They keep the focus at the first and the last page.
    previous.setAttribute("aria-disabled", String(page() === 1));
    next.setAttribute("aria-disabled", String(from + items.length >= total));
    nothing.hidden = total > 0;
    footer.hidden = total === 0;
    const isEmpty = total === 0 && !isFiltered();
    const shown = isEmpty ? [empty()] : [toolbar, table, footer];
    if (isEmpty || !table.isConnected) put(frame, ...shown);
  }

  async function reload() {
    const mine = ++turn;
    body.setAttribute("aria-busy", "true");
    try {
      const answer = await load(
        { limit: size, offset: (page() - 1) * size, text: text(), sort: sort(), filters: chosen() });
      // A slow answer to what was typed before must not replace a newer one.
      if (mine !== turn) return;
      total = answer.total;
      show(answer.items, answer.note);
    } catch (error) {
      if (mine !== turn) return;
      put(frame, toolbar, h("p", { class: "problem", role: "alert" }, ...complaint(error)));
      if (input && document.activeElement === document.body) input.focus();
    } finally {
      if (mine === turn) body.removeAttribute("aria-busy");
    }
  }

  await reload();
  onReturn(frame, reload);
  return { element: frame, reload };
}

/**
 * A short table without pages, for a panel.
 * @template Item
 * @param {string} label
 * @param {Column<Item>[]} columns
 * @param {Item[]} items
 * @param {string} none  what stands there when there is nothing
 */
export const rows = (label, columns, items, none) => items.length === 0 ? h("p", { class: "quiet" }, none)
  : h("div", { class: "table plain", tabindex: 0, role: "region", "aria-label": label }, h("table", {},
    h("thead", {}, h("tr", {}, ...columns.map((column) =>
      h("th", { scope: "col", class: `${column.kind ?? ""} ${column.from ?? ""}` }, titled(column))))),
    h("tbody", {}, ...items.map((item) => h("tr", {}, ...columns.map((column) =>
      h("td", { class: `${column.kind ?? ""} ${column.from ?? ""}` }, column.cell(item))))))));
