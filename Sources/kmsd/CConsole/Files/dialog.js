// Dialogs with a form, menus, and the question before something is deleted:
//
//   dialog("New group", [field("Name", h("input", { name: "name", required: true }))], {
//     action: "Save", async submit(form) { await ask("POST", "/sys/v1/groups", { body: { name: form.get("name") } }); } })
//   menu(`Actions for ${app.name}`, [{ title: "Disable", act: () => … }, { title: "Delete…", danger: true, act: () => … }])
//
// What `submit` throws is shown in the dialog, which stays open. A refusal that an approval would lift brings the button
// "Request approval" with it, here and wherever `complaint` shows an error.
import { ask, Refusal } from "./api.js";
import { h, icon, put } from "./dom.js";
import { field, keepNotes, notify } from "./parts.js";

/** @typedef {import("./dom.js").Child} Child */

/**
 * What went wrong, in the server's words, and what can be done about it.
 * @param {unknown} error
 * @param {() => void} [asked]  when an approval has been asked for
 * @returns {Child[]}
 */
export function complaint(error, asked) {
  const message = error instanceof Error ? error.message : String(error);
  if (!(error instanceof Refusal) || !error.needsApproval) return [message];
  return [`${message} `, h("button", { type: "button", class: "small", click: () => askForApproval(error, asked) },
    "Request approval")];
}

/**
 * Files the refused request itself, to be run when enough have approved it.
 * @param {Refusal} refusal
 * @param {() => void} [asked]
 */
function askForApproval(refusal, asked) {
  dialog("Request approval", [
    h("p", {}, "The group's policy requires approval. Approvers will see the exact request and your reason."),
    field("Reason", h("input", { name: "description", required: true, maxlength: 200, autocomplete: "off" })),
  ], { action: "Submit", async submit(form) {
    for (const { requests } = refusal; requests.length > 0; requests.shift()) {
      await ask("POST", "/sys/v1/approval_requests", { body: { ...requests[0], description: form.get("description") } });
    }
    notify("Approval requested. Track the request under Approvals.");
    asked?.();
  } });
}

let dialogs = 0;

/**
 * What closes each dialog that belongs to the page.
 * @type {Set<() => void>}
 */
const open = new Set();

/** The reader goes on to another page, so what stood above this one goes, too. */
export function leave() {
  for (const close of open) close();
  for (const list of document.querySelectorAll(":popover-open")) /** @type {any} */ (list).hidePopover();
}

/**
 * Does something for a click; what goes wrong is told in a dialog.
 * @param {string} title
 * @param {() => unknown} act
 */
export async function attempt(title, act) {
  try {
    await act();
  } catch (error) {
    const element = dialog(title, [h("p", {}, ...complaint(error, () => element.close()))], { action: "Close", cancel: null, submit() {} });
  }
}

/**
 * A dialog with a form. It closes when `submit` is done; what that answers is done next.
 * @param {string} title
 * @param {Child[]} content
 * @param {object} options
 * @param {string} options.action     words of the button that submits
 * @param {boolean} [options.danger]
 * @param {string | null} [options.cancel]  words of the other button; null: there is none
 * @param {boolean} [options.once]    what it shows is not shown again, so nothing but its button closes it
 * @param {Child} [options.aside]     at the left of the buttons
 * @param {(form: FormData) => unknown} options.submit
 * @param {() => void} [options.closed]
 * @returns {HTMLDialogElement}
 */
export function dialog(title, content, { action, danger, cancel = "Cancel", once = false, aside, submit, closed }) {
  const id = `dialog-${++dialogs}`;
  const problem = h("p", { class: "problem", role: "alert" });
  const button = h("button", { class: danger ? "danger" : cancel || aside ? "primary" : "" }, action);
  let isDone = !once;
  const close = () => { element.close(); };
  /** @type {HTMLFormElement} */
  const form = h("form", { async submit(/** @type {Event} */ event) {
    event.preventDefault();
    if (button.getAttribute("aria-disabled")) return;
    put(problem);
    button.setAttribute("aria-disabled", "true");
    try {
      const next = await submit(new FormData(form));
      isDone = true;
      close();
      if (typeof next === "function") await attempt(title, /** @type {() => unknown} */ (next));
    } catch (error) {
      put(problem, ...complaint(error, close));
    } finally {
      button.removeAttribute("aria-disabled");
    }
  } },
    h("header", {}, h("h2", { id }, title),
      cancel && h("button", { type: "button", class: "bare", "aria-label": "Close", click: close }, icon("close"))),
    h("div", { class: "body" }, ...content, problem),
    h("footer", {}, aside, cancel && h("button", { type: "button", click: close }, cancel), button));
  /** @type {HTMLDialogElement} */
  const element = h("dialog", {
    "aria-labelledby": id,
    cancel(/** @type {Event} */ event) { if (once && event.target === element) event.preventDefault(); },
    close(/** @type {Event} */ event) {
      if (event.target !== element) return;
      // A browser closes it at the second Escape all the same.
      if (!isDone) return element.showModal();
      open.delete(close);
      element.remove();
      keepNotes();
      closed?.();
    },
  }, form);
  document.body.append(element);
  element.showModal();
  if (!once) open.add(close);
  /** @type {HTMLElement | null} */ (element.querySelector(".body :is(input, select, textarea):not([type=radio], [hidden])"))?.focus();
  return element;
}

