// Approvals: requests that wait until enough people agree. Each shows exactly what would be done, who has voted, and the
// next step: to vote, or to run what was approved.
import { ask, withIds } from "../api.js";
import { time, when } from "../dates.js";
import { deed } from "../deed.js";
import { attempt, dialog } from "../dialog.js";
import { h, icon, put } from "../dom.js";
import { badge, code, emptyPage, heading, name, notify, onReturn, view } from "../parts.js";
import { nameOf, namesOf } from "../people.js";
import { votes } from "../policy.js";
import { user as me } from "../session.js";

/** @typedef {import("../people.js").Actor} Actor */

/**
 * @typedef {object} Request
 * @property {string} request_id
 * @property {Actor} requester
 * @property {string} [requester_name]
 * @property {string} created_at
 * @property {string} expiry
 * @property {string} method
 * @property {string} operation
 * @property {unknown} [body]
 * @property {string} [description]
 * @property {"PENDING" | "APPROVED" | "DENIED" | "FAILED"} status
 * @property {string} [started_at]  when it was run
 * @property {Actor[]} approvers    who have agreed
 * @property {Actor} [denier]
 * @property {Actor[]} reviewers    who may decide
 * @property {{ sobject?: string, group?: string, app?: string, user?: string, plugin?: string }[]} subjects
 */

const path = "/sys/v1/approval_requests";

/** @param {Actor | undefined} actor */
const isMe = (actor) => actor?.user !== undefined && actor.user === me()?.id;

/** @param {Actor | undefined} one @param {Actor} other */
const isSame = (one, other) => one !== undefined && one.user === other.user && one.app === other.app;

/** @param {Request} request */
const waitsForMe = ({ status, reviewers, approvers }) => status === "PENDING" && reviewers.some(isMe) && !approvers.some(isMe);

/** @param {Request} request */
const canRun = ({ status, requester, started_at: started }) => status === "APPROVED" && isMe(requester) && !started;

/**
 * Whether it wants a vote of the reader, or to be run.
 * @param {Request} request
 */
const isMyTurn = (request) => waitsForMe(request) || canRun(request);

/** How many requests want something of the reader. */
export async function waiting() {
  /** @type {Request[]} */
  const requests = await ask("GET", path);
  return requests.filter(isMyTurn).length;
}

/**
 * What requests name by ids only.
 * @param {Request[]} requests
 */
async function lookUp(requests) {
  const subjects = requests.flatMap((request) => request.subjects);
  const actors = requests.flatMap(({ requester, reviewers }) => [requester, ...reviewers]);
  const [people, objects] = await Promise.all([namesOf([...actors, ...subjects]),
    withIds("/crypto/v1/keys", "kid", subjects.flatMap(({ sobject }) => sobject ?? []), { show_destroyed: true })]);
  // Of the others, a plain member knows only who asks.
  for (const { requester, requester_name: title } of requests) if (title) people.set(requester.user ?? requester.app ?? "", title);
  /** @type {Map<string, { name: string, group_id: string }>} */
  const keys = new Map(objects.map((object) => [object.kid, object]));
  /** @param {Request["subjects"][0]} subject */
  const groupOf = ({ sobject, group }) => group ?? keys.get(sobject ?? "")?.group_id;
  /** @type {Map<string, import("./groups.js").Group>} */
  const groups = new Map((await withIds("/sys/v1/groups", "group_id", subjects.flatMap((subject) => groupOf(subject) ?? [])))
    .map((group) => [group.group_id, group]));
  return {
    /** @param {Actor} actor */
    nameOf: (actor) => nameOf(people, actor),
    /** @param {Request["subjects"][0]} subject */
    subject: ({ sobject, group, app, user, plugin }) => {
      const title = keys.get(sobject ?? "")?.name ?? groups.get(group ?? "")?.name ?? people.get(app ?? user ?? "");
      return name(title ?? (sobject || group || app || user || plugin || "").slice(0, 8));
    },
    /** @param {Request} request */
    needed({ subjects }) {
      const counts = [...new Set(subjects.map(groupOf))].flatMap((id) => {
        const policy = groups.get(id ?? "")?.approval_policy;
        return policy ? [votes(policy)] : [];
      });
      return counts.length === 1 && counts[0] ? `${counts[0].needed} of ${counts[0].of} must approve` : null;
    },
  };
}

/** @param {Request} request */
function state(request) {
  if (waitsForMe(request)) return badge("Waiting for you", "warn");
  if (canRun(request)) return badge("Ready to run", "good");
  if (request.status === "APPROVED") return request.started_at ? badge("Done") : badge("Approved", "good");
  return { PENDING: badge("Waiting for others"), DENIED: badge("Denied", "bad"), FAILED: badge("Approved, but failed", "bad") }[request.status];
}

/**
 * Runs the request, or reads its answer again.
 * @param {Request} request
 * @param {() => unknown} done
 */
