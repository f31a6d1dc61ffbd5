// Overview: how many there are of what, what needs somebody's attention, how much keys are used, and the first steps with a
// new KMS. Every figure is a link to what it counts.
import { ask, page } from "../api.js";
import { use } from "../chart.js";
import { endingSoon, isDue, when } from "../dates.js";
import { h } from "../dom.js";
import { soonDays } from "../constants.js";
import { awaitsCertificate, siteAddress, siteExpiry, siteTitle } from "../fleet/reports.js";
import { findings, severityOf, watchFleet, withCode } from "../fleet/trouble.js";
import { foldedKeys, keyName, versionName } from "../keys/versions.js";
import { isBad, search } from "../log.js";
import { badge, banner, emptyPage, heading, later, name, panel, view } from "../parts.js";
import { namesOf } from "../people.js";
import { user } from "../session.js";
import { totpReminder, totpStatus } from "../totp.js";
import { waiting } from "./approvals.js";
import { records } from "./audit.js";
import { endOf } from "./keys.js";

/** @typedef {import("../fleet/reports.js").Fleet} Fleet */
/** @typedef {{ level: string, subjects: string[], detail: string, remedy: string }} Finding */

const number = new Intl.NumberFormat("en");

/**
 * A number as a link to what it counts.
 * @param {number} count
 * @param {[one: string, many: string]} words
 * @param {string} href
 * @param {string} [kind]  how much it matters when there is any
 */
const figure = (count, [one, many], href, kind = "") => h("a", { class: `figure ${count ? kind : ""}`, href },
  h("strong", {}, number.format(count)), h("span", {}, count === 1 ? one : many));

/**
 * From an empty KMS to the first use of a key. null when that is behind the reader.
 * @param {{ apps: number, objects: number, isUsed: boolean }} done
 */
function steps({ apps, objects, isUsed }) {
  if (apps && objects && isUsed) return null;
  /** @param {boolean} isDone @param {string} title @param {string} text */
  const step = (isDone, title, text) => h("li", { class: isDone ? "done" : "" },
    h("div", {}, h("h3", {}, title, isDone && h("span", { class: "hidden" }, " (done)")), h("p", { class: "quiet" }, ...withCode(text))));
  return panel("First steps", h("ol", { class: "steps" },
    step(apps > 0, "Set up the renewer",
      "On kmsd's machine, run `kmsctl login` and `kmsctl renewer setup --group web --acme-email admin@example.com`."),
    // The renewer has an app and an object of its own.
    step(apps > 1 && objects > 1, "Move a web server's keys into the KMS",
      "Run `kmsctl server add web1 --group web`. Move the file to that server, and run `kmsctl nginx adopt web1.kms`."),
    step(isUsed, "Check the result", "Run `kmsctl status` there. Usage appears here after the first handshake.")),
  h("p", { class: "quiet" }, "Another PKCS#11 program needs an app and a key instead."),
  h("p", { class: "links" }, h("a", { href: "#/apps" }, "Create an app"), h("a", { href: "#/keys/new" }, "Generate or import a key")));
}

async function busiest() {
  const now = Math.floor(Date.now() / 1000);
  const { time } = await ask("GET", "/sys/v1/stats/keys",
    { query: { num_points: 1, top_count: 32, range_from: now - 7 * 86_400, range_to: now } });
  // The week is not one of the calendar, so it may have two parts.
  /** @type {{ key: string, doc_count: number }[]} */
  const counts = time.buckets.flatMap((/** @type {any} */ part) => part.total_txn.buckets);
  if (counts.length === 0) return h("p", { class: "quiet" }, "No key was used in the last 7 days.");
  const keys = await foldedKeys(counts.map(({ key }) => key));
  const names = new Map(keys.map((key) => [key.kid, keyName(key)]));
  const owners = new Map(keys.flatMap(({ kid, folded }) => [...folded?.versions ?? [], ...folded?.certificates ?? []].map((id) => [id, kid])));
  /** @type {Map<string, number>} */
  const sums = new Map();
  for (const { key, doc_count: count } of counts) {
    const id = owners.get(key) ?? key;
    sums.set(id, (sums.get(id) ?? 0) + count);
  }
  const all = [...sums].sort((a, b) => b[1] - a[1]).slice(0, 5);
  return h("ol", { class: "ranking" }, ...all.map(([id, count]) => h("li", {},
    names.has(id) ? h("a", { href: `#/keys/${id}` }, name(names.get(id))) : h("span", { class: "quiet" }, "deleted key"),
    h("span", {}, number.format(count)), h("meter", { min: 0, max: all[0][1], value: count, "aria-hidden": "true" }))));
}

