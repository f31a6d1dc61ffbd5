// SPDX-License-Identifier: Apache-2.0
// What an approval request would change, with names. Every field of its body and query gets a row. The server has not validated
// the body yet, so it can be any JSON.
import { label } from "../audit/changes.js";
import { exact, time } from "../dates.js";
import { isRemoval } from "../deed.js";
import { h } from "../dom.js";
import { facts, name } from "../parts.js";
import { approvers, inWords, votes } from "../policy.js";

/** @typedef {import("../dom.js").Child} Child */
/** @typedef {import("../policy.js").Policy} Policy */
/** @typedef {import("./subjects.js").Known} Known */

/** @param {unknown} value @returns {value is Record<string, any>} */
const isRecord = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/**
 * Whether it is a policy without any field that `policyRows` would omit.
 * @param {unknown} value
 * @returns {value is Policy}
 */
function isPolicy(value) {
  if (!isRecord(value) || Object.keys(value).length !== 1) return false;
  if (!isRecord(value.quorum)) return typeof (value.user ?? value.app) === "string";
  const { n = 1, members, require_2fa: needsCode, require_password: needsPassword, ...rest } = value.quorum;
  return Number.isInteger(n) && Array.isArray(members) && members.every(isPolicy) && !needsCode && !needsPassword && !Object.keys(rest).length;
}

/** @param {string | undefined} before @param {string} after */
const transition = (before, after) => h("span", {},
  ...(before === undefined || before === after ? [] : [h("bdi", {}, before), " → "]),
  h(before === after ? "span" : "strong", {}, h("bdi", {}, after)), before === after && h("span", { class: "quiet" }, " (unchanged)"));

/**
 * @param {Policy | null | undefined} before  undefined if it is unknown
 * @param {Policy | null} after
 * @param {Known} known
 * @returns {[string, Child][]}
 */
function policyRows(before, after, known) {
  /** @param {Policy} one @returns {string} */
  const spelled = ({ quorum, user, app }) => (quorum ? `${quorum.n ?? quorum.members.length} of (${quorum.members.map(spelled).join(", ")})`
    : `${known.names.get((user ?? app ?? "").toLowerCase()) ?? user ?? app} (${user ? "user" : "app"})`);
  const quorum = (/** @type {Policy | null} */ policy) => (!policy ? "no approval required" : votes(policy) ? inWords(policy) : spelled(policy));
  const [old, fresh] = [before, after].map((policy) => new Map(approvers(policy).map((one) => [JSON.stringify(one).toLowerCase(), one])));
  /** @param {[string, Policy][]} some @param {string} kind */
  const list = (some, kind) => some.length > 0 && h("ul", { class: `plain-list ${kind}` }, ...some.map(([, one]) => h("li", {}, name(spelled(one)))));
  return [
    ["Quorum", transition(before === undefined ? undefined : quorum(before), quorum(after))],
    ["Approvers removed", list([...old].filter(([id]) => !fresh.has(id)), "removed")],
    [before === undefined ? "Approvers" : "Approvers added", list([...fresh].filter(([id]) => !old.has(id)), before === undefined ? "" : "added")],
    ["Approvers kept", list([...fresh].filter(([id]) => old.has(id)), "")],
  ];
}

/**
 * A value in words.
 * @param {string} field
 * @param {unknown} value
 * @param {Map<string, string>} known  names by ID
 * @returns {string}
 */
function shown(field, value, known) {
  // Free text stays as it is, even if it looks like an ID.
  const names = /(^|_)(name|description|metadata)$/.test(field) ? new Map() : known;
  const named = (/** @type {string} */ text) => names.get(text.toLowerCase()) ?? text;
  /** @param {string} key @param {unknown} one */
  const inner = (key, one) => (one && typeof one === "object" ? `(${shown(key, one, names)})` : shown(key, one, names));
  if (Array.isArray(value)) return value.map((one) => inner(field, one)).join(", ") || "empty";
  if (isRecord(value) && field === "key" && ["kid", "name"].includes(Object.keys(value).join())) return inner(...Object.entries(value)[0]);
  if (isRecord(value)) return Object.entries(value).map(([key, one]) => `${named(key)}: ${inner(key, one)}`).join("; ") || "empty";
  if (typeof value === "boolean") return value ? "yes" : "no";
  if (typeof value === "number" && ["delay_seconds", "credential_migration_period"].includes(field)) {
    const [count, unit] = value % 86_400 ? [value, "second"] : [value / 86_400, "day"];
    return `${count} ${unit}${count === 1 ? "" : "s"}`;
  }
  if (typeof value !== "string") return String(value ?? "none");
  const date = field.endsWith("_date") && /^\d{8}T/.test(value) && time(value);
  return date ? exact(date) : named(value) || "empty";
}

/** The fields that the API omits while they have no value. */
const optional = ["description", "deactivation_date", "activation_date", "custom_metadata"];

/**
 * @param {import("../pages/approvals.js").Request} request
 * @param {boolean} isOpen  whether it can still run. Only then are today's values the old ones.
 * @param {Known} known
 */
export function changes({ method, operation, body, policies, current: reported }, isOpen, known) {
  const [path, ...query] = operation.split("?");
  const [, , list, id = ""] = path.toLowerCase().split("/").filter(Boolean);
  const isUpdate = method === "PATCH";
  const current = isUpdate && isOpen ? known.items.get(id) ?? reported : undefined;
  /** @type {[string, Child][]} */
  const rows = [...new URLSearchParams(query.join("?"))].map(([key, value]) => [`Parameter ${key}`, transition(undefined, shown(key, value, known.names))]);
  for (const [field, value] of Object.entries(isRecord(body) ? body : body === undefined ? {} : { body })) {
    if (isUpdate && list === "groups" && field === "approval_policy" && (isRemoval(value) || isPolicy(value))) {
      const after = isRemoval(value) ? null : value;
      rows.push(...policyRows(isOpen ? policies?.[id] ?? (current && (current.approval_policy ?? null)) : undefined, after, known));
    } else if (isUpdate && value === null && field !== "deactivation_date") {
      rows.push([label(field), "null"]);
    } else {
      const hasOld = current && (Object.hasOwn(current, field) || optional.includes(field));
      rows.push([label(field), transition(hasOld ? shown(field, current[field], known.names) : undefined, shown(field, value, known.names))]);
    }
  }
  return rows.length > 0 && facts(rows);
}