async function run(request, done) {
  const { status, body } = await ask("POST", `${path}/${request.request_id}/result`);
  await done();
  const text = typeof body === "string" ? body : JSON.stringify(body, null, 2);
  if (status < 300 && text === undefined) return notify("Request completed.");
  dialog(status < 300 ? "Request completed" : "The approved request failed", [
    status < 300 ? h("p", {}, "This response remains available until the request expires:") : h("p", { class: "problem" }, text),
    status < 300 && code(text),
  ], { action: "Close", cancel: null, submit() {} });
}

/**
 * @param {Request} request
 * @param {Awaited<ReturnType<typeof lookUp>>} known
 * @param {() => Promise<void>} reload
 */
function card(request, known, reload) {
  const { request_id: id, requester, description, approvers, denier, reviewers, status } = request;
  const isMine = isMe(requester);
  /** @param {string} title @param {() => unknown} act @param {string} [kind] */
  const button = (title, act, kind = "") => h("button", { type: "button", class: kind, click: () => attempt(title, act) }, title);
  /** @param {string} verb @param {string} words */
  const decide = (verb, words) => async () => {
    await ask("POST", `${path}/${id}/${verb}`);
    notify(words);
    await reload();
  };
  const withdraw = async () => {
    await ask("DELETE", `${path}/${id}`);
    await reload();
  };
  const subjects = request.subjects.flatMap((subject, index) => [index ? ", " : " ", known.subject(subject)]);
  const exact = `${request.method} ${request.operation}${request.body === undefined ? "" : `\n${JSON.stringify(request.body, null, 2)}`}`;
  const needed = known.needed(request);
  const words = deed(request)?.words ?? `send ${request.method} ${request.operation.split("?")[0]} for`;
  return h("article", { class: "panel request", id, tabindex: -1, "aria-labelledby": `about-${id}` },
    h("header", {}, h("h2", { id: `about-${id}` }, isMine ? "You ask" : h("span", {}, name(known.nameOf(requester)), " asks"),
      ` to ${words}`, ...subjects), state(request)),
    description && h("blockquote", {}, description),
    h("ul", { class: "votes" }, ...reviewers.map((reviewer) => {
      const [kind, ofMe, ofOthers] = approvers.some((one) => isSame(one, reviewer)) ? ["good", "approved", "approved"]
        : isSame(denier, reviewer) ? ["bad", "denied", "denied"]
          : status === "PENDING" ? ["", "have not voted", "has not voted"] : ["", "did not vote", "did not vote"];
      return h("li", { class: kind }, name(isMe(reviewer) ? "You" : known.nameOf(reviewer)),
        h("span", {}, isMe(reviewer) ? ofMe : ofOthers));
    })),
    h("details", { open: waitsForMe(request) }, h("summary", {}, "Request details"), code(exact)),
    h("footer", {}, h("p", { class: "quiet" }, needed && status === "PENDING" && `${needed}. `, "Requested ", when(time(request.created_at)),
      ", expires ", when(time(request.expiry)), "."),
      h("div", { class: "actions" },
        isMine && !canRun(request) && button(status === "PENDING" ? "Withdraw" : "Delete", withdraw),
        isMine && status !== "PENDING" && request.started_at && button("Show response", () => run(request, () => {})),
        waitsForMe(request) && button("Deny", decide("deny", "You denied the request."), "danger"),
        waitsForMe(request) && button("Approve", decide("approve", "You approved the request."), "primary"),
        canRun(request) && button("Run now", () => run(request, reload), "primary"))));
}

const nothing = () => emptyPage("approvals", "No approval requests",
  "A group can require approval before its keys are used or changed. Set the policy on the group's page.",
  h("a", { class: "button", href: "#/groups" }, icon("groups"), "Groups"));

/** @param {import("../main.js").Place} _place */
export async function approvals(_place) {
  const list = h("div", { class: "stack" });
  let shown = "";

  async function reload() {
    /** @type {Request[]} */
    const requests = await ask("GET", path);
    const now = JSON.stringify(requests.map(({ request_id: id, status, approvers, started_at: started }) =>
      [id, status, approvers.length, started]));
    // What the reader has opened stays open as long as nothing is new.
    if (now === shown) return;
    const known = await lookUp(requests);
    shown = now;
    const focused = document.activeElement?.closest("article")?.id;
    /** @param {string} title @param {Request[]} some */
    const part = (title, some) => some.length === 0 ? [] : [h("h2", { class: "part" }, title), ...some.map((one) => card(one, known, reload))];
    const rest = requests.filter((one) => !isMyTurn(one));
    put(list, ...part("Action required", requests.filter(isMyTurn)),
      ...part("Waiting for others", rest.filter(({ status }) => status === "PENDING")),
      ...part("Decided", rest.filter(({ status }) => status !== "PENDING")), requests.length === 0 && nothing());
    if (focused) document.getElementById(focused)?.focus();
  }

  await reload();
  onReturn(list, () => reload().catch((error) => notify(error.message, "bad")));
  return view(heading("Approvals"), list);
}
