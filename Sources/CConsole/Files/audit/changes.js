// The changed fields at the end of an audit message, as `AuditSnapshot` in kmsd writes them:
//
//   App "www" updated: enabled from true to false; groups.ID from 'all' to ['SIGN']
import { exact, time } from "../dates.js";
import { h } from "../dom.js";
import { quoted } from "../words.js";

/** A text in single quotes, or any other character but the separator. */
const unit = String.raw`(?:'(?:[^'\\]|\\.)*'|[^';])`;
const update = new RegExp(String.raw`^((?:${quoted}|[^":])*): ([a-z]\w*(?:\.| from | changed)[^"]*)$`, "s");
const change = new RegExp(`^(${unit}+?) from (${unit}+?) to (${unit}+)$`, "s");

/** @type {Map<string, string>} */
const labels = new Map([["key_ops", "Key operations"], ["deactivation_date", "Expires"], ["group_id", "Group"], ["account_role", "Role"],
  ["scheduled_deletion.date", "Deletion date"], ["totp_required", "Two-factor authentication required"], ["links.replacement", "Newer version"]]);

/** @param {string} path @param {Map<string, string>} [names] */
function label(path, names) {
  const [first, id] = path.split(".");
  if (first === "groups" && id) return `Permissions in ${names?.get(id) ?? id}`;
  return labels.get(path) ?? first.charAt(0).toUpperCase() + first.slice(1).replaceAll("_", " ") + path.slice(first.length);
}

/** @param {string} path @param {string} text @param {Map<string, string>} [names] */
function value(path, text, names) {
  const inner = text.slice(1, -1);
  const date = /^(\w+_|scheduled_deletion\.)date$/.test(path) && text !== "none" && time(inner);
  if (date) return exact(date);
  if (/^(group_id|default_group)$/.test(path)) return names?.get(inner) ?? text;
  return /^\['[A-Z_', ]+\]$/.test(text) ? inner.replaceAll("'", "") : text;
}

/**
 * Splits a message into its sentence and one line for each change.
 * @param {string} message
 * @param {Map<string, string>} [names]  of groups, by ID
 */
export function splitChanges(message, names) {
  const [, summary = message, list = ""] = message.match(update) ?? [];
  const changes = (list.match(new RegExp(`${unit}+`, "gs")) ?? []).map((entry) => {
    const [, path, before, after] = entry.trim().match(change) ?? [];
    if (!path) return h("small", { class: "change" }, entry);
    return h("small", { class: "change" }, h("bdi", {}, label(path, names)), ": ", h("bdi", {}, value(path, before, names)), " → ",
      h("bdi", {}, value(path, after, names)));
  });
  return { summary, changes };
}
