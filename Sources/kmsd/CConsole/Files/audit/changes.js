// The changed fields at the end of an audit message, as `AuditSnapshot` in kmsd writes them:
//
//   App "www" updated: enabled from true to false; groups.ID from 'all' to ['SIGN']
import { exact, time } from "../dates.js";
import { h } from "../dom.js";
import { parts } from "../words.js";
import { change, unit, update } from "./patterns.js";

/** @type {Map<string, string>} */
const labels = new Map([["key_ops", "Key operations"], ["deactivation_date", "Expires"], ["group_id", "Group"], ["account_role", "Role"],
  ["scheduled_deletion.date", "Deletion date"], ["totp_required", "Two-factor authentication required"], ["links.replacement", "Newer version"],
  ["delay_seconds", "Waiting period"], ["code", "Reason"], ["mod_groups", "Change groups"], ["del_groups", "Remove groups"], ["user_password", "Password"],
  ["deactivate_rotated_key", "Deactivate the old version"], ["credential_migration_period", "Old API key stays valid for"], ["kid", "Key"],
  ["obj_type", "Type"], ["hash_alg", "Hash algorithm"], ["dns_names", "DNS names"], ["ip_addresses", "IP addresses"],
  ["approval_policy.quorum.members", "Approvers"], ["approval_policy.quorum.n", "Required approvals"]]);

/** @param {string} path @param {Map<string, string>} [names] */
export function label(path, names) {
  const [first, id] = path.split(".");
  if (first === "groups" && id) return `Permissions in ${names?.get(id) ?? id}`;
  return labels.get(path) ?? first.charAt(0).toUpperCase() + first.slice(1).replaceAll("_", " ") + path.slice(first.length);
}

/** @param {string} path @param {string} text @param {Map<string, string>} [names] */
function value(path, text, names) {
  const inner = text.slice(1, -1);
  const date = /^(\w+_|scheduled_deletion\.)date$/.test(path) && text !== "none" && time(inner);
  if (date) return exact(date);
  if (/^(group_id|default_group|approval_policy\.(user|app))$/.test(path)) return names?.get(inner) ?? text;
  if (path === "approval_policy.quorum.members") {
    return text.replace(/^\[|\]$/g, "").replace(/\{(user|app) '([\da-f-]{36})'\}/g, (_, kind, id) => `${names?.get(id) ?? id} (${kind})`);
  }
  return /^\['[A-Z_', ]+\]$/.test(text) ? inner.replaceAll("'", "") : text;
}

/**
 * Splits a message into its sentence and one line for each change.
 * @param {string} message
 * @param {Map<string, string>} [names]  of groups, users and apps, by ID
 */
export function splitChanges(message, names) {
  const [, summary = message, list = ""] = message.match(update) ?? [];
  const changes = (list.match(new RegExp(`${unit}+`, "gs")) ?? []).map((entry) => {
    const [, path, before, after] = entry.trim().match(change) ?? [];
    if (!path) return h("small", { class: "change" }, entry);
    if (path === "links.replacement" && after !== "none") {
      // A rotation gives the new version the name that the message ends with.
      const title = parts(summary).at(-2);
      return h("small", { class: "change" }, `${label(path)}: `, h("a", { href: `#/keys/${after.slice(1, -1)}` }, h("bdi", {}, title)));
    }
    return h("small", { class: "change" }, h("bdi", {}, label(path, names)), ": ", h("bdi", {}, value(path, before, names)), " → ",
      h("bdi", {}, value(path, after, names)));
  });
  return { summary, changes };
}
