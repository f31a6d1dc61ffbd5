// The API key of an app. It is fetched when somebody asks for it, since the KMS records each reading, and it is gone with the
// dialog:
//
//   await showKey(app, "App created")
//   replaceKey(app, () => list.reload())
import { ask, base64, utf8 } from "./api.js";
import { dialog } from "./dialog.js";
import { h, icon } from "./dom.js";
import { save } from "./export.js";
import { code, copyButton, field, select, tabs } from "./parts.js";
import { user } from "./session.js";

/** @typedef {{ app_id: string, name: string }} App */

const openssl = `# /etc/kms-pkcs11/openssl.cnf
openssl_conf=openssl_init
.include /etc/ssl/openssl.cnf
[openssl_init]
engines=engine_section
[engine_section]
pkcs11=pkcs11_section
[pkcs11_section]
engine_id=pkcs11
MODULE_PATH=/usr/lib/kms-pkcs11/kms_pkcs11.so
PIN=file:/etc/kms-pkcs11/api-key
init=1
`;

/**
 * @param {App} app
 * @param {string} title
 * @param {() => void} [closed]
 */
export async function showKey(app, title, closed) {
  const { credential } = await ask("GET", `/sys/v1/apps/${app.app_id}/credential`);
  if (!credential.secret) throw new Error("This app logs in with a certificate and has no API key.");
  const key = base64(utf8(`${app.app_id}:${credential.secret}`));
  const endpoint = user()?.apiEndpoint ?? location.origin;
  const settings = `# /etc/kms-pkcs11/kms-pkcs11.conf\napi_endpoint = "${endpoint}"\nca_certs_file = "/etc/kms-pkcs11/ca.pem"\n`;
  const element = dialog(title, [
    h("p", {}, "This is the API key of ", h("strong", {}, h("bdi", {}, app.name)),
      ". It grants all of the app's permissions, so store it where only the app can read it."),
    h("div", { class: "secret" }, h("code", { tabindex: 0 }, key), h("div", { class: "actions" },
      copyButton("Copy API key", () => key, "primary"),
      h("button", { type: "button", click: () => save("api-key", key) }, icon("save"), "Save as api-key"))),
    h("details", {}, h("summary", {}, "Next, on the web server"),
      h("p", { class: "quiet" }, "Save the key as /etc/kms-pkcs11/api-key with mode 0600, and copy the KMS's ca.pem to the same directory."),
      tabs("NGINX setup", {
        "Key reference": [code(`${settings}api_key = "file:/etc/kms-pkcs11/api-key"\n`),
          h("p", { class: "quiet" }, "Then install the NGINX module, and download the key reference from the key's page.")],
        libp11: [code(settings), code(openssl)],
      })),
  ], { action: "I have saved it", cancel: null, once: true, submit() {}, closed });
  /** @type {HTMLElement | null} */ (element.querySelector(".secret button"))?.focus();
}

/**
 * A new API key; the old one works on for a while, so that no handshake fails.
 * @param {App} app
 * @param {() => void} [done]
 */
export function replaceKey(app, done) {
  dialog("New API key", [
    h("p", {}, h("bdi", {}, app.name), " gets a new API key. Both keys work until the old key expires."),
    field("Revoke the old key", select({ name: "keep" }, [
      ["3600", "In 1 hour"], ["86400", "In 1 day"], ["604800", "In 1 week"], ["0", "Immediately"],
    ])),
  ], { action: "Generate key", async submit(form) {
    await ask("POST", `/sys/v1/apps/${app.app_id}/reset_secret`, { body: { credential_migration_period: Number(form.get("keep")) } });
    return () => showKey(app, "API key generated", done);
  } });
}
