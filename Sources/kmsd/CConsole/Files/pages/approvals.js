// Approvals: requests that wait until enough people agree. Each shows exactly what would be done, who has voted, and the
// next step: to vote, or to run what was approved.
import { ask } from "../api.js";
import { changes } from "../approvals/changes.js";
import { lookUp } from "../approvals/subjects.js";
import { time, when } from "../dates.js";
import { deed } from "../deed.js";
import { attempt, dialog } from "../dialog.js";
import { h, icon, put } from "../dom.js";
import { badge, banner, code, emptyPage, heading, name, notify, onReturn, view } from "../parts.js";
import { nameOf } from "../people.js";
import { inWords, passwordWarning, votes, withAssignedPassword } from "../policy.js";
import { user as me } from "../session.js";

/** @typedef {import("../people.js").Actor} Actor */
/** @typedef {import("../approvals/subjects.js").Known} Known */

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
 * @property {string} [digest]  what a signature would cover
 * @property {"PENDING" | "APPROVED" | "DENIED" | "FAILED"} status
 * @property {string} [started_at]  when it was run
 * @property {Actor[]} approvers    who have agreed
 * @property {Actor} [denier]
 * @property {Actor[]} reviewers    who may decide
 * @property {{ sobject?: string, group?: string, app?: string, user?: string, plugin?: string }[]} subjects
 * @property {Record<string, string>} [names]  by ID
 * @property {Record<string, import("../policy.js").Policy>} [policies]  the current ones, by group
 * @property {Record<string, unknown>} [current]  the old values of the fields in the body
 * @property {boolean} [delivered_once]  the response contains a secret
 * @property {string[]} [approvers_with_assigned_password]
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
 * The quorum, if one simple policy decides.
 * @param {Request} request
 * @param {Known} known
 */
function quorum({ subjects, policies }, { items }) {
  const groups = new Set(subjects.map(({ sobject, group }) => group ?? items.get(sobject ?? "")?.group_id));
  const all = policies ? Object.values(policies) : [...groups].flatMap((id) => items.get(id)?.approval_policy ?? []);
  return all.length === 1 && votes(all[0]) ? inWords(all[0]) : null;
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
 * @param {() => Promise<void>} done
 */
async function run(request, done) {
  if (request.description?.startsWith("kmsctl key copy to ")) {
    return notify("This would reveal the key. Run the same kmsctl key copy command again instead.", "bad");
  }
  const { status, body, delivered_once: once } = await ask("POST", `${path}/${request.request_id}/result`);
  // A failure to reload the list must not lose a response that is delivered once.
  await done().catch((error) => notify(error.message, "bad"));
  const text = typeof body === "string" ? body : JSON.stringify(body, null, 2);
  if (status < 300 && text === undefined) return notify("Request completed.");
  dialog(status < 300 ? "Request completed" : "The approved request failed", [
    status >= 300 ? h("p", { class: "problem" }, text)
      : once ? banner("This response contains a secret, and is shown only once. Save it now: reading it again needs a new approval.")
        : h("p", {}, "The KMS responded:"),
    status < 300 && code(text),
  ], { action: once ? "I have saved it" : "Close", cancel: null, once, submit() {} });
}

/**
 * @param {Request} request
 * @param {Known} known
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
  const subjects = request.subjects.flatMap(Object.values).flatMap((one, index) => [index ? ", " : " ", name(known.names.get(one) ?? one)]);
  const exact = `${request.method} ${request.operation}${request.body === undefined ? "" : `\n${JSON.stringify(request.body, null, 2)}`}`;
  const needed = quorum(request, known);
  const isOpen = !request.started_at && status !== "DENIED";
  const effect = deed(request)?.effect;
  const words = deed(request)?.words ?? `send ${request.method} ${request.operation.split("?")[0]} for`;
  return h("article", { class: "panel request", id, tabindex: -1, "aria-labelledby": `about-${id}` },
    h("header", {}, h("h2", { id: `about-${id}` }, isMine ? "You ask" : h("span", {}, name(nameOf(known.names, requester)), " asks"),
      ` to ${words}`, ...subjects), state(request)),
    description && h("blockquote", {}, description),
    request.digest && h("p", {}, "Compare this digest with the requester's: ", h("code", {}, request.digest)),
    isOpen && effect && h("p", {}, effect),
    isMine && request.delivered_once && h("p", {}, isOpen ? "The response contains a secret, and will be shown only once."
      : "The response was shown once, and was not kept. To read it again, request a new approval."),
    changes(request, isOpen, known),
    h("ul", { class: "votes" }, ...reviewers.map((reviewer) => {
      const [kind, ofMe, ofOthers] = approvers.some((one) => isSame(one, reviewer)) ? ["good", "approved", "approved"]
        : isSame(denier, reviewer) ? ["bad", "denied", "denied"]
          : status === "PENDING" ? ["", "have not voted", "has not voted"] : ["", "did not vote", "did not vote"];
      return h("li", { class: kind }, name(isMe(reviewer) ? "You" : nameOf(known.names, reviewer)),
        h("span", {}, isMe(reviewer) ? ofMe : ofOthers));
    })),
    isOpen && passwordWarning(withAssignedPassword(request), known.names),
    h("details", {}, h("summary", {}, "Request details"), code(exact)),
    h("footer", {}, h("p", { class: "quiet" }, needed && status === "PENDING" && `${needed}. `, "Requested ", when(time(request.created_at)),
      ", expires ", when(time(request.expiry)), "."),
      h("div", { class: "actions" },
        isMine && !canRun(request) && button(status === "PENDING" ? "Withdraw" : "Delete", withdraw),
        isMine && status !== "PENDING" && request.started_at && !request.delivered_once && button("Show response", () => run(request, reload)),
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