/**
 * Asks for the name of what is to be deleted. The gentler way is offered first, if there is one.
 * @param {object} options
 * @param {string} options.name
 * @param {string} options.sentence  what is lost
 * @param {Child} [options.notice]  shown before the sentence
 * @param {string} [options.action]
 * @param {{ title: string, act: () => Promise<void> }} [options.instead]
 * @param {() => Promise<void>} options.remove
 */
export function deletion({ name, sentence, notice, action = "Delete", instead, remove }) {
  const gentle = instead && h("button", { type: "button", async click() {
    try {
      await instead.act();
      element.close();
    } catch (error) {
      put(/** @type {Element} */ (element.querySelector(".problem")), ...complaint(error, () => element.close()));
    }
  } }, instead.title);
  const element = dialog(`${action} “${name}”?`, [
    notice, h("p", {}, sentence),
    field("Type the name to confirm", h("input", { name: "name", autocomplete: "off", spellcheck: "false", required: true }),
      h("bdi", {}, name)),
  ], { action, danger: true, aside: gentle, async submit(form) {
    if (form.get("name") !== name) throw new Error("The name does not match.");
    await remove();
  } });
}

/**
 * @typedef {object} Item
 * @property {string} title
 * @property {boolean} [danger]
 * @property {() => unknown} act
 */

/**
 * A button for one action.
 * @param {Item | null | false} item
 * @param {import("./dom.js").Properties} [properties]
 */
export function actionButton(item, properties = {}) {
  // An action may load data before its dialog opens, so a double click would open two.
  let isBusy = false;
  return item && h("button", { type: "button", ...properties, async click() {
    if (isBusy) return;
    isBusy = true;
    await attempt(item.title, item.act);
    isBusy = false;
  } }, item.title);
}

/**
 * A shortcut in a row of a list. Narrow windows hide it.
 * @param {Item | null | false} item
 * @param {string} name  of the row
 */
export const rowButton = (item, name) => item && actionButton(item, { class: "small medium", "aria-label": `${item.title}: ${name}` });

/**
 * A button that opens a list of actions. Items that are null are left out.
 * @param {string} label
 * @param {(Item | null | false)[]} items
 * @param {import("./dom.js").Icon} [picture]  with it the label is written on the button
 */
export function menu(label, items, picture) {
  const id = `menu-${++dialogs}`;
  const hide = () => /** @type {any} */ (list).hidePopover();
  const button = h("button", {
    type: "button", class: picture ? "" : "bare", popovertarget: id, "aria-haspopup": "menu", "aria-expanded": "false",
    "aria-label": picture ? null : label,
  }, icon(picture ?? "more"), picture ? label : null);
  const buttons = items.flatMap((item) => item ? [h("button", {
    type: "button", role: "menuitem", tabindex: -1, class: item.danger ? "danger" : "",
    click() {
      hide();
      attempt(item.title, item.act);
    },
  }, item.title)] : []);
  const list = h("div", {
    id, popover: "auto", role: "menu", class: "menu", "aria-label": label,
    beforetoggle(/** @type {any} */ event) {
      if (event.newState !== "open") return;
      const place = button.getBoundingClientRect();
      const isLow = place.bottom > innerHeight * 0.65;
      list.style.top = isLow ? "auto" : `${place.bottom + 4}px`;
      list.style.bottom = isLow ? `${innerHeight - place.top + 4}px` : "auto";
      list.style.right = `${Math.max(8, document.documentElement.clientWidth - place.right)}px`;
    },
    toggle(/** @type {any} */ event) {
      const isOpen = event.newState === "open";
      button.setAttribute("aria-expanded", String(isOpen));
      if (!isOpen) return;
      // A quick hand has pressed an arrow key by now.
      if (!list.contains(document.activeElement)) buttons[0]?.focus();
      addEventListener("scroll", hide, { capture: true, once: true, passive: true });
    },
  }, ...buttons);
  return h("span", {
    class: "menu-place",
    keydown(/** @type {KeyboardEvent} */ event) {
      const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
      if (event.key === "Tab" && list.matches(":popover-open")) hide();
      if (!step) return;
      event.preventDefault();
      if (!list.matches(":popover-open")) return /** @type {any} */ (list).showPopover();
      // Until the menu has the focus, the first one counts as having it.
      const at = Math.max(0, buttons.indexOf(/** @type {HTMLButtonElement} */ (document.activeElement)));
      buttons[(at + step + buttons.length) % buttons.length]?.focus();
    },
  }, button, list);
}
