// Small parts that pages are made of: heading, panel, field, choice, badge, copy button, note, empty page. Dialogs and menus
// are in dialog.js, lists in table.js, times in dates.js.
//
//   return view(heading("Groups", h("button", …)), panel("Details", facts([["Type", "RSA 3072"]])))
import { h, icon, put } from "./dom.js";

/** @typedef {import("./dom.js").Child} Child */

/**
 * All of a page.
 * @param {...Child} children
 */
export const view = (...children) => h("div", { class: "view" }, ...children);

/**
 * The head of a page. Its title is also that of the window. Badges stand beside the title, all else at the right.
 * @param {Child} title
 * @param {...Child} actions
 */
export function heading(title, ...actions) {
  const isBadge = (/** @type {Child} */ child) => child instanceof Element && child.matches(".badge");
  return h("header", { class: "heading" }, h("h1", { tabindex: -1 }, title), ...actions.filter(isBadge),
    h("div", { class: "actions" }, ...actions.filter((child) => !isBadge(child))));
}

/**
 * The way back to a list, above the heading.
 * @param {string} title
 * @param {string} href
 */
export const backTo = (title, href) => h("a", { class: "back", href }, icon("back"), title);

/** @param {string} title @param {...Child} children */
export const panel = (title, ...children) => h("section", { class: "panel" }, h("h2", {}, title), ...children);

/**
 * Names and values. A row without a value is left out.
 * @param {[string, Child][]} rows
 */
export const facts = (rows) => h("dl", { class: "facts" },
  ...rows.flatMap(([name, value]) => value == null || value === false || value === "" ? [] : [h("dt", {}, name), h("dd", {}, value)]));

/**
 * A name that somebody chose, in whatever direction it is written.
 * @param {string | null | undefined} text
 */
export const name = (text) => h("bdi", { class: "name", title: text }, text ?? "–");

/**
 * A word with a colour: good, warn, bad or plain.
 * @param {string} text
 * @param {string} [kind]
 */
export const badge = (text, kind = "plain") => h("span", { class: `badge ${kind}` }, text);

/**
 * A warning at the top of a page, with the button that resolves it.
 * @param {Child} text
 * @param {Child} [action]
 * @param {"warn" | "bad"} [kind]
 */
export const banner = (text, action, kind = "warn") => h("div", { class: `banner ${kind}` }, h("p", {}, text), action);

/** Loads the current page again, after a change. */
export const reloadPage = () => { dispatchEvent(new HashChangeEvent("hashchange")); };

// MARK: Forms

let fields = 0;

/**
 * A label with its input and what is to know about it.
 * @param {string} label
 * @param {HTMLElement} input
 * @param {Child} [hint]
 */
export function field(label, input, hint) {
  input.id ||= `field-${++fields}`;
  const about = hint ? h("small", { id: `${input.id}-hint` }, hint) : null;
  if (about) input.setAttribute("aria-describedby", about.id);
  return h("div", { class: "field" }, h("label", { for: input.id }, label), input, about);
}

/**
 * @param {import("./dom.js").Properties} properties  name, aria-label, change, …
 * @param {[value: string, text: string][]} options
 * @param {string | null} [selected]
 */
export const select = (properties, options, selected) =>
  h("select", properties, ...options.map(([value, text]) => h("option", { value, selected: value === selected }, text)));

/**
 * A few choices beside each other, one of them taken.
 * @param {string} legend
 * @param {string} name
 * @param {[value: string, text: string][]} options
 * @param {string} selected
 * @param {(value: string) => void} [change]
 */
export const segments = (legend, name, options, selected, change) =>
  h("fieldset", { class: "segments" }, h("legend", {}, legend), ...options.map(([value, text]) =>
    h("label", {}, h("input", { type: "radio", name, value, checked: value === selected, change: () => change?.(value) }),
      h("span", {}, text))));

/**
 * Alternative contents by title. The first is shown initially.
 * @param {string} legend
 * @param {Record<string, Child[]>} contents
 */
export function tabs(legend, contents) {
  const titles = Object.keys(contents);
  const shown = h("div", {}, ...contents[titles[0]]);
  return h("div", { class: "tabs" },
    segments(legend, `tabs-${++fields}`, titles.map((title) => [title, title]), titles[0], (title) => put(shown, ...contents[title])), shown);
}

// MARK: Copying

/**
 * @param {string} label
 * @param {() => string | Promise<string>} text  is asked for at the click
 * @param {string} [kind]  class of the button
 */
export function copyButton(label, text, kind = "") {
  const words = h("span", {}, label);
  const button = h("button", { type: "button", class: kind, async click() {
    try {
      await navigator.clipboard.writeText(await text());
      words.textContent = "Copied";
      setTimeout(() => { words.textContent = label; }, 2000);
    } catch (error) {
      notify(`Copy failed: ${/** @type {Error} */ (error).message} Select the text and copy it manually.`, "bad");
    }
  } }, icon("copy"), words);
  return button;
}

/**
 * Text for a file or a terminal, with a button that copies it.
 * @param {string} text
 * @param {string} [label]
 */
export const code = (text, label = "Copy") =>
  h("div", { class: "code" }, h("pre", { tabindex: 0 }, text), copyButton(label, () => text, "small"));

// MARK: Words to the reader

const notes = h("div", { class: "notes", role: "status" });

/**
 * What can be reached now: the last dialog that is open, or else the page.
 * @returns {Element}
 */
export const front = () => [...document.querySelectorAll("dialog[open]")].pop() ?? document.body;

/** Notes that were made in a dialog outlive it. */
export function keepNotes() { if (notes.hasChildNodes()) front().append(notes); }

/**
 * A note at the edge that goes by itself, when something was done; "bad" ones stay longer.
 * @param {string} text
 * @param {"good" | "bad"} [kind]
 */
export function notify(text, kind = "good") {
  const close = () => { note.remove(); };
  /** @type {HTMLElement} */
  const note = h("p", { class: `note ${kind}` }, h("span", {}, text),
    h("button", { type: "button", class: "bare", "aria-label": "Close", click: close }, icon("close")));
  front().append(notes);
  notes.append(note);
  setTimeout(close, kind === "bad" ? 15_000 : 6000);
}

/**
 * Where there is nothing yet: what belongs here and the next step.
 * @param {import("./dom.js").Icon} picture
 * @param {string} title
 * @param {Child} text
 * @param {...Child} actions
 */
export const emptyPage = (picture, title, text, ...actions) =>
  h("div", { class: "empty" }, icon(picture), h("h2", {}, title), h("p", {}, text), h("div", { class: "actions" }, ...actions));

/**
 * A part that comes later than the rest of the page, and anew each time the reader comes back to this tab.
 * @param {() => Promise<Child>} load
 * @param {string} [kind]  class, which may keep its room: lines
 */
export function later(load, kind = "") {
  const element = h("div", { class: `later ${kind}`, "aria-busy": "true" });
  const fill = async () => {
    put(element, await load().catch((error) => h("p", { class: "problem" }, error.message)));
    element.removeAttribute("aria-busy");
  };
  fill();
  onReturn(element, fill);
  return element;
}

/**
 * Does something each time the reader comes back to this tab, as long as the element is on the page.
 * @param {Element} element
 * @param {() => void} action
 */
export function onReturn(element, action) {
  document.addEventListener("visibilitychange", function listen() {
    if (!element.isConnected) document.removeEventListener("visibilitychange", listen);
    else if (!document.hidden) action();
  });
}
