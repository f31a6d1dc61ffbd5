// SPDX-License-Identifier: Apache-2.0
// How PKCS#11 programs name an object.
import { h } from "../dom.js";
import { copyButton, facts, panel } from "../parts.js";
import { tokenNames } from "./names.js";

/** @param {import("../pages/keys.js").SecurityObject} object */
export async function tokenPanel(object) {
  const { label, id, uri } = await tokenNames(object);
  return panel("PKCS#11",
    facts([["Label", h("code", {}, label)], ["CKA_ID", id && h("code", {}, id)], ["URI", uri && h("code", {}, uri)]]),
    h("div", { class: "actions" }, copyButton("Copy label", () => label, "small"),
      id && copyButton("Copy CKA_ID", () => id, "small"), uri && copyButton("Copy URI", () => uri, "small")));
}
