// The REST API of the KMS, as every other client uses it:
//
//   const group = await ask("POST", "/sys/v1/groups", { body: { name } })
//   const { items, total } = await page("/sys/v1/apps", { limit: 50, offset: 0 })
//
// Whatever the server refuses is thrown as a `Refusal`, whose message is the server's sentence in people's words; the frame and
// the dialogs show it. When the session has ended, `ask` waits until somebody signs in again and then goes on.
import { used, user } from "./session.js";
import { inWords } from "./words.js";

/**
 * @typedef {object} Options
 * @property {unknown} [body]
 * @property {Record<string, unknown>} [query]  null and undefined are left out; objects are sent as JSON
 * @property {string} [authorization]           instead of the session's
 */

export class Refusal extends Error {
  /**
   * @param {number} status  0: there was no answer
   * @param {string} sentence  as the server says it
   * @param {{ method: string, operation: string, body: unknown }} request
   * @param {number} [wait]  seconds after which the server wants to be asked again
   */
  constructor(status, sentence, request, wait = 0) {
    super(inWords(sentence));
    this.sentence = sentence;
    this.status = status;
    /** An action on several objects adds its other refused requests. */
    this.requests = [request];
    this.wait = wait;
  }

  /** The request is possible when others approve it. */
  get needsApproval() { return this.status === 403 && this.sentence === "This operation requires approval"; }
}

/** @type {{ end: () => Promise<void> }} Signs in again; the frame says how. */
export const onSession = { end: () => Promise.reject(new Error("You are not signed in.")) };

/**
 * @param {string} method
 * @param {string} path
 * @param {Options} [options]
 * @returns {Promise<any>} the JSON of the answer, or null
 */
export async function ask(method, path, options = {}) {
  const { body, query = {}, authorization } = options;
  const items = Object.entries(query).filter(([, value]) => value != null)
    .map(([name, value]) => [name, typeof value === "object" ? JSON.stringify(value) : String(value)]);
  const operation = path + (items.length ? `?${new URLSearchParams(items)}` : "");
  const request = { method, operation, body };
  const token = user()?.token;
  const sent = Date.now();
  const response = await fetch(operation, {
    method, credentials: "same-origin", cache: "no-store", redirect: "error",
    // Always, because a browser answers a refusal without it with a window of its own.
    headers: { authorization: authorization ?? `Bearer ${token ?? "none"}` },
    body: body === undefined ? undefined : JSON.stringify(body),
  }).catch(() => {
    throw new Refusal(0, "Cannot reach the KMS. Check that it is running and that the browser trusts its certificate.", request);
  });
  if (response.status === 401 && !authorization) {
    // Another tab may have signed in meanwhile.
    if (user()?.token === token) await onSession.end();
    return ask(method, path, options);
  }
  if (!authorization) used(sent);
  if (!response.ok) {
    const sentence = (await response.text()).trim();
    throw new Refusal(response.status, sentence || `The KMS returned status ${response.status}.`, request,
      Number(response.headers.get("retry-after")) || 0);
  }
  return response.headers.get("content-type")?.startsWith("application/json") ? response.json() : null;
}

/**
 * One page of a list below /sys/v1 (groups, apps, users), and how many there are in all.
 * @param {string} path
 * @param {Record<string, unknown>} query
 * @returns {Promise<{ items: any[], total: number }>}
 */
export async function page(path, query) {
  const { items, metadata } = await ask("GET", path, { query: { ...query, continuation_token: "" } });
  return { items, total: metadata.total_count };
}

/**
 * `filter` of a list: what has a text in one of its fields. null for no text.
 * @param {string} field
 * @param {string} text
 */
export const containing = (field, text) => (text ? { [field]: { $text: { $search: text } } } : null);

/**
 * Combines filters, and skips the empty ones.
 * @param {...(object | null | "")} filters
 */
export const allOf = (...filters) => (filters.some(Boolean) ? { $and: filters.filter(Boolean) } : null);

/** Ids that the server takes in one filter. */
const mostIds = 64;

/**
 * Those of a list that have one of these ids, as far as the reader sees them. This asks for no more than a page shows, however
 * long the list is.
 * @param {string} path
 * @param {string} field  in which the list has the id
 * @param {string[]} ids
 * @param {Record<string, unknown>} [query]
 * @returns {Promise<any[]>}
 */
export async function withIds(path, field, ids, query = {}) {
  const wanted = [...new Set(ids)];
  const parts = [];
  while (wanted.length) parts.push(wanted.splice(0, mostIds));
  const found = parts.map((some) => ask("GET", path, { query: { ...query, filter: { [field]: { $in: some } } } }));
  return (await Promise.all(found)).flat();
}

/** The names of all groups by their ids, and the groups themselves: for a choice. */
export async function allGroups() {
  /** @type {{ group_id: string, name: string, description?: string, approval_policy?: unknown }[]} */
  const groups = [];
  for (let isOver = false; !isOver;) {
    const { items, total } = await page("/sys/v1/groups", { offset: groups.length });
    groups.push(...items);
    isOver = items.length === 0 || groups.length >= total;
  }
  return { groups, names: new Map(groups.map((group) => [group.group_id, group.name])) };
}

/** @param {Uint8Array} bytes */
export function base64(bytes) {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text);
}

/** @param {string} text */
export const utf8 = (text) => new TextEncoder().encode(text);

/**
 * The Authorization header for a user's password.
 * @param {string} email
 * @param {string} password
 */
export const basic = (email, password) => `Basic ${base64(utf8(`${email}:${password}`))}`;
