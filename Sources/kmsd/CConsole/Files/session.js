// The session of whoever is signed in. The token has two halves: this one is in the browser's storage and goes along as a
// header, the other one is in a cookie that no script can read. Either alone is worth nothing. Pages need two things only:
//
//   user()?.email                   who is signed in
//   mayChange() && h("button", …)   leaves out what the server would refuse anyway
//
// `watch` looks after the end: it keeps the session while somebody types, and warns a minute before.

/**
 * @typedef {object} Session
 * @property {string} token
 * @property {string} id         of the user
 * @property {string} email
 * @property {number} idle       seconds without a request after which the server ends it
 * @property {number} end        when it ends in any case, in milliseconds since 1970
 * @property {string} [account]  id of the account that is selected
 * @property {string} [accountName]
 * @property {string} [role]     in that account
 * @property {string} [apiEndpoint]  the address for apps, if the console has an address of its own
 */

const place = "kmsd session";
const lastUse = "kmsd last use";

/** @returns {Session | null} */
export function user() {
  try {
    return JSON.parse(localStorage.getItem(place) ?? "null");
  } catch {
    return null;
  }
}

/** @param {Session} session */
export function keep(session) {
  localStorage.setItem(place, JSON.stringify(session));
  used();
}

export function forget() { localStorage.removeItem(place); }

/**
 * The server has seen the session, in this tab or in another one.
 * @param {number} [sent]  when the request left; the answer may have taken its time
 */
export function used(sent = Date.now()) { localStorage.setItem(lastUse, String(sent)); }

/** The reader did something in this tab. */
let touched = Date.now();
for (const event of ["keydown", "pointerdown", "wheel"]) {
  addEventListener(event, () => { touched = Date.now(); }, { capture: true, passive: true });
}

/** Whether anybody is there to read what a page would fetch by itself, such as a live log. */
export const isWatched = () => !document.hidden && Date.now() - touched < 300_000;

/**
 * @param {object} actions
 * @param {() => void} actions.refresh  asks the server for more time
 * @param {(seconds: number, isFinal: boolean) => void} actions.warn  0 seconds: nothing to warn of
 * @param {() => void} actions.ended    the time is over
 */
export function watch({ refresh, warn, ended }) {
  setInterval(() => {
    const session = user();
    if (!session) return;
    const now = Date.now();
    const last = Number(localStorage.getItem(lastUse) ?? 0);
    const idleEnd = last + session.idle * 1000;
    const left = Math.ceil((Math.min(idleEnd, session.end) - now) / 1000);
    if (left <= 0) return ended();
    // Whoever fills in a long form sends nothing for a while and is there all the same.
    if (touched > last && now - last > session.idle * 250) refresh();
    else warn(left <= Math.min(60, session.idle / 2) ? left : 0, session.end < idleEnd);
  }, 1000);
}

/** Auditors read and change nothing. The server decides; this only leaves out what it would refuse. */
export const mayChange = () => user()?.role !== "ACCOUNTAUDITOR";