/**
 * The sites with a served certificate that expires soon or has expired.
 * @param {Fleet | null} fleet
 */
const dueSites = (fleet) => fleet?.sites.filter((site) => site.served_not_after !== undefined && isDue(siteExpiry(site))) ?? [];

/**
 * @param {import("./keys.js").SecurityObject[]} objects
 * @param {Fleet | null} fleet  null if it could not be loaded
 */
function nextToEnd(objects, fleet) {
  const sites = dueSites(fleet);
  const misleading = fleet?.sites.filter((site) => awaitsCertificate(site) || site.is_chain_outdated) ?? [];
  const omitted = new Set([...sites, ...misleading].map(({ key }) => `${key}-cert`));
  const all = [
    ...sites.map((site) => ({ title: siteTitle(site), href: siteAddress(site.key), end: siteExpiry(site) })),
    ...objects.filter((object) => !omitted.has(object.name))
      .map((object) => ({ title: versionName(object), href: `#/keys/${object.kid}`, end: endOf(object) })),
  ].sort((a, b) => Number(a.end) - Number(b.end)).slice(0, 5);
  if (all.length === 0) {
    return h("p", { class: "quiet" }, fleet && findings(fleet).length === 0 ? `No keys or certificates expire within ${soonDays} days.`
      : `No expiry is known for the next ${soonDays} days, but sites or servers need attention.`);
  }
  return h("ul", { class: "ranking" }, ...all.map(({ title, href, end }) => h("li", {},
    h("a", { href }, name(title)), h("span", { class: `badge ${Number(end) < Date.now() ? "bad" : "warn"}` }, when(end)))));
}

async function refused() {
  const { hits, archived } = await search({ severity: "WARNING", size: 100, range_from: Math.floor(Date.now() / 1000) - 86_400 });
  // A restore and a scheduled deletion are warnings too.
  const some = hits.filter(({ _source: record }) => isBad(record)).slice(0, 5);
  // A failed login has only its actor's ID.
  const actors = some.filter(({ _source: record }) => !record.actor_name)
    .map(({ _source: { actor_type: type, actor_id: id } }) => ({ [type === "App" ? "app" : "user"]: id ?? undefined }));
  return records(some, archived ?? "No requests were denied.", await namesOf(actors));
}

/** @param {Finding} finding */
const isFailure = ({ level }) => level === "failure";

/**
 * A key that waits for the next backup needs no banner.
 * @param {Finding} finding
 */
function backupNotice(finding) {
  if (finding.level === "ok") return null;
  const cause = h("strong", {}, "Backup: ", ...finding.subjects.flatMap((subject) => [name(subject), ": "]), `${finding.detail}.`);
  const text = h("span", {}, cause, " ", ...withCode(finding.remedy));
  return isFailure(finding) ? banner(text, undefined, "bad") : h("p", { class: "quiet" }, text);
}

/**
 * Version and health of the KMS, in its own words. It is healthy only if its sites, servers and backup are.
 * @param {Promise<Fleet | null>} reports
 * @param {Promise<{ findings: Finding[] } | null>} lastBackup  null if it could not be loaded
 */
