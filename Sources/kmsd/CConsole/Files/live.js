// The audit log as a list that new records join at the top:
//
//   const log = liveLog({ query: () => ({ severity: "WARNING" }), isFolded: () => true, nothing: h("p", {}, "No results.") });
//   await log.reload();   log.element, and log.turn(false) to stop it
//
// While somebody reads, nothing moves: with the pointer, the focus or a selection in the list, or further down the page, a
// button says how many are new.
import { fold, single } from "./audit/fold.js";
import { complaint } from "./dialog.js";
import { exact } from "./dates.js";
import { h, icon, put } from "./dom.js";
import { isBad, outcome, search, showRecord, told } from "./log.js";
import { isWatched } from "./session.js";

/** @typedef {import("./log.js").Hit} Hit */

/** Records that come with one request. */
const part = 100;
/** Milliseconds between two looks for new ones. */
const pause = 2000;
/** Above this, the oldest ones go when new ones come by themselves, so that a day of them needs no more memory. */
const most = 300;

const day = new Intl.DateTimeFormat("en", { weekday: "long", year: "numeric", month: "long", day: "numeric" }).format;

/**
 * @param {import("./audit/fold.js").Run} run
 * @param {boolean} isNew
 * @param {boolean} hasOlder  the log has older records than those loaded
 * @param {Map<string, string>} names
 */
function row({ newest: hit, oldest, count, reachesEnd }, isNew, hasOlder, names) {
  const repeats = count > 1 && h("span", { class: "badge repeats" },
    `${count.toLocaleString("en")}${reachesEnd && hasOlder ? "+" : ""} times since ${new Date(oldest._source.time).toLocaleTimeString("sv")}`);
  const record = hit._source;
  const date = new Date(record.time);
  return h("tr", { class: `${isBad(record) ? "bad" : ""} ${isNew ? "new" : ""}` },
    h("td", { class: "clock" }, h("time", { datetime: record.time, title: exact(date) }, date.toLocaleTimeString("sv"))),
    h("td", { class: "words" }, told(record, names), repeats),
    h("td", { class: "wide" }, record.client_ip ?? "–"),
    h("td", { class: "medium" }, outcome(record)),
    h("td", { class: "actions" }, h("button", { type: "button", class: "bare", "aria-label": `Record ${hit._id}`,
      click: () => showRecord(hit, names) }, icon("more"))));
}

/**
 * @param {object} options
 * @param {() => import("./log.js").Query} options.query  what is wanted now
 * @param {() => boolean} options.isFolded
 * @param {Node} options.nothing
 */
