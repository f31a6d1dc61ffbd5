// SPDX-License-Identifier: Apache-2.0
// The users, apps, groups, objects and plugins that approval requests refer to by ID.
import { ask, withIds } from "../api.js";
import { objectsWithIds, versionName } from "../keys/versions.js";

/** @typedef {Awaited<ReturnType<typeof lookUp>>} Known */

/** Further IDs in one request stay without a name, so that a huge request cannot block the page. */
const maxIds = 256;

/** @param {import("../pages/approvals.js").Request[]} requests */
export async function lookUp(requests) {
  const ids = requests.flatMap(({ requester, reviewers, subjects, operation, body }) =>
    JSON.stringify([requester, reviewers, subjects, operation, body]).toLowerCase().match(/[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/g)?.slice(0, maxIds) ?? []);
  const [users, apps, objects, plugins] = await Promise.all([withIds("/sys/v1/users", "user_id", ids), withIds("/sys/v1/apps", "app_id", ids),
    objectsWithIds(ids), requests.some(({ subjects }) => subjects.some(({ plugin }) => plugin)) ? ask("GET", "/sys/v1/plugins") : []]);
  const groups = await withIds("/sys/v1/groups", "group_id", [...ids, ...objects.map((one) => one.group_id), ...apps.flatMap((one) => one.default_group ?? [])]);
  /** @type {Map<string, any>} */
  const items = new Map([...users, ...apps, ...objects, ...plugins, ...groups]
    .map((one) => [one.kid ?? one.user_id ?? one.app_id ?? one.plugin_id ?? one.group_id, one]));
  // A member cannot list other users or groups, so the request itself carries names.
  const names = new Map(requests.flatMap((request) => Object.entries(request.names ?? {})));
  for (const { requester, requester_name: title } of requests) if (title) names.set(requester.user ?? requester.app ?? "", title);
  for (const [id, one] of items) names.set(id, one.kid ? versionName(one) : one.user_email ?? one.name);
  return { names, items };
}
