// Audit log: who did what with which key, live, with filters, and as a file. `records` shows some in the panel of another
// page.
import { allGroups, withIds } from "../api.js";
import { totals } from "../audit/totals.js";
import { time, when } from "../dates.js";
import { h, put } from "../dom.js";
import { exportMenu } from "../export.js";
import { family, objectsWithIds, versionDate, versionName } from "../keys/versions.js";
import { liveLog } from "../live.js";
import { outcome, search, told } from "../log.js";
import { field, heading, later, name, notify, panel, select, view } from "../parts.js";
import { everybody, namesOf } from "../people.js";
import { rows } from "../table.js";

/**
 * @param {import("../log.js").Hit[]} some
 * @param {string} none
 * @param {Map<string, string>} [names]  of users and apps, by id
 */
export const records = (some, none, names) => rows("Records", [
  { title: "Time", from: "medium", cell: (record) => when(time(record.time)) },
  { title: "Event", kind: "words", cell: (record) =>
    h("div", {}, told(record, names), h("small", { class: "narrow" }, when(time(record.time)))) },
  { title: "Client IP", from: "wide", cell: (record) => record.client_ip ?? "–" },
  { title: "Outcome", from: "medium", cell: outcome },
], some.map((hit) => hit._source), none);

/**
 * The ten latest records of something.
 * @param {import("../log.js").Query} query
 * @param {string} none
 */
