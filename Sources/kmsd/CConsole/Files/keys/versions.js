// SPDX-License-Identifier: Apache-2.0
// The versions of a key. The API stores each as an object, and lists them as one with `fold`.
import { withIds } from "../api.js";
import { time } from "../dates.js";

/** @typedef {import("../pages/keys.js").SecurityObject} SecurityObject */

/** @param {SecurityObject} object */
export const isOlder = (object) => Boolean(object.links?.replacement);

/**
 * The name without the suffix that a rotation adds.
 * @param {SecurityObject} object
 */
export const keyName = (object) => (isOlder(object) ? object.name.replace(/ \(rotated at \d{8}T\d{6}Z(, \d+)?\)$/, "") : object.name);

/** @param {SecurityObject} object */
export const versionDate = (object) => time(object.created_at)?.toLocaleString("sv") ?? "";

/**
 * The name, which for an older version includes its creation time.
 * @param {SecurityObject} object
 */
export const versionName = (object) => (isOlder(object) ? `${keyName(object)} (version of ${versionDate(object)})` : object.name);

/**
 * Whether clients can use it, now or from its activation date.
 * @param {SecurityObject} object
 */
export const isUsable = ({ enabled, state = "Active" }) => enabled && ["Active", "PreActive"].includes(state);

/**
 * The objects with these IDs, in the same order.
 * @param {string[]} ids
 * @returns {Promise<SecurityObject[]>}
 */
export async function objectsWithIds(ids) {
  const found = new Map((await withIds("/crypto/v1/keys", "kid", ids, { show_destroyed: true })).map((one) => [one.kid, one]));
  return ids.flatMap((id) => found.get(id) ?? []);
}

/**
 * The current versions of the keys that these versions or certificates belong to.
 * @param {string[]} ids
 * @returns {Promise<SecurityObject[]>}
 */
export const foldedKeys = (ids) => withIds("/crypto/v1/keys", "kid", ids, { show_destroyed: true, fold: true });

/**
 * All versions and certificates of the key that an object belongs to, the newest first.
 * @param {{ kid: string }} object
 */
export async function family({ kid }) {
  const folded = (await foldedKeys([kid])).at(0)?.folded;
  const [versions, certificates] = await Promise.all([objectsWithIds(folded?.versions ?? []), objectsWithIds(folded?.certificates ?? [])]);
  return { versions, certificates };
}

/**
 * The other versions of a key. Certificates have none that could sign.
 * @param {SecurityObject} object
 */
export async function otherVersions(object) {
  if (object.obj_type === "CERTIFICATE" || !(isOlder(object) || object.links?.replaced)) return [];
  return (await family(object)).versions.filter(({ kid }) => kid !== object.kid);
}
