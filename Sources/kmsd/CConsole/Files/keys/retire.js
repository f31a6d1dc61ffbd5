// Disabling, revoking and deleting a security object, and restoring it. `changed` updates the page afterwards.
import { ask } from "../api.js";
import { exact, time } from "../dates.js";
import { deletion, dialog } from "../dialog.js";
import { h } from "../dom.js";
import { field, notify, select } from "../parts.js";
import { dependents } from "./lastuse.js";
import { stillUsable, versionScope } from "./scope.js";
import { useGuard } from "./site.js";
import { otherVersions, versionName } from "./versions.js";

/** @typedef {import("../pages/keys.js").SecurityObject} SecurityObject */

/** @param {SecurityObject} object */
const path = ({ kid }) => `/crypto/v1/keys/${kid}`;

/** @param {SecurityObject} object */
export const noun = ({ obj_type: type }) => ({ CERTIFICATE: "certificate", SECRET: "secret", OPAQUE: "value" })[type] ?? "key";

/** @param {SecurityObject} object */
export const isDeleted = ({ scheduled_deletion: pending }) => Boolean(pending && !pending.keeps_object);

/** @param {SecurityObject} object */
export const deletionTime = (object) => exact(Number(time(object.scheduled_deletion?.date)));

/** @param {SecurityObject} object @param {boolean} enabled @param {() => unknown} changed */
async function setEnabled(object, enabled, changed) {
  await ask("PATCH", path(object), { body: { enabled } });
  notify(`“${versionName(object)}” is ${enabled ? "enabled" : "disabled"}.`);
  changed();
}

/** @param {SecurityObject} object @param {() => unknown} changed */
async function disable(object, changed) {
  const scope = await versionScope(object, "Disable", (one) => one.enabled && one.state !== "Destroyed");
  dialog(`Disable “${versionName(object)}”?`, [
    await dependents(object), h("p", {}, "Clients that use it will fail immediately. You can enable it again at any time."), scope.element,
  ], { action: "Disable", danger: true, async submit() {
    notify(`${await scope.apply((one) => ask("PATCH", path(one), { body: { enabled: false } }))} is disabled.`);
    changed();
  } });
}

/** @param {SecurityObject} object */
export const canRevoke = (object) => !isDeleted(object) && !["Destroyed", "Compromised"].includes(object.state ?? "Active");

/** @param {SecurityObject} object @param {() => unknown} changed */
export async function revoke(object, changed) {
  const scope = await versionScope(object, "Revoke", canRevoke);
  const guard = useGuard(object);
  dialog(`Revoke “${versionName(object)}”?`, [
    await dependents(object),
    h("p", {}, object.obj_type === "CERTIFICATE" ? "This deactivates the certificate in the KMS. Clients trust it until it expires or your CA revokes it."
      : "A revoked key can no longer sign or encrypt. It can still verify and decrypt."),
    field("Reason", select({ name: "code" }, [["Superseded", "Superseded"], ["CessationOfOperation", "No longer needed"],
      ["KeyCompromise", "Key compromised"], ["PrivilegeWithdrawn", "Privilege withdrawn"], ["Unspecified", "Unspecified"]])),
    scope.element, guard.element,
  ], { action: "Revoke", danger: true, async submit(form) {
    if (form.get("code") !== "KeyCompromise") await guard.check(scope.isAll());
    notify(`${await scope.apply((one) => ask("POST", `${path(one)}/revoke`, { body: { code: form.get("code") } }))} was revoked.`);
    changed();
  } });
}

/** @param {SecurityObject} object @param {() => unknown} changed */
async function restore(object, changed) {
  const { enabled } = await ask("DELETE", `${path(object)}/scheduled_deletion`);
  notify(`“${versionName(object)}” was restored${enabled ? "" : ", and is still disabled"}.`);
  changed();
}

/**
 * Null unless the object or its key material is deleted.
 * @param {SecurityObject} object
 * @param {() => unknown} changed
 */
export const restoration = (object, changed) => (object.scheduled_deletion ? { title: "Restore", act: () => restore(object, changed) } : null);

/**
 * Disable or Enable; null for a deleted or destroyed object.
 * @param {SecurityObject} object
 * @param {() => unknown} changed
 * @returns {import("../dialog.js").Item | null}
 */
export function toggle(object, changed) {
  if (isDeleted(object) || object.state === "Destroyed") return null;
  return object.enabled ? { title: "Disable", act: () => disable(object, changed) } : { title: "Enable", act: () => setEnabled(object, true, changed) };
}

/** @param {SecurityObject} object @param {() => unknown} changed */
export async function scheduleDeletion(object, changed) {
  const scope = await versionScope(object, "Delete", () => true);
  let scheduled = object;
  dialog(`Delete “${versionName(object)}”?`, [
    await dependents(object),
    h("p", {}, "Clients that use it will fail immediately, and its name becomes free. Until the waiting period ends, you can find it",
      " with the state filter “Deleted”, and restore it. After that, it is erased permanently."),
    field("Waiting period in days", h("input", { name: "days", type: "number", min: 1, max: 365, value: 7, required: true })),
    scope.element,
  ], { action: "Delete", danger: true, async submit(form) {
    const subject = await scope.apply(async (one) => {
      scheduled = await ask("POST", `${path(one)}/scheduled_deletion`, { body: { delay_seconds: Number(form.get("days")) * 86_400 } });
    });
    notify(`${subject} was deleted. You can restore it until ${deletionTime(scheduled)}.`);
    changed();
  } });
}

/**
 * The question before a step that erases one version.
 * @param {SecurityObject} object
 * @param {Omit<Parameters<typeof deletion>[0], "name" | "notice">} step
 */
async function erasure(object, step) {
  const guard = useGuard(object);
  const facts = isDeleted(object) ? [] : [await dependents(object), stillUsable(await otherVersions(object))];
  deletion({ ...step, name: versionName(object), notice: h("div", { class: "fields" }, ...facts, guard.element), async remove() {
    await guard.check();
    await step.remove();
  } });
}

/** @param {SecurityObject} object */
export const deleteNow = (object) => erasure(object, {
  sentence: "This skips the waiting period, and cannot be undone.",
  async remove() {
    await ask("DELETE", `${path(object)}?now=true`);
    notify(`“${versionName(object)}” was deleted.`);
    location.replace("#/keys");
  },
});

/** @param {SecurityObject} object @param {() => unknown} changed */
export const destroy = (object, changed) => erasure(object, {
  action: "Destroy",
  instead: object.enabled ? { title: "Disable instead", act: () => setEnabled(object, false, changed) } : undefined,
  sentence: `The ${noun(object)} stops working immediately, and is erased permanently after seven days. The object's name and history are kept.`,
  async remove() {
    await ask("POST", `${path(object)}/destroy`);
    changed();
  },
});
