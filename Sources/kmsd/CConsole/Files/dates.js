// Times, in the reader's time zone. The API writes them as 20260102T030405Z:
//
//   when(time(key.created_at))              "3 days ago", with the exact time on hover
//   when(time(key.lastused_at), "never")    the words for a time that there is not
//   stamp(new Date(input.value))            back to the API's form
import { h } from "./dom.js";
import { soonDays } from "./constants.js";

/**
 * A time of the API; null for one that there is not, which the API may write as the year 1970.
 * @param {string | null | undefined} text
 */
export function time(text) {
  const parts = text?.match(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/);
  const date = parts ? new Date(`${parts[1]}-${parts[2]}-${parts[3]}T${parts[4]}:${parts[5]}:${parts[6]}Z`)
    : new Date(text ?? NaN);
  return date.getTime() > 0 ? date : null;
}

/** @param {Date} date */
export const stamp = (date) => date.toISOString().replace(/[-:]|\.\d+/g, "");

/** The exact time of a date, with its zone. A formatter costs far more than a use of it, so there is one for all. */
export const exact = new Intl.DateTimeFormat(undefined, {
  year: "numeric", month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23",
  timeZoneName: "short",
}).format;

/** With the seconds from which on each is used: "in 41 days" says more than "next month". */
const units = /** @type {[Intl.RelativeTimeFormatUnit, number, number][]} */ ([
  ["year", 31_557_600, 63_115_200], ["month", 2_629_800, 7_776_000], ["day", 86_400, 82_800], ["hour", 3600, 3420], ["minute", 60, 57],
]);
const relative = new Intl.RelativeTimeFormat("en", { numeric: "auto" });

/**
 * "in 3 days", "2 minutes ago", "just now".
 * @param {Date} date
 */
export function distance(date) {
  const seconds = (date.getTime() - Date.now()) / 1000;
  const unit = units.find(([, , from]) => Math.abs(seconds) >= from);
  return unit ? relative.format(Math.round(seconds / unit[1]), unit[0]) : seconds > 0 ? "in a moment" : "just now";
}

/**
 * How long ago, or how soon. The words follow the clock as long as they are on the page.
 * @param {Date | null} date
 * @param {string} [none]
 */
export const when = (date, none = "–") =>
  date ? h("time", { class: "when", datetime: date.toISOString(), title: exact(date) }, distance(date))
    : h("span", { class: "quiet" }, none);

setInterval(() => {
  for (const element of /** @type {NodeListOf<HTMLTimeElement>} */ (document.querySelectorAll("time.when"))) {
    const text = distance(new Date(element.dateTime));
    if (element.textContent !== text) element.textContent = text;
  }
}, 15_000);

/**
 * Whether an expiry is near or past.
 * @param {Date | null} end
 */
export const isDue = (end) => end !== null && end < new Date(Date.now() + soonDays * 86_400_000);

/** @param {Date | null} end */
const isSoon = (end) => isDue(end) && Number(end) > Date.now();

/** `filter` of all that ends so soon, also of certificates that say it themselves. */
export function endingSoon() {
  const now = Math.floor(Date.now() / 1000);
  return { ends: { $gt: now, $lt: now + soonDays * 86_400 } };
}

/**
 * The time of an end, which stands out when it is near.
 * @param {Date | null} end
 */
export const ending = (end) => h("span", { class: isSoon(end) ? "soon" : "" }, when(end));