export function liveLog({ query, isFolded, nothing }) {
  /** @type {Hit[]} */
  let shown = [];
  /** @type {Hit[]} */
  let fresh = [];
  let turn = 0;
  let isLive = true;
  /** @type {Map<string, string>} */
  let names = new Map();
  let isLooking = false;

  const table = h("table", {});
  const frame = h("div", { class: "table log", tabindex: 0, role: "region", "aria-label": "Records" }, table);
  const pill = h("button", { type: "button", class: "primary pill", hidden: true, click: showFresh });
  const problem = h("p", { class: "problem", role: "alert" });
  const older = h("button", { type: "button", click: showOlder }, "Show older records");
  const end = h("p", { class: "quiet" });
  const element = h("div", { class: "listing" }, problem,
    h("div", {}, h("div", { class: "pill-place", role: "status" }, pill), frame), h("footer", {}, end, older));

  const newest = () => fresh[0]?._id ?? shown[0]?._id;
  const runs = () => (isFolded() ? fold(shown) : shown.map(single));

  /** @param {number} [added]  so many at the top are new */
  function show(added = 0) {
    const titles = [["Time", "clock"], ["Event", ""], ["Client IP", "wide"], ["Outcome", "medium"]];
    const heads = h("thead", {}, h("tr", {}, ...titles.map(([title, kind]) => h("th", { scope: "col", class: kind }, title)),
      h("th", { scope: "col", class: "actions" }, h("span", { class: "hidden" }, "Details"))));
    /** @type {Node[]} */
    const bodies = [];
    let last = "";
    /** @type {Node[]} */
    let group = [];
    const close = () => { if (group.length) bodies.push(h("tbody", {}, ...group)); };
    const recent = new Set(shown.slice(0, added));
    for (const run of runs()) {
      const title = day(new Date(run.newest._source.time));
      if (title !== last) {
        close();
        group = [h("tr", { class: "day" }, h("th", { colspan: 5, scope: "rowgroup" }, title === day(new Date()) ? "Today" : title))];
        last = title;
      }
      group.push(row(run, recent.has(run.newest), !older.hidden, names));
    }
    close();
    put(table, heads, ...bodies);
    put(frame, shown.length ? table : h("div", { class: "nothing" }, nothing));
    tell();
  }

  /** @param {boolean} isReached @param {string | null} archived */
  function showEnd(isReached, archived) {
    older.hidden = isReached;
    end.hidden = !isReached || (shown.length === 0 && !archived);
    put(end, archived ?? "No older records.");
  }

  function tell() {
    pill.hidden = fresh.length === 0;
    put(pill, fresh.length < part ? `${fresh.length} new` : `More than ${part - 1} new`);
  }

  async function reload() {
    const mine = ++turn;
    frame.setAttribute("aria-busy", "true");
    try {
      const { hits: answer, archived } = await search({ ...query(), size: part });
      if (mine !== turn) return;
      [shown, fresh] = [answer, []];
      put(problem);
      showEnd(answer.length < part, archived);
      show();
    } catch (error) {
      if (mine === turn) put(problem, ...complaint(error));
    } finally {
      if (mine === turn) frame.removeAttribute("aria-busy");
      if (!isLooking) setTimeout(look, pause);
      isLooking = true;
    }
  }

  async function showFresh() {
    if (fresh.length >= part) await reload();
    else takeFresh();
    scrollTo({ top: 0 });
    frame.focus({ preventScroll: true });
  }

  function takeFresh() {
    const added = fresh.length;
    shown = [...fresh, ...shown];
    if (shown.length > most) {
      shown.length = most;
      showEnd(false, null);
    }
    fresh = [];
    show(added);
  }

  async function showOlder() {
    const mine = turn;
    // If most records are folded, a hundred more would hardly add a row.
    const size = runs().length < shown.length / 2 ? 10 * part : part;
    try {
      const { hits: answer, archived } = await search({ ...query(), size, previous_id: shown.at(-1)?._id });
      if (mine !== turn) return;
      shown.push(...answer);
      showEnd(answer.length < size, archived);
      show();
    } catch (error) {
      put(problem, ...complaint(error));
    }
  }

  function isRead() {
    const selection = getSelection();
    return scrollY > 4 || frame.matches(":hover") || (frame !== document.activeElement && frame.contains(document.activeElement))
      || document.querySelector("dialog[open]") !== null
      || (selection !== null && !selection.isCollapsed && frame.contains(selection.anchorNode));
  }

  async function look() {
    if (!element.isConnected) return;
    const mine = turn;
    // Each request keeps the session alive, so nobody's absence must not.
    if (isLive && isWatched()) {
      try {
        const answer = fresh.length < part ? (await search({ ...query(), size: part, newer_than_id: newest() })).hits : [];
        if (mine === turn && isLive) {
          put(problem);
          fresh = [...answer, ...fresh].slice(0, part);
          if (fresh.length && !isRead()) await (fresh.length < part ? takeFresh() : reload());
          else tell();
        }
      } catch (error) {
        if (mine === turn) put(problem, ...complaint(error));
      }
    }
    setTimeout(look, pause);
  }

  return {
    element, reload,
    /** @param {Map<string, string>} known  of users and apps, by id */
    name(known) {
      names = known;
      show();
    },
    /** @param {boolean} on */
    turn(on) { isLive = on; },
  };
}
