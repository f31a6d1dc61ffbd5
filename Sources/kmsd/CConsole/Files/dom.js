// Makes elements. Pages build all that they show with `h`, and text becomes a text node, so the name that somebody gave to
// a key or an app never becomes markup:
//
//   h("p", { class: "quiet" }, "Used by ", h("a", { href: "#/apps" }, app.name))
//   h("button", { type: "button", click: () => save() }, icon("plus"), "Save")
//
// A function among the properties listens to the event of that name. null, undefined and false are left out, among the
// properties and among the children.

/** @typedef {string | number | Node | null | undefined | false} Child */
/** @typedef {Record<string, string | number | boolean | null | undefined | ((event: any) => void)>} Properties */

/**
 * @template {Element} T
 * @param {T} element
 * @param {Properties} properties
 * @param {Child[]} children
 */
function fill(element, properties, children) {
  for (const [name, value] of Object.entries(properties)) {
    if (typeof value === "function") element.addEventListener(name, value);
    else if (value === true) element.setAttribute(name, "");
    else if (value !== false && value != null) element.setAttribute(name, String(value));
  }
  put(element, ...children);
  return element;
}

/**
 * Gives an element other children.
 * @param {Element} element
 * @param {...Child} children
 */
export function put(element, ...children) {
  const nodes = [];
  for (const child of children) {
    if (child != null && child !== false) nodes.push(child instanceof Node ? child : String(child));
  }
  element.replaceChildren(...nodes);
}

/**
 * An HTML element.
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Properties} [properties]
 * @param {...Child} children
 * @returns {HTMLElementTagNameMap[K]}
 */
export function h(tag, properties = {}, ...children) {
  return fill(document.createElement(tag), properties, children);
}

/**
 * An SVG element.
 * @template {keyof SVGElementTagNameMap} K
 * @param {K} tag
 * @param {Properties} [properties]
 * @param {...Child} children
 * @returns {SVGElementTagNameMap[K]}
 */
export function s(tag, properties = {}, ...children) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), properties, children);
}

const shapes = {
  overview: "M4 4h7v9H4zM14 4h6v5h-6zM14 12h6v8h-6zM4 16h7v4H4z",
  keys: "M12.5 15.5a4 4 0 1 1-8 0 4 4 0 0 1 8 0zM11.4 12.6 20 4M16.5 7.5l3 3",
  fleet: "M4 4.5h16v6H4zM4 13.5h16v6H4zM7.5 7.5h.01M7.5 16.5h.01M12 7.5h4.5M12 16.5h4.5",
  apps: "M4 5h16v14H4zM8 10l2.5 2.2L8 14.5M13 15h3.5",
  groups: "M3.5 18.5v-13h6l2 2.5h9v10.5z",
  users: "M9 11a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7zM3 20c0-3.6 2.4-6 6-6s6 2.4 6 6M16 4.4a3.5 3.5 0 0 1 0 6.2M18 14.6c2 .9 3 2.8 3 5.4",
  approvals: "M20.5 12a8.5 8.5 0 1 1-17 0 8.5 8.5 0 0 1 17 0zM8.2 12.3l2.6 2.6 5-5.2",
  plugins: "M9 3.5V8M15 3.5V8M6 8h12v3.5a6 6 0 0 1-12 0zM12 17.5V21",
  audit: "M6 3.5h12v17H6zM9 8h6M9 12h6M9 16h3.5",
  back: "M15 5l-7 7 7 7",
  close: "M6 6l12 12M18 6 6 18",
  copy: "M9 9h11v11H9zM15 9V4H4v11h5",
  file: "M6 3.5h8l4.5 4.5v12.5H6zM14 3.5V8h4.5",
  menu: "M4 7h16M4 12h16M4 17h16",
  more: "M5.5 12h.01M12 12h.01M18.5 12h.01",
  out: "M14 4H5v16h9M10 12h10M16.5 8.5 20 12l-3.5 3.5",
  plus: "M12 5v14M5 12h14",
  save: "M12 4v11M7.5 11l4.5 4.5 4.5-4.5M5 20h14",
  search: "M17 11a6 6 0 1 1-12 0 6 6 0 0 1 12 0zM15.5 15.5 20 20",
  theme: "M12 4a8 8 0 1 0 8 8 6 6 0 0 1-8-8z",
  warning: "M12 4 2.8 19.5h18.4zM12 10v4.5M12 17h.01",
};

/** @typedef {keyof typeof shapes} Icon */

/**
 * A picture beside words; whoever cannot see it misses nothing.
 * @param {Icon} name
 */
export const icon = (name) =>
  s("svg", { viewBox: "0 0 24 24", class: `icon icon-${name}`, "aria-hidden": "true" }, s("path", { d: shapes[name] }));
