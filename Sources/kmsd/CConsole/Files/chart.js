// Use over time. `use` is a panel's content with a choice of the time and a bar for each part of it:
//
//   panel("Usage", use(`${kid}/key`, "Usage of this key"))     what stands between /sys/v1/stats/ and the query
import { ask } from "./api.js";
import { exact } from "./dates.js";
import { h, put, s } from "./dom.js";
import { onReturn, segments } from "./parts.js";

const number = new Intl.NumberFormat("en");

/** @type {Record<string, { title: string, seconds: number, points: number }>} */
const ranges = {
  day: { title: "24 hours", seconds: 86_400, points: 24 },
  week: { title: "7 days", seconds: 7 * 86_400, points: 42 },
  month: { title: "30 days", seconds: 30 * 86_400, points: 30 },
};

/** @typedef {{ start: Date, count: number }} Point */

/**
 * One bar for each point. What is under the pointer is told below.
 * @param {Point[]} points
 * @param {string} label
 */
export function bars(points, label) {
  const most = Math.max(1, ...points.map(({ count }) => count));
  const total = points.reduce((sum, { count }) => sum + count, 0);
  const width = 100 / Math.max(1, points.length);
  const sum = `${number.format(total)} ${total === 1 ? "operation" : "operations"}`;
  const told = h("span", {}, sum);
  /** @param {Date} date */
  const short = (date) => date.toLocaleString(undefined, { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
  return h("figure", { class: "chart" }, total > 0 && h("span", { class: "most", "aria-hidden": "true" }, number.format(most)),
    s("svg", { role: "img", "aria-label": `${label}: ${sum}${total ? `, at most ${number.format(most)} in one bar` : ""}` },
      ...points.map(({ start, count }, index) => {
        const height = count ? Math.max(3, (count / most) * 100) : 0;
        return s("g", {
          pointerenter: () => put(told, `${short(start)}: ${number.format(count)}`), pointerleave: () => put(told, sum),
        },
          s("rect", { class: "slot", x: `${index * width}%`, y: 0, width: `${width}%`, height: "100%" },
            s("title", {}, `${exact(start)}: ${number.format(count)}`)),
          s("rect", { x: `${(index + 0.12) * width}%`, y: `${100 - height}%`, width: `${width * 0.76}%`, height: `${height}%`, rx: 2 }));
      })),
    h("figcaption", {}, h("span", {}, points.length ? short(points[0].start) : ""), told, h("span", {}, "now")));
}

/**
 * @param {string} subject  what stands between /sys/v1/stats/ and the query
 * @param {string} label
 */
export function use(subject, label) {
  const place = h("div", { class: "chart-place", "aria-busy": "true" });
  let range = "day";
  async function load() {
    const wanted = range;
    const { seconds, points } = ranges[wanted];
    try {
      const now = Math.floor(Date.now() / 1000);
      const answer = await ask("GET", `/sys/v1/stats/${subject}`, {
        query: { num_points: points, range_from: now - seconds, range_to: now } });
      if (wanted !== range) return;
      put(place, bars(answer.time.buckets.map((/** @type {{ key: number, doc_count: number }} */ bucket) =>
        ({ start: new Date(bucket.key), count: bucket.doc_count })), label));
    } catch (error) {
      if (wanted === range) put(place, h("p", { class: "problem" }, /** @type {Error} */ (error).message));
    }
    place.removeAttribute("aria-busy");
  }
  load();
  onReturn(place, load);
  return h("div", { class: "use" }, segments("Time range", `range-${subject}`,
    Object.entries(ranges).map(([value, { title }]) => [value, title]), range, (value) => { range = value; load(); }), place);
}
