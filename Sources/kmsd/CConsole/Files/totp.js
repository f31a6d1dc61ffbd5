// Two-factor authentication: the setup of the user's own second factor, and the account's requirement.
import { ask, basic } from "./api.js";
import { dialog } from "./dialog.js";
import { h, icon, s } from "./dom.js";
import { save } from "./export.js";
import { banner, copyButton, field, notify, reloadPage, segments } from "./parts.js";
import { forget, keep, user } from "./session.js";

/** @typedef {import("./pages/signin.js").Answer} Login */
/** @typedef {{ secret: string, qr: string[], ticket: string }} Enrollment */

export const codeInput = () => h("input", { name: "code", class: "mono", required: true, maxlength: 40,
  autocomplete: "one-time-code", autocapitalize: "none", spellcheck: "false" });

/** @param {HTMLInputElement} input */
export const codeField = (input) => field("Authentication code", input, "Enter the code from your authenticator app, or a recovery code.");

/**
 * A QR code. Scanners need it black on white in both themes, with a margin of four modules.
 * @param {string[]} rows
 */
const picture = (rows) => s("svg", { class: "qr", role: "img", "aria-label": "QR code", viewBox: `-4 -4 ${rows.length + 8} ${rows.length + 8}` },
  s("path", { d: rows.flatMap((row, y) => [...row].map((module, x) => (module === "1" ? `M${x} ${y}h1v1h-1z` : ""))).join("") }));

/**
 * Shows a new secret, and signs in with its first code.
 * @param {Enrollment} enrollment
 * @param {string} authorization  the user's email and password
 * @param {(login: Login) => unknown} enrolled
 * @param {string} [reason]
 */
export const confirmEnrollment = ({ secret, qr, ticket }, authorization, enrolled, reason = "") => dialog("Set up two-factor authentication", [
  h("p", {}, reason, "Scan this QR code with an authenticator app, or enter the setup key."),
  h("div", { class: "secret centered" }, picture(qr), h("code", {}, secret.replace(/.{4}(?=.)/g, "$& "))),
  field("Code from the app", codeInput()),
], { action: "Confirm", async submit(form) {
  const login = await ask("POST", "/console/session", { authorization, body: { ticket, code: form.get("code") } });
  return () => enrolled(login);
} });

/**
 * Resolves when the user has saved the codes.
 * @param {Login} login
 * @returns {Promise<void>}
 */
export const showRecoveryCodes = ({ recovery_codes: codes = [] }) => new Promise((closed) => {
  const text = `${codes.join("\n")}\n`;
  dialog("Recovery codes", [
    h("p", {}, "Two-factor authentication is on. If you lose your device, sign in with one of these codes. Each works once.",
      " They will not be shown again."),
    h("div", { class: "secret" }, h("code", { tabindex: 0, class: "lines-of-text" }, text), h("div", { class: "actions" },
      copyButton("Copy", () => text, "primary"),
      h("button", { type: "button", click: () => save("kmsd-recovery-codes.txt", text) }, icon("save"), "Download"))),
  ], { action: "I have saved them", cancel: null, once: true, submit() {}, closed });
});

/**
 * An enrollment terminates the user's sessions, so the console continues with the new one.
 * @param {Login} login
 */
async function switchSession(login) {
  const saved = showRecoveryCodes(login);
  const session = user();
  if (!session) return;
  await ask("POST", "/sys/v1/session/select_account", { authorization: `Bearer ${login.access_token}`, body: { acct_id: session.account } });
  keep({ ...session, token: login.access_token, end: Date.now() + login.ends_in * 1000 });
  await saved;
  reloadPage();
}

/** @returns {Promise<{ isEnabled: boolean, isRequired: boolean }>} */
export async function totpStatus() {
  const [me, account] = await Promise.all([ask("GET", `/sys/v1/users/${user()?.id}`), ask("GET", `/sys/v1/accounts/${user()?.account}`)]);
  return { isEnabled: me.totp_enabled, isRequired: account.totp_required };
}

/** @param {{ isEnabled: boolean, isRequired: boolean }} status */
export const manageOwnTOTP = ({ isEnabled, isRequired }) => dialog("Two-factor authentication", [
  h("p", {}, isEnabled ? "Two-factor authentication is on. Replace it to move to a new device, or to get new recovery codes."
    : "After the setup, you sign in with your password and a code from an authenticator app.", " Your other sessions will be signed out."),
  isEnabled && !isRequired && segments("Action", "action", [["replace", "Replace"], ["disable", "Turn off"]], "replace"),
  // For password managers.
  h("input", { type: "text", autocomplete: "username", value: user()?.email, hidden: true }),
  field("Current password", h("input", { name: "password", type: "password", autocomplete: "current-password", required: true })),
  isEnabled && codeField(codeInput()),
], { action: "Continue", async submit(form) {
  const request = { authorization: basic(user()?.email ?? "", String(form.get("password"))), body: { code: form.get("code") } };
  if (form.get("action") === "disable") {
    await ask("POST", "/sys/v1/totp/disable", request);
    forget();
    return () => location.replace("./");
  }
  const enrollment = await ask("POST", "/sys/v1/totp/enroll", request);
  return () => confirmEnrollment(enrollment, request.authorization, switchSession);
} });

/**
 * The reminder for a user without a second factor.
 * @param {{ isEnabled: boolean, isRequired: boolean }} status
 */
export const totpReminder = (status) => !status.isEnabled && banner("Only a password protects your access to the keys.",
  h("button", { type: "button", class: "small", click: () => manageOwnTOTP(status) }, "Set up two-factor authentication"));

/** @param {boolean} isRequired  the new setting */
export const changeRequirement = (isRequired) => dialog(isRequired ? "Require two-factor authentication?" : "Make two-factor authentication optional?", [
  h("p", {}, isRequired ? "Users without a second factor are signed out, and must set one up at their next sign-in. Apps are not affected."
    : "Users keep their second factors, but can turn them off."),
], { action: isRequired ? "Require" : "Make optional", async submit() {
  await ask("PATCH", `/sys/v1/accounts/${user()?.account}`, { body: { totp_required: isRequired } });
  notify("Saved.");
  reloadPage();
} });
