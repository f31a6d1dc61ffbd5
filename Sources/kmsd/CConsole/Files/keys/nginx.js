// SPDX-License-Identifier: Apache-2.0
// The NGINX configuration of a private key: its key reference, or libp11's directive.
import { utf8 } from "../api.js";
import { h, icon } from "../dom.js";
import { save } from "../export.js";
import { siteAddress } from "../fleet/reports.js";
import { code, panel, tabs } from "../parts.js";
import { keyNames, percentEncoded } from "./names.js";
import { keyName } from "./versions.js";

/** @typedef {import("../pages/keys.js").SecurityObject} SecurityObject */

/**
 * The directives for an RSA key that allows one padding. OpenSSL chooses the signature scheme without asking the key.
 * @param {SecurityObject} key
 */
function paddingDirectives({ rsa }) {
  const padding = rsa?.signature_policy?.length === 1 && rsa.signature_policy[0].padding;
  if (!padding) return [];
  if (!padding.PSS) return ["ssl_conf_command SignatureAlgorithms RSA+SHA256;", "ssl_protocols TLSv1.2;"];
  return [`ssl_conf_command SignatureAlgorithms rsa_pss_rsae_${padding.PSS.mgf?.mgf1?.hash?.match(/^\w+$/)?.[0].toLowerCase() ?? "sha256"};`];
}

/**
 * A site has one file for both directives, whatever its key's version.
 * @param {SecurityObject} key
 */
export function sitePanel(key) {
  const path = `/etc/nginx/kms/${keyName(key)}.pem`;
  const file = /^[\w./-]+$/.test(path) ? path : `"${path.replace(/["\\]/g, "\\$&")}"`;
  return panel("NGINX configuration",
    h("p", {}, "This key belongs to a site. Add these lines to the server block; ", h("code", {}, "kmsctl nginx sync"), " writes the file, and keeps it current."),
    code([`ssl_certificate     ${file};`, `ssl_certificate_key ${file};`, ...paddingDirectives(key)].join("\n"), "Copy nginx configuration"),
    h("a", { href: siteAddress(keyName(key)) }, "View the site and its servers"));
}

/** @param {SecurityObject} key */
export async function nginxPanel(key) {
  const { reference, libp11 } = await keyNames(key);
  // kmsctl suggests the same file name. It needs no quotes in nginx.conf.
  const encoded = percentEncoded(utf8(key.name)).replace(/[%~]/g, "_");
  const stem = `kms-${encoded.length <= 200 ? encoded : key.kid}`;
  const directives = (/** @type {string} */ value) => code([`ssl_certificate     /etc/nginx/${stem}.crt;`, `ssl_certificate_key ${value};`,
    "ssl_ciphers         HIGH:!aNULL:!kRSA;", "ssl_session_cache   shared:tls:10m;", ...paddingDirectives(key)].join("\n"), "Copy nginx configuration");
  return panel("NGINX configuration", tabs("NGINX setup", {
    "Key reference": [
      h("p", {}, "Install the NGINX module. Save the key reference and your certificate chain in /etc/nginx, and add these lines to the server block."),
      h("div", { class: "actions" }, h("button", { type: "button", class: "small", click: () => save(`${stem}.key`, reference, "application/octet-stream") },
        icon("save"), "Download key reference")),
      directives(`/etc/nginx/${stem}.key`),
      h("p", { class: "quiet" }, "The reference contains no secret. If kms-pkcs11.conf sets a slot label, use ", h("code", {}, "kmsctl key reference"), " instead."),
    ],
    libp11: ["RSA", "EC"].includes(key.obj_type)
      ? [h("p", {}, "Use these lines if openssl.cnf loads libp11's engine. Each signature then blocks the worker."), directives(libp11)]
      : [h("p", {}, "OpenSSL engines cannot load this type of key. Use a key reference.")],
  }));
}