export async function latest(query, none) {
  const { hits, archived } = await search({ ...query, size: 10 });
  const approvers = hits.flatMap(({ _source: { message } }) => [...message.matchAll(/\{(user|app) '([\da-f-]{36})'/g)]);
  return h("div", {}, records(hits, archived ?? none, await namesOf(approvers.map(([, kind, id]) => ({ [kind]: id })))),
    hits.length > 0 && archived && h("p", { class: "quiet" }, archived));
}

/**
 * Names the versions of a key whose events a view of one version lacks; false if there are none.
 * @param {string} id
 */
export async function omittedVersions(id) {
  const others = (await family({ kid: id })).versions.filter(({ kid }) => kid !== id);
  const isVersion = (await objectsWithIds([id])).some((object) => object.obj_type !== "CERTIFICATE");
  const links = others.flatMap((one) => [" ", h("a", { href: `#/audit?object=${one.kid}` }, versionDate(one))]);
  return isVersion && others.length > 0 && h("p", { class: "quiet omitted" }, "This omits the key's other versions:", ...links);
}

/** What stands in the address, and what it means to the API. */
const deeds = { use: "CRYPTOOPERATION", change: "ADMINISTRATIVE", login: "AUTH", plugin: "RUNPLUGIN" };
const outcomes = { refused: "WARNING", error: "ERROR", ok: "INFO" };
const seconds = { hour: 3600, day: 86_400, week: 7 * 86_400, month: 30 * 86_400 };

/**
 * One end of a custom range. The address has it in Unix time, so a link works in any time zone.
 * @param {URLSearchParams} address
 * @param {string} name
 */
const bound = (address, name) => (address.get("time") === "custom" && /^\d{1,12}$/.test(address.get(name) ?? "") ? Number(address.get(name)) : null);

/**
 * The inputs of a custom range, in local time. The last minute is included.
 * @param {URLSearchParams} address
 * @param {(changes: Record<string, string | null>) => unknown} change
 */
const rangeFields = (address, change) => [["from", "From"], ["to", "To"]].map(([name, label]) => {
  const initial = bound(address, name);
  const value = initial === null ? null : new Date(initial * 1000).toLocaleString("sv").slice(0, 16).replace(" ", "T");
  const input = h("input", { type: "datetime-local", value, max: "9999-12-31T23:59", change() {
    const start = Math.max(0, new Date(input.value).getTime() / 1000);
    change({ [name]: input.value && String(name === "to" ? start + 59 : start) });
  } });
  return field(label, input);
});

/** @param {URLSearchParams} address @returns {import("../log.js").Query} */
function query(address) {
  /** @template T @param {Record<string, T>} words @param {string} name */
  const meaning = (words, name) => words[address.get(name) ?? ""] ?? null;
  const length = meaning(seconds, "time");
  return {
    actor_id: address.get("actor"), object_id: address.get("object"), action_type: meaning(deeds, "what"),
    severity: meaning(outcomes, "outcome"), range_from: length ? Math.floor(Date.now() / 1000) - length : bound(address, "from"),
    range_to: bound(address, "to"), include_routine: address.has("routine") ? "false" : null,
  };
}

/** More than this is for `kmsctl audit`, which writes to a disk and not to a browser's memory. */
const mostInFile = 100_000;

/** @param {URLSearchParams} address */
async function all(address) {
  const wanted = query(address);
  /** @type {Record<string, unknown>[]} */
  const found = [];
  /** @type {string | undefined} */
  let last;
  for (let isOver = false; !isOver;) {
    const { hits: some, archived } = await search({ ...wanted, size: 1000, previous_id: last });
    for (const { _id: id, _source: record } of some) found.push({ id, ...record });
    last = some.at(-1)?._id;
    isOver = some.length < 1000;
    if (isOver && archived) notify(`The export omits older records. ${archived}`, "bad");
    if (found.length >= mostInFile && !isOver) {
      notify(`The export contains only the newest ${mostInFile.toLocaleString("en")} records. Choose a shorter time range, or use kmsctl audit.`, "bad");
      isOver = true;
    }
    if (found.length === 5000) notify("The download will start when all records are loaded.");
  }
  const { names } = await everybody();
  return found.map((record) => ({ ...record, actor: names.get(String(record.actor_id)) ?? "" }));
}

/**
 * The name of whatever has this id: an object, a group, a user or an app.
 * @param {string} id
 */
async function subject(id) {
  const [objects, groups, people] = await Promise.all([objectsWithIds([id]),
    withIds("/sys/v1/groups", "group_id", [id]), namesOf([{ user: id }, { app: id }])]);
  return objects.map(versionName)[0] ?? groups[0]?.name ?? people.get(id)
    ?? (await search({ object_id: id, size: 1 })).hits[0]?._source.object_name ?? id;
}

/** @param {import("../main.js").Place} place */
export async function audit(place) {
  /** @param {string} name @param {string} label @param {[string, string][]} options */
  const filter = (name, label, options) => {
    const element = select({ "aria-label": label, change: () => change({ [name]: element.value || null }) },
      [["", label], ...options], place.query.get(name));
    return element;
  };
  const actor = place.query.get("actor");
  const who = filter("actor", "All actors", actor ? [[actor, "…"]] : []);
  const filters = [who,
    filter("what", "All events", [["use", "Key operations"], ["change", "Administration"], ["login", "Sign-ins"], ["plugin", "Plugins"]]),
    filter("outcome", "All outcomes", [["refused", "Denied, and warnings"], ["error", "Errors"], ["ok", "Succeeded"]]),
    filter("time", "Any time", [["hour", "Last hour"], ["day", "Last 24 hours"], ["week", "Last 7 days"], ["month", "Last 30 days"],
      ["custom", "Custom range"]])];
  const range = h("div", { class: "toolbar" });
  const summary = h("div");
  const omitted = h("div");
  const folding = h("input", { type: "checkbox", checked: !place.query.has("fold"), change() {
    place.note({ fold: folding.checked ? null : "off" });
    log.reload();
  } });
  const hiding = h("input", { type: "checkbox", checked: place.query.has("routine"), change() {
    change({ routine: hiding.checked ? "off" : null });
  } });
  const about = h("span", { class: "about" });
  const clear = () => h("button", { type: "button", click() {
    for (const element of filters) element.value = "";
    hiding.checked = false;
    put(about);
    change({ actor: null, what: null, outcome: null, time: null, object: null, routine: null });
    who.focus();
  } }, "Show all");
  const log = liveLog({ query: () => query(place.query), isFolded: () => folding.checked,
    nothing: h("div", { class: "nothing" }, h("p", {}, "No results."), clear()) });

  /** @param {Record<string, string | null>} changes */
  function change(changes) {
    // A new custom range starts as the last 24 hours.
    if ("time" in changes) place.note({ from: changes.time === "custom" ? String(Math.floor(Date.now() / 60_000) * 60 - seconds.day) : null, to: null });
    place.note(changes);
    if ("object" in changes) put(omitted);
    if ("time" in changes) showRange();
    showTotals();
    return log.reload();
  }

  function showRange() {
    range.hidden = place.query.get("time") !== "custom";
    put(range, ...(range.hidden ? [] : rangeFields(place.query, change)));
  }

  function showTotals() {
    const { range_from: from, range_to: to, action_type: type } = query(place.query);
    if (Number(from) > Number(to ?? Infinity)) put(summary, h("p", { class: "problem", role: "alert" }, "The range ends before it starts. Change From or To."));
    else put(summary, place.query.has("time") && (type ?? deeds.use) === deeds.use
      && panel("Key operations by key and app", later(() => totals(query(place.query), place.query))));
    summary.hidden = !summary.hasChildNodes();
  }

  // Names come after the records: there may be a thousand apps.
  Promise.all([everybody(), allGroups()]).then(([{ users, apps, names }, groups]) => {
    const all = [...users.map((one) => [one.user_id, one.user_email]), ...apps.map((one) => [one.app_id, one.name])];
    if (actor && !names.has(actor)) all.push([actor, actor]);
    const chosen = who.value;
    log.name(new Map([...names, ...groups.names]));
    put(who, h("option", { value: "" }, "All actors"),
      ...all.map(([value, text]) => h("option", { value, selected: value === chosen }, text)));
  }, (error) => notify(error.message, "bad"));
  const object = place.query.get("object");
  if (object) {
    const title = h("span", {}, object);
    put(about, "Object: ", title, h("button", { type: "button", class: "small", click() {
      put(about);
      change({ object: null });
      who.focus();
    } }, "Show all objects"));
    omittedVersions(object).then((found) => put(omitted, found), (error) => notify(error.message, "bad"));
    subject(object).then((found) => put(title, name(found)), (error) => notify(error.message, "bad"));
  }

  const live = h("button", { type: "button", class: "live", "aria-pressed": "true", click() {
    const isOn = live.getAttribute("aria-pressed") !== "true";
    live.setAttribute("aria-pressed", String(isOn));
    log.turn(isOn);
  } }, "Live");
  showRange();
  showTotals();
  await log.reload();
  return view(heading("Audit Log", live, exportMenu("audit-log",
    ["time", "outcome", "action_type", "actor_type", "actor", "actor_id", "message", "object_id", "group_ids", "client_ip", "id"], () => all(place.query))),
    h("div", { class: "toolbar filters", role: "search" }, ...filters, h("label", { class: "check" }, folding, "Fold repeats"),
      h("label", { class: "check", title: "Uses of keys, apps' sign-ins and failed sign-ins" }, hiding, "Hide routine"), about),
    range, omitted, summary, log.element);
}
