// SPDX-License-Identifier: Apache-2.0
// The forms of kmsd's audit messages that the console reads. `AuditVerb` and `AuditSnapshot` write them.
import { quoted } from "../words.js";

export const refusal = new RegExp(String.raw`^(\w+ ${quoted} was refused \S+ \S+(?: on ${quoted})?): (?:Requested operation is not allowed: )?(.+)$`, "s");

/** A text in single quotes, or any other character but the separator. */
export const unit = String.raw`(?:'(?:[^'\\]|\\.)*'|[^';])`;
export const update = new RegExp(String.raw`^((?:${quoted}|[^":])*): ([a-z]\w*(?:\.| from | changed)[^"]*)$`, "s");
export const change = new RegExp(`^(${unit}+?) from (${unit}+?) to (${unit}+)$`, "s");