async function health(reports, lastBackup) {
  const [{ version }, problem, fleet, backup] = await Promise.all([ask("GET", "/sys/v1/version"),
    ask("GET", "/sys/v1/health/ready").then(() => null, (error) => /** @type {Error} */ (error).message), reports, lastBackup]);
  const worst = backup?.findings.find(isFailure) ?? (fleet && findings(fleet).at(0)?.trouble);
  let severity = worst && severityOf(worst);
  if (!fleet || !backup) severity ??= "warn";
  const state = problem ? badge("Not ready", "bad") : severity ? badge("Needs attention", severity) : badge("Healthy", "good");
  return h("p", { class: "quiet health" }, `kmsd ${version}`, state, problem);
}

/** @param {import("../main.js").Place} _place */
export async function overview(_place) {
  if (user()?.role === "ACCOUNTMEMBER" && (await page("/sys/v1/groups", { limit: 0 })).total === 0) {
    return view(heading("Overview"), emptyPage("groups", "You are not in a group yet",
      "You can see only the keys, apps and events of your groups. Ask an account administrator to add you to a group."));
  }
  /** @param {number} limit @param {object} filter @param {string} [sort] */
  const objects = (limit, filter, sort) => ask("GET", "/crypto/v1/keys", { query: { with_metadata: true, limit, sort, filter } });
  const { summary, table } = watchFleet();
  // The summary shows the error.
  const reports = () => table().catch(() => null);
  const figures = Promise.all([objects(5, endingSoon(), "ends"), objects(0, { state: "Compromised" }),
    page("/sys/v1/apps", { limit: 0 }), ask("GET", `/sys/v1/accounts/${user()?.account}/usage`), waiting(), objects(0, { pending_deletion: true }),
    totpStatus(), reports()]);
  // The panels do not wait for the figures.
  const panels = h("div", { class: "halves" },
    panel("Key usage", use("groups", "Usage of all keys"), h("a", { href: "#/audit?what=use&time=day" }, "Totals by key and app")),
    panel("Most used keys, last 7 days", later(busiest, "lines"), h("p", { class: "links" },
      h("a", { href: "#/keys?unused=30&sort=lastused_at:asc" }, "Unused keys"), h("a", { href: "#/apps?unused=30&sort=lastused_at:asc" }, "Unused apps"))),
    panel("Denied requests, last 24 hours", later(refused, "lines"),
      h("a", { href: "#/audit?outcome=refused&time=day" }, "All denied requests")),
    panel("Expiring soon", later(async () => nextToEnd((await figures)[0].items, await reports()), "lines")));
  const backup = ask("GET", "/sys/v1/backup").catch(() => null);
  const state = later(() => health(reports(), backup));
  const [soon, { metadata: { total_count: total, filtered_count: compromised } }, apps, usage, votes, scheduled, totp, fleet] = await figures;
  const pending = scheduled.metadata.filtered_count;
  const expiring = soon.metadata.filtered_count;
  const served = dueSites(fleet).length;
  return view(heading("Overview", state), summary, totpReminder(totp),
    ...(await backup)?.findings.map(backupNotice) ?? [],
    pending > 0 && banner(`${number.format(pending)} security ${pending === 1 ? "object is" : "objects are"} scheduled for deletion.`,
      h("a", { class: "button small", href: "#/keys?state=pending" }, "Review deletions")),
    steps({ apps: apps.total, objects: total, isUsed: usage.num_operations > 0 }),
    h("div", { class: "figures" },
      figure(total, ["security object", "security objects"], "#/keys"),
      figure(apps.total, ["app", "apps"], "#/apps"),
      served > 0 && figure(served, [`site with under ${soonDays} days left`, `sites with under ${soonDays} days left`], "#/fleet?sort=expiry:asc", "warn"),
      // A zero would contradict the sites' figure.
      (expiring > 0 || served === 0) && figure(expiring, [`expires within ${soonDays} days`, `expire within ${soonDays} days`], "#/keys?state=ending", "warn"),
      figure(compromised, ["compromised", "compromised"], "#/keys?state=Compromised", "bad"),
      figure(votes, ["request to review", "requests to review"], "#/approvals", "warn")),
    panels);
}
