// Sentences of the KMS in the words of people. Programs compare its refusals and search its log, so these keep the words of
// the API; the console translates them here:
//
//   inWords("sobject already exists")                  "A security object with this name already exists. …"
//   parts('App "a \"b\"" signed with "key"')           words and names in turn: "App ", 'a "b"', " signed with ", "key", ""
import { deed } from "./deed.js";

/** Names stand in quotation marks, with a backslash before those of their own. */
export const quoted = String.raw`"(?:[^"\\]|\\.)*"`;

/**
 * How the forms call the fields of a request.
 * @type {Record<string, string>}
 */
const fields = {
  name: "Name", description: "Description", value: "File", "credential.certificate": "File", group_id: "Group", key_ops: "Key operations",
  deactivation_date: "Expires", user_email: "Email", user_password: "Password", new_password: "New password", approval_policy: "Approver",
  dns_names: "DNS names", ip_addresses: "IP addresses",
};

/** @type {Record<string, string>} */
const things = {
  sobject: "security object", app: "app", group: "group", plugin: "plugin", user: "user", account: "account", "approval request": "request",
};
const thing = Object.keys(things).join("|");

/** @type {[pattern: RegExp, words: string | ((...found: string[]) => string)][]} */
const translations = [
  [/^Authentication failed: unknown.*/, "Authentication failed: the email or password is wrong, or the user is disabled"],
  [/^user already exists in this account$/, "This user is already in the account"],
  [/^user already exists$/, "A user with this email already exists"],
  [/^user does not exist; .*/, "No user with this email exists on this KMS. Create a new user instead"],
  [new RegExp(`^(${thing}) already exists$`), (_, one) => `${one === "app" ? "An" : "A"} ${things[one]} with this name already exists. Choose another name`],
  [new RegExp(`^(${thing}) does not exist$`), (_, one) => `The ${things[one]} no longer exists`],
  [/; POST …\/revoke ends an object now/, "; revoke the object to deactivate it now"],
  [/\bwas refused (\S+) (\/\S+)( on )?/g, (all, method, path, on) => {
    const found = deed({ method, operation: path });
    return found ? `was not allowed to ${found.words}${on ? " " : found.unnamed}` : all;
  }],
  // The log tells of an approval with the request that it is for.
  [/(the approval request for |the approved )?\b(GET|POST|PUT|PATCH|DELETE) (\/\S+)/g, (all, before, method, path) => {
    const found = deed({ method, operation: path });
    return found ? `the ${before === "the approved " ? "approved " : ""}request to ${found.words}${found.unnamed}` : all;
  }],
  [/\b(ACCOUNT(?:ADMINISTRATOR|MEMBER|AUDITOR)|STATE(?:ENABLED|DISABLED)|PENDINGINVITE)( (?=[A-Z]))?/g, (_, word, more) =>
    word.replace(/^ACCOUNT|^STATE/, "").replace("PENDINGINVITE", "invited").toLowerCase() + (more ? ", " : "")],
  [/\bPreActive\b/g, "Not yet active"],
  [/\bsobject\b/g, "security object"],
];

/**
 * Words and names in turn, of which the first are words.
 * @param {string} sentence
 */
export const parts = (sentence) => sentence
  .replace(/\bField "([\w.]+)"/g, (all, field) => (fields[field] ? `“${fields[field]}”` : all))
  .split(new RegExp(`(${quoted})`, "s")).map((part, index) => index % 2 ? part.slice(1, -1).replace(/\\(["\\])/g, "$1")
    : translations.reduce((text, [pattern, words]) => text.replace(pattern, /** @type {any} */ (words)), part));

/** @param {string} sentence */
export const inWords = (sentence) =>
  parts(sentence).map((part, index) => index % 2 ? `“${part}”` : part).join("").replace(/[^.!?…]$/, "$&.");
