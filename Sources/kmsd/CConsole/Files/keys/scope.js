// SPDX-License-Identifier: Apache-2.0
// The choice between one version and all versions, in dialogs that stop a key.
import { time, when } from "../dates.js";
import { h } from "../dom.js";
import { name } from "../parts.js";
import { isOlder, isUsable, keyName, otherVersions, versionName } from "./versions.js";

/** @typedef {import("../pages/keys.js").SecurityObject} SecurityObject */

/**
 * A warning that names the usable ones among a key's other versions; false if there are none.
 * @param {SecurityObject[]} others
 */
export function stillUsable(others) {
  const usable = others.filter(isUsable);
  const verb = usable.every((one) => one.key_ops.includes("SIGN")) ? "sign" : "be used";
  return usable.length > 0 && h("div", { class: "banner warn" }, h("ul", { class: "plain-list" },
    h("li", {}, h("strong", {}, `${usable.length} other ${usable.length === 1 ? "version" : "versions"} can still ${verb}:`)),
    ...usable.map((one) => h("li", {}, h("a", { href: `#/keys/${one.kid}` }, name(versionName(one)), !isOlder(one) && " (current version)"),
      ...(time(one.lastused_at) ? [", last used ", when(time(one.lastused_at))] : [", never used"])))));
}

/**
 * @param {SecurityObject} object
 * @param {string} verb  "Disable"
 * @param {(version: SecurityObject) => boolean} applies  whether the action would change a version
 */
export async function versionScope(object, verb, applies) {
  const others = (await otherVersions(object)).filter(applies);
  const all = h("input", { type: "checkbox" });
  const done = new Set();
  return {
    element: others.length > 0 && h("div", { class: "fields" }, stillUsable(others), h("label", { class: "check" }, all, `${verb} all versions`)),
    isAll: () => all.checked,

    /**
     * Changes each chosen version, even if another one fails. Returns the subject of the success message.
     * @param {(version: SecurityObject) => Promise<unknown>} change
     */
    async apply(change) {
      if (!all.checked) {
        if (!done.has(object)) await change(object);
        return `“${versionName(object)}”`;
      }
      /** @type {[SecurityObject, import("../api.js").Refusal][]} */
      const failures = [];
      for (const version of [object, ...others].filter((one) => !done.has(one))) {
        await change(version).then(() => done.add(version), (error) => failures.push([version, error]));
      }
      if (failures.length === 0) return `Every version of “${keyName(object)}”`;
      const guarded = failures.map(([, error]) => error).filter((error) => error.needsApproval);
      const error = guarded[0] ?? failures[0][1];
      error.message = failures.map(([version, { message }]) => `“${versionName(version)}” is unchanged: ${message}`).join(" ");
      error.requests = guarded.flatMap(({ requests }) => requests);
      throw error;
    },
  };
}
