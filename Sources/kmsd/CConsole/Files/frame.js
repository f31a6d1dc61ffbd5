// What surrounds every page: navigation, theme, who is signed in, the key that searches, and the warning before the session
// ends. Pages do not need it.
import { ask, onSession } from "./api.js";
import { menu } from "./dialog.js";
import { h, icon, put } from "./dom.js";
import { front, name, notify, segments } from "./parts.js";
import { forget, user, watch } from "./session.js";

/** @param {string} item */
const stored = (item) => localStorage.getItem(item);

// MARK: Theme

const themeItem = "kmsd theme";

function applyTheme() { document.documentElement.dataset.theme = stored(themeItem) ?? "system"; }

applyTheme();

const themes = () => segments("Theme", "theme", [["system", "System"], ["light", "Light"], ["dark", "Dark"]],
  stored(themeItem) ?? "system", (value) => {
    localStorage.setItem(themeItem, value);
    applyTheme();
  });

// MARK: Navigation

/** @type {HTMLAnchorElement[]} */
let links = [];

/** Ends the session and leaves nothing of it in the page. */
export async function signOut() {
  try {
    await ask("DELETE", "/console/session", { authorization: `Bearer ${user()?.token}` });
  } catch (error) {
    // Without an answer it would live on.
    if (/** @type {{ status?: number }} */ (error).status !== 401) {
      notify(`You are still signed in. ${/** @type {Error} */ (error).message}`, "bad");
      return;
    }
  }
  forget();
  location.replace("./");
}

function whoIsHere() {
  const { email, accountName } = user() ?? {};
  return h("div", { class: "who" }, h("div", {}, name(email), h("small", {}, name(accountName))),
    menu("More", [{ title: "Toggle the search shortcut (/)", act() {
      const isOff = stored("kmsd shortcuts") === "off";
      localStorage.setItem("kmsd shortcuts", isOff ? "on" : "off");
      notify(`The search shortcut (/) is ${isOff ? "enabled." : "disabled."}`);
    } }]));
}

export const frame = {
  /**
   * @param {{ path: string, title?: string, icon?: import("./dom.js").Icon }[]} pages
   * @param {HTMLElement} main
   */
  build(pages, main) {
    links = pages.flatMap(({ path, title, icon: picture }) =>
      title && picture ? [h("a", { href: `#/${path}` }, icon(picture), title)] : []);
    const close = () => /** @type {any} */ (side).hidePopover?.();
    const side = h("aside", { id: "side", class: "side", popover: "auto", "aria-label": "kmsd", click(/** @type {Event} */ event) {
      if (event.target instanceof Element && event.target.closest("a")) close();
    } },
      h("a", { class: "brand", href: "#/overview" }, h("img", { src: "icon.svg", alt: "", width: 30, height: 30 }), "kmsd"),
      h("nav", { "aria-label": "Console" }, ...links),
      h("footer", {}, whoIsHere(), themes(),
        h("button", { type: "button", class: "quiet-button", click: signOut }, icon("out"), "Sign out")));
    put(document.body,
      h("a", { class: "skip", href: "#main", click(/** @type {Event} */ event) {
        event.preventDefault();
        main.focus();
      } }, "Skip to content"),
      h("header", { class: "top" },
        h("button", { type: "button", class: "bare", popovertarget: "side", "aria-label": "Menu" }, icon("menu")),
        h("a", { class: "brand", href: "#/overview" }, h("img", { src: "icon.svg", alt: "", width: 26, height: 26 }), "kmsd")),
      side, main);
  },

  /** @param {string} path of the page that is shown */
  mark(path) {
    for (const link of links) {
      if (link.hash === `#/${path}`) link.setAttribute("aria-current", "page");
      else link.removeAttribute("aria-current");
    }
  },
};

addEventListener("keydown", (event) => {
  const isTyping = event.target instanceof Element && event.target.closest("input, textarea, select, [contenteditable]");
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.altKey || isTyping || stored("kmsd shortcuts") === "off") return;
  const search = /** @type {HTMLInputElement | null} */ (document.querySelector("main input[type=search]"));
  if (!search || document.querySelector("dialog[open]")) return;
  event.preventDefault();
  search.focus();
  search.select();
});

// MARK: End of the session

export function watchEnd() {
  const left = h("strong", { "aria-hidden": "true" });
  const stay = h("button", { type: "button", class: "small", click: refresh }, "Stay signed in");
  const warning = h("div", { class: "ending", role: "alert" },
    h("span", {}, "Your session expires within a minute. ", left), stay);
  let isOver = false;
  async function refresh() {
    await ask("POST", "/sys/v1/session/refresh").catch((error) => notify(error.message, "bad"));
  }
  watch({
    refresh,
    warn(seconds, isFinal) {
      if (!seconds) return warning.remove();
      stay.hidden = isFinal;
      left.textContent = `${seconds} s`;
      if (!warning.isConnected) front().append(warning);
    },
    ended() {
      warning.remove();
      if (isOver) return;
      isOver = true;
      onSession.end().finally(() => { isOver = false; });
    },
  });
  // Another tab has signed out.
  addEventListener("storage", () => { if (!user()) location.replace("./"); });
}
