// What a request of the REST API does, in words, for those who decide on it or read of it:
//
//   deed({ method: "DELETE", operation: "/crypto/v1/keys/…" })    { words: "delete", unnamed: " an object" }

const key = "/crypto/v1/keys/[^/]+";
const exported = "The requester receives the key material, and can use it outside the KMS.";
const permanent = "This takes effect immediately, and cannot be undone.";
const restorable = "This can be undone for seven days.";
const credential = "The requester can then act and vote as this app.";

/**
 * The name of what it is about comes after the words. Without a name, `unnamed` does. Approvers also see `effect`.
 * @type {[method: string, path: string, words: string, unnamed: string, effect?: string][]}
 */
const deeds = [
  ["POST", "/crypto/v1/keys/export", "export", " an object", exported],
  ["POST", "/crypto/v1/keys/rekey", "rotate", " an object"],
  ["POST", "/crypto/v1/keys/replace", "replace", " an object"],
  ["POST", "/crypto/v1/keys/copy", "copy", " an object"],
  ["POST|PUT", "/crypto/v1/keys", "add an object to", " a group"],
  ["GET", key, "read", " an object"],
  ["DELETE", key, "delete", " an object", restorable],
  ["PATCH", key, "change", " an object"],
  ["DELETE", `${key}/private`, "erase the private key of", " an object", restorable],
  ["GET|POST", `${key}/export`, "export", " an object", exported],
  ["POST", `${key}/activate`, "activate", " an object"],
  ["POST", `${key}/revoke`, "revoke", " an object", permanent],
  ["POST", `${key}/scheduled_deletion`, "schedule the deletion of", " an object"],
  ["DELETE", `${key}/scheduled_deletion`, "restore", " an object"],
  ["POST", `${key}/csr`, "sign a CSR with", " a key"],
  ["POST", `${key}/destroy`, "destroy", " an object", restorable],
  ["POST", `(/crypto/v1|${key})/sign`, "sign with", " a key"],
  ["POST", `(/crypto/v1|${key})/encrypt(/init)?`, "encrypt with", " a key"],
  ["POST", `(/crypto/v1|${key})/decrypt(/init)?`, "decrypt with", " a key"],
  ["POST", `(/crypto/v1|${key})/mac`, "compute a MAC with", " a key"],
  ["POST", `(/crypto/v1|${key})/wrapkey`, "wrap a key with", " a key"],
  ["POST", `(/crypto/v1|${key})/unwrapkey`, "unwrap a key with", " a key"],
  ["POST", `(/crypto/v1|${key})/derive`, "derive a key from", " a key"],
  ["POST", "/crypto/v1/agree", "perform key agreement with", " a key"],
  ["POST", "/sys/v1/groups", "create a group", ""],
  ["PATCH", "/sys/v1/groups/[^/]+", "change the group", ""],
  ["DELETE", "/sys/v1/groups/[^/]+", "delete the group", "", permanent],
  ["POST", "/sys/v1/apps", "create an app", ""],
  ["PATCH", "/sys/v1/apps/[^/]+", "change the app", ""],
  ["DELETE", "/sys/v1/apps/[^/]+", "delete the app", "", permanent],
  ["GET", "/sys/v1/apps/[^/]+/credential", "read the API key of", " an app", credential],
  ["POST", "/sys/v1/apps/[^/]+/reset_secret", "replace the API key of", " an app", credential],
  ["POST", "/sys/v1/users(/invite)?", "create a user", ""],
  ["PATCH", "/sys/v1/users/[^/]+", "change the user", ""],
  ["DELETE", "/sys/v1/users/[^/]+(/accounts)?", "remove the user", ""],
  ["DELETE", "/sys/v1/users/[^/]+/totp", "reset the second factor of", " a user"],
  ["POST", "/sys/v1/plugins/[^/]+", "run the plugin", ""],
  ["GET", "/sys/v1/logs(/totals)?", "read the audit log", ""],
];

/**
 * Whether `approval_policy` in a request removes the policy.
 * @param {unknown} value
 */
export const isRemoval = (value) => ['"remove"', "{}"].includes(JSON.stringify(value).toLowerCase());

/**
 * null: there are no words for it here.
 * @param {{ method: string, operation: string, body?: any }} request
 */
export function deed({ method, operation, body }) {
  const path = operation.split("?")[0];
  if (method === "PATCH" && path.startsWith("/sys/v1/groups/") && body?.approval_policy) {
    return { words: `${isRemoval(body.approval_policy) ? "remove" : "change"} the approval policy of the group`, unnamed: "" };
  }
  const found = deeds.find(([methods, pattern]) => new RegExp(`^(${methods}) ${pattern}$`).test(`${method} ${path}`));
  if (!found) return null;
  // The only parameter of a deletion is `now`.
  return { words: found[2], unnamed: found[3], effect: found[4] === restorable && path !== operation ? permanent : found[4] };
}
