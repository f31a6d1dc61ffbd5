// Folds repeated key operations of the audit log into one row.

/** @typedef {import("../log.js").Hit} Hit */
/**
 * @typedef {object} Run
 * @property {Hit} newest
 * @property {Hit} oldest
 * @property {number} count
 * @property {boolean} [reachesEnd]  older records may belong to it
 */

/** @param {Hit} hit @returns {Run} */
export const single = (hit) => ({ newest: hit, oldest: hit, count: 1 });

/**
 * Servers sign in turns, so a run continues past other key operations. Any other event, or a new day, ends it.
 * @param {Hit[]} hits  newest first
 */
export function fold(hits) {
  /** @type {Run[]} */
  const runs = [];
  /** @type {Map<string, Run>} */
  const open = new Map();
  for (const hit of hits) {
    const { action_type: type, message, actor_id: actor, object_id: object, client_ip: client, time } = hit._source;
    const key = JSON.stringify([message, actor, object, client, new Date(time).toDateString()]);
    const run = open.get(key) ?? { ...single(hit), count: 0 };
    if (run.count++ === 0) runs.push(run);
    run.oldest = hit;
    if (type === "CRYPTOOPERATION") open.set(key, run);
    else open.clear();
  }
  for (const run of open.values()) run.reachesEnd = true;
  return runs;
}
