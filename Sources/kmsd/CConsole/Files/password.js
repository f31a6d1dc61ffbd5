// Passwords of users: one's own, and the first one that an administrator hands over. None is kept by the page.
import { ask } from "./api.js";
import { dialog } from "./dialog.js";
import { h } from "./dom.js";
import { signOut } from "./frame.js";
import { copyButton, field, name, notify } from "./parts.js";
import { user } from "./session.js";

/** 20 letters and digits that are not mistaken for each other: 115 bits. */
function made() {
  const letters = "abcdefghijkmnpqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789";
  let text = "";
  while (text.length < 20) {
    // From 224 on, some letters would come more often than others.
    for (const byte of crypto.getRandomValues(new Uint8Array(32))) if (byte < 224 && text.length < 20) text += letters[byte % 56];
  }
  return text;
}

/** A field with a new password that can be replaced by another one. */
export const newPassword = () => field("Password",
  h("input", { name: "password", class: "mono", value: made(), required: true, minlength: 8, maxlength: 1024, autocomplete: "off",
    autocapitalize: "none", spellcheck: "false" }), "Randomly generated; you can replace it. It is shown once more after you save.");

/**
 * What the user needs to sign in.
 * @param {string} title
 * @param {string} email
 * @param {string} password
 */
export function handOver(title, email, password) {
  const words = `${location.origin}/console/\nEmail: ${email}\nPassword: ${password}\n`;
  const element = dialog(title, [
    h("p", {}, "Send these credentials to ", name(email), " over a secure channel. They will not be shown again.",
      " The console asks for a new password at the first sign-in."),
    h("div", { class: "secret" }, h("code", { tabindex: 0, class: "lines-of-text" }, words), h("div", { class: "actions" },
      copyButton("Copy", () => words, "primary"))),
  ], { action: "I have sent them", cancel: null, once: true, submit() {} });
  /** @type {HTMLElement | null} */ (element.querySelector(".secret button"))?.focus();
}

function passwordFields() {
  /** @param {string} name @param {string} autocomplete */
  const input = (name, autocomplete) => h("input", { name, type: "password", autocomplete, required: true, maxlength: 1024 });
  return [
    // For password managers.
    h("input", { type: "text", autocomplete: "username", value: user()?.email, hidden: true }),
    field("Current password", input("current", "current-password")),
    field("New password", input("new", "new-password"), "At least 8 characters. Your other sessions will be signed out."),
    field("Confirm new password", input("again", "new-password")),
  ];
}

/** @param {FormData} form */
async function submit(form) {
  if (form.get("new") !== form.get("again")) throw new Error("The new passwords do not match.");
  if (form.get("new") === form.get("current")) throw new Error("The new password is the same as the current one. Choose another.");
  // With an authorization of its own, a refusal means the password and does not end the session.
  await ask("POST", "/sys/v1/users/change_password", { authorization: `Bearer ${user()?.token}`,
    body: { current_password: form.get("current"), new_password: form.get("new") } });
  notify("Your password was changed.");
}

export const changeOwnPassword = () => dialog("Change my password", passwordFields(), { action: "Change", submit });

/** @type {string | undefined} The last session whose user was found to have chosen the password. */
let checkedToken;
/** @type {Promise<void> | null} */
let checking = null;

async function checkPassword() {
  if (checkedToken === user()?.token) return;
  if ((await ask("GET", `/sys/v1/users/${user()?.id}`)).password_set_by_administrator) {
    await new Promise((resolve) => dialog("Choose your own password", [
      h("p", {}, "An administrator chose your current password, and could use it to act in your name. Replace it to continue."), ...passwordFields(),
    ], { action: "Change", cancel: null, once: true, aside: h("button", { type: "button", click: signOut }, "Sign out"), submit, closed: () => resolve(null) }));
  }
  checkedToken = user()?.token;
}

/** Resolves when the user's password is no longer one that an administrator chose. */
export const requireOwnPassword = () => checking ??= checkPassword().finally(() => { checking = null; });
