// The pages, their addresses, and what surrounds them. A page is one file in pages/ and one line in `pages`: a function that
// gets its place in the address and answers, when its data is there, with what to show:
//
//   export async function groups(place) { … return view(heading("Groups", …), list.element); }
//
// What it throws is shown in its place. Links are plain: h("a", { href: "#/groups?q=web" }, …).
import { onSession, Refusal } from "./api.js";
import { complaint, leave } from "./dialog.js";
import { h, put } from "./dom.js";
import { frame, watchEnd } from "./frame.js";
import { backTo, heading, notify, view } from "./parts.js";
import { requireOwnPassword } from "./password.js";
import { user } from "./session.js";
import { app } from "./pages/app.js";
import { apps } from "./pages/apps.js";
import { approvals } from "./pages/approvals.js";
import { audit } from "./pages/audit.js";
import { fleet } from "./pages/fleet.js";
import { group } from "./pages/group.js";
import { groups } from "./pages/groups.js";
import { key } from "./pages/key.js";
import { keys } from "./pages/keys.js";
import { newKey } from "./pages/newkey.js";
import { overview } from "./pages/overview.js";
import { plugins } from "./pages/plugins.js";
import { server } from "./pages/server.js";
import { signIn } from "./pages/signin.js";
import { site } from "./pages/site.js";
import { users } from "./pages/users.js";

/**
 * @typedef {object} Place
 * @property {string} id              what stands for * in the address, or ""
 * @property {URLSearchParams} query  what follows its question mark
 * @property {(changes: Record<string, string | null>) => void} note  writes to the query and leaves the page as it is
 */
/** @typedef {(place: Place) => Promise<Node>} Page */

/**
 * Those with a title are in the navigation.
 * @type {{ path: string, show: Page, title?: string, icon?: import("./dom.js").Icon }[]}
 */
const pages = [
  { path: "overview", show: overview, title: "Overview", icon: "overview" },
  { path: "fleet", show: fleet, title: "Sites & Servers", icon: "fleet" },
  { path: "fleet/site", show: site },
  { path: "fleet/server", show: server },
  { path: "keys", show: keys, title: "Security Objects", icon: "keys" },
  { path: "keys/new", show: newKey },
  { path: "keys/*", show: key },
  { path: "apps", show: apps, title: "Apps", icon: "apps" },
  { path: "apps/*", show: app },
  { path: "groups", show: groups, title: "Groups", icon: "groups" },
  { path: "groups/*", show: group },
  { path: "users", show: users, title: "Users", icon: "users" },
  { path: "plugins", show: plugins, title: "Plugins", icon: "plugins" },
  { path: "approvals", show: approvals, title: "Approvals", icon: "approvals" },
  { path: "audit", show: audit, title: "Audit Log", icon: "audit" },
];

const main = h("main", { id: "main", tabindex: -1 });
let turn = 0;

/** @returns {{ path: string, query: URLSearchParams }} */
function address() {
  const [path, query] = location.hash.replace(/^#\/?/, "").split("?");
  return { path: path || "overview", query: new URLSearchParams(query) };
}

/**
 * What stands in the place of a page that cannot be shown, and how to go on.
 * @param {unknown} error
 * @param {string} path
 */
function failure(error, path) {
  const [first, id] = path.split("/");
  const list = id ? pages.find((page) => page.path === first) : null;
  const back = list?.title ? backTo(list.title, `#/${first}`) : null;
  if (back && error instanceof Refusal && error.status === 404) {
    return view(back, heading("Not found"),
      h("p", {}, "This item was deleted, or is in a group that you cannot access."),
      h("p", {}, h("a", { href: `#/audit?object=${id}` }, "View its audit records")));
  }
  return view(back, heading("Could not load this page"), h("p", { class: "problem" }, ...complaint(error)),
    h("p", {}, h("button", { type: "button", click: show }, "Try again")));
}

async function show() {
  const mine = ++turn;
  const { path, query } = address();
  const [first, second] = path.split("/");
  const page = pages.find((page) => page.path === path) ?? pages.find((page) => second && page.path === `${first}/*`);
  const place = { id: second ?? "", query, note(/** @type {Record<string, string | null>} */ changes) {
    for (const [name, value] of Object.entries(changes)) {
      if (value) query.set(name, value);
      else query.delete(name);
    }
    const text = query.toString();
    history.replaceState(null, "", `#/${path}${text && `?${text}`}`);
  } };
  /** @type {Node} */
  let content;
  try {
    await requireOwnPassword();
    main.setAttribute("aria-busy", "true");
    content = page ? await page.show(place) : view(heading("Page not found"), h("a", { href: "#/overview" }, "Overview"));
  } catch (error) {
    content = failure(error, path);
  }
  // The reader has gone on to another page meanwhile.
  if (mine !== turn) return;
  const isFirst = !main.hasChildNodes();
  put(main, content);
  main.removeAttribute("aria-busy");
  frame.mark(first);
  const title = main.querySelector("h1");
  document.title = `${title?.textContent ?? "Console"} – kmsd`;
  scrollTo(0, 0);
  if (!isFirst && !document.querySelector("dialog[open]")) title?.focus({ preventScroll: true });
}

async function start() {
  if (!user()) await signIn("");
  frame.build(pages, main);
  watchEnd();
  addEventListener("hashchange", () => {
    leave();
    show();
  });
  await show();
}

/** @type {Promise<void> | null} */
let signingIn = null;
onSession.end = () => {
  signingIn ??= signIn("Your session has expired. Sign in to continue.").finally(() => { signingIn = null; });
  signingIn.then(requireOwnPassword).catch((error) => notify(error.message, "bad"));
  return signingIn;
};

start();
