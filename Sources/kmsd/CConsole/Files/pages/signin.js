// Sign in: with email, password and second factor, then the account if there are several. It opens above the page, so that
// what is typed there stays when a session has ended.
import { ask, basic, Refusal } from "../api.js";
import { h, put } from "../dom.js";
import { field, notify } from "../parts.js";
import { keep, user } from "../session.js";
import { codeField, codeInput, confirmEnrollment, showRecoveryCodes } from "../totp.js";

/**
 * @typedef {{ access_token: string, expires_in: number, entity_id: string, ends_in: number, api_endpoint?: string,
 *   recovery_codes?: string[], recovery_codes_left?: number }} Answer
 */
/** @typedef {{ id: string, name: string, role: string, isInvitation: boolean }} Account */

/**
 * The accounts of the user, with those that have sent an invitation.
 * @param {string} authorization
 * @returns {Promise<Account[]>}
 */
async function accounts(authorization) {
  const flags = /** @type {Record<string, string[]>} */ (await ask("GET", "/sys/v1/users/accounts", { authorization }));
  return Promise.all(Object.entries(flags).map(async ([id, words]) => ({
    id, name: (await ask("GET", `/sys/v1/accounts/${id}`, { authorization })).name,
    role: words.find((word) => word.startsWith("ACCOUNT")) ?? "", isInvitation: words.includes("PENDINGINVITE"),
  })));
}

/**
 * Resolves when somebody is signed in.
 * @param {string} reason  why it is asked again; empty at the first time
 * @returns {Promise<void>}
 */
export const signIn = (reason) => new Promise((resolve) => {
  const before = user();
  const problem = h("p", { class: "problem", role: "alert" });
  const email = h("input", { name: "email", type: "text", inputmode: "email", autocomplete: "username", autocapitalize: "none",
    spellcheck: "false", required: true, value: before?.email });
  const password = h("input", { name: "password", type: "password", autocomplete: "current-password", required: true });
  const code = codeInput();
  const secondFactor = codeField(code);
  // Another user may have no second factor.
  email.addEventListener("input", () => secondFactor.remove());
  const button = h("button", { class: "primary" }, "Sign in");
  const form = h("form", { submit }, field("Email", email), field("Password", password), problem, button);
  const element = h("dialog", { class: "signin", "aria-labelledby": "signin-title",
    cancel: (/** @type {Event} */ event) => event.preventDefault(),
    // A browser closes it at the second Escape all the same.
    close: () => { if (element.isConnected) element.showModal(); },
  }, h("img", { src: "icon.svg", alt: "", width: 48, height: 48 }), h("h1", { id: "signin-title" }, "Sign in to kmsd"),
    h("p", { class: "quiet" }, reason || location.host), form);

  function done() {
    removeEventListener("storage", look);
    element.remove();
    // What another user has left on the page is not theirs.
    if (before && user()?.id !== before.id) location.reload();
    else resolve();
  }

  function look() { if (user() && user()?.token !== before?.token) done(); }

  /** @param {Refusal} refusal */
  function wait(refusal) {
    let left = refusal.wait;
    button.setAttribute("aria-disabled", "true");
    const timer = setInterval(() => {
      button.textContent = left > 0 ? `Sign in (in ${left} s)` : "Sign in";
      if (left-- > 0) return;
      clearInterval(timer);
      button.removeAttribute("aria-disabled");
    }, 1000);
  }

  async function submit(/** @type {Event} */ event) {
    event.preventDefault();
    if (button.getAttribute("aria-disabled")) return;
    put(problem);
    button.setAttribute("aria-disabled", "true");
    try {
      await logIn(email.value.trim());
      button.removeAttribute("aria-disabled");
    } catch (error) {
      button.removeAttribute("aria-disabled");
      put(problem, /** @type {Error} */ (error).message);
      if (error instanceof Refusal && error.wait) wait(error);
      const input = code.isConnected ? code : password;
      input.select();
      input.focus();
    }
  }

  /** @param {string} name */
  async function logIn(name) {
    const authorization = basic(name, password.value);
    try {
      await choose(name, await ask("POST", "/console/session", { authorization, body: code.isConnected ? { code: code.value } : undefined }));
    } catch (error) {
      const sentence = error instanceof Refusal ? error.sentence : "";
      if (sentence.includes("two-factor code is required")) {
        problem.before(secondFactor);
        code.focus();
      } else if (sentence.includes("account requires two-factor authentication")) {
        confirmEnrollment(await ask("POST", "/sys/v1/totp/enroll", { authorization }), authorization,
          (answer) => showRecoveryCodes(answer).then(() => choose(name, answer)), "Your account requires a second factor. ");
      } else throw error;
    }
  }

  /** @param {string} name @param {Answer} answer */
  async function choose(name, answer) {
    const authorization = `Bearer ${answer.access_token}`;
    const all = await accounts(authorization);
    /** @param {Account} account */
    async function take({ id, name: accountName, role, isInvitation }) {
      try {
        if (isInvitation) {
          await ask("POST", "/sys/v1/users/process_invite", { authorization, body: { accepts: [id], rejects: [] } });
        }
        await ask("POST", "/sys/v1/session/select_account", { authorization, body: { acct_id: id } });
        keep({ token: answer.access_token, id: answer.entity_id, email: name, idle: answer.expires_in,
          end: Date.now() + answer.ends_in * 1000, account: id, accountName, role, apiEndpoint: answer.api_endpoint });
        done();
        const left = answer.recovery_codes_left;
        // The first sign-in replaces the document's body, so the note comes after that.
        if (left !== undefined) setTimeout(notify, 0, `Recovery codes left: ${left}. You can replace your second factor under Users.`, "bad");
      } catch (error) {
        put(problem, /** @type {Error} */ (error).message);
      }
    }
    const known = all.find(({ id }) => id === before?.account && answer.entity_id === before?.id) ?? all[0];
    if (!known) throw new Error("You do not belong to an account. Ask an administrator to invite you.");
    if (all.length === 1 && !known.isInvitation) return take(known);
    if (known.id === before?.account) return take(known);
    const buttons = all.map((account) => h("button", { type: "button", click: () => take(account) },
      account.name, account.isInvitation ? " – accept the invitation" : ""));
    put(form, h("p", {}, "Choose an account:"), ...buttons, problem);
    buttons[0].focus();
  }

  addEventListener("storage", look);
  document.body.append(element);
  element.showModal();
  (before?.email ? password : email).focus();
});
