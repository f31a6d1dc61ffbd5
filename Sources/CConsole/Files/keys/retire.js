// Disabling and deleting a security object, and undoing both. `changed` updates the page afterwards.
import { ask } from "../api.js";
import { exact, time } from "../dates.js";
import { deletion, dialog } from "../dialog.js";
import { h } from "../dom.js";
import { field, notify } from "../parts.js";
import { lastUse } from "./lastuse.js";

/** @typedef {import("../pages/keys.js").SecurityObject} SecurityObject */

/** @param {SecurityObject} object */
const path = ({ kid }) => `/crypto/v1/keys/${kid}`;

/** @param {SecurityObject} object */
export const deletionTime = (object) => exact(Number(time(object.scheduled_deletion?.date)));

/** @param {SecurityObject} object @param {boolean} enabled @param {() => unknown} changed */
async function setEnabled(object, enabled, changed) {
  await ask("PATCH", path(object), { body: { enabled } });
  notify(`“${object.name}” is ${enabled ? "enabled" : "disabled"}.`);
  changed();
}

/** @param {SecurityObject} object @param {() => unknown} changed */
const disable = async (object, changed) => dialog(`Disable “${object.name}”?`, [
  await lastUse(object), h("p", {}, "Clients that use it will fail immediately. You can enable it again at any time."),
], { action: "Disable", danger: true, submit: () => setEnabled(object, false, changed) });

/** @param {SecurityObject} object @param {() => unknown} changed */
async function restore(object, changed) {
  const { enabled } = await ask("DELETE", `${path(object)}/scheduled_deletion`);
  notify(`“${object.name}” was restored${enabled ? "" : ", and is still disabled"}.`);
  changed();
}

/**
 * Restore, Disable or Enable; null for a destroyed object.
 * @param {SecurityObject} object
 * @param {() => unknown} changed
 * @returns {import("../dialog.js").Item | null}
 */
export function toggle(object, changed) {
  if (object.scheduled_deletion) return { title: "Restore", act: () => restore(object, changed) };
  if (object.state === "Destroyed") return null;
  return object.enabled ? { title: "Disable", act: () => disable(object, changed) } : { title: "Enable", act: () => setEnabled(object, true, changed) };
}

/** @param {SecurityObject} object @param {() => unknown} changed */
export const scheduleDeletion = async (object, changed) => dialog(`Delete “${object.name}”?`, [
  await lastUse(object),
  h("p", {}, "It will be disabled immediately, so clients that use it will fail. You can restore it until the waiting period ends.",
    " After that, it is deleted permanently."),
  field("Waiting period in days", h("input", { name: "days", type: "number", min: 1, max: 365, value: 7, required: true })),
], { action: "Schedule deletion", danger: true, async submit(form) {
  const scheduled = await ask("POST", `${path(object)}/scheduled_deletion`, { body: { delay_seconds: Number(form.get("days")) * 86_400 } });
  notify(`“${object.name}” will be deleted on ${deletionTime(scheduled)}.`);
  changed();
} });

/** @param {SecurityObject} object */
export const deleteNow = async (object) => deletion({
  name: object.name, notice: await lastUse(object),
  sentence: "This skips the waiting period, and cannot be undone.",
  async remove() {
    await ask("DELETE", path(object));
    notify(`“${object.name}” was deleted.`);
    location.replace("#/keys");
  },
});

/** @param {SecurityObject} object @param {() => unknown} changed */
export const destroy = async (object, changed) => deletion({
  name: object.name, action: "Destroy", notice: await lastUse(object),
  instead: object.enabled ? { title: "Disable instead", act: () => setEnabled(object, false, changed) } : undefined,
  sentence: "This erases the key material immediately, and cannot be undone. The object's name and history are kept.",
  async remove() {
    await ask("POST", `${path(object)}/destroy`);
    changed();
  },
});
