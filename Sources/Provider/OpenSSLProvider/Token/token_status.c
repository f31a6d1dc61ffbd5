/* SPDX-License-Identifier: Apache-2.0 */
#include "token_status.h"

#include <stdio.h>

#include "../errors.h"
#include "credential.h"

enum { SHOWN_NAME_SIZE = 200 };

/* The label, or else the start of the id, with the escapes of a URI. */
static const char *show(const struct key_name *name, char text[SHOWN_NAME_SIZE]) {
    if (name->label != NULL) return name->label;
    if (name->id == NULL) return "(no name)";
    int length = snprintf(text, SHOWN_NAME_SIZE, "id=");
    for (size_t index = 0; index < name->id_length && length + 4 <= SHOWN_NAME_SIZE; index++) {
        unsigned char byte = name->id[index];
        length += snprintf(text + length, 4, byte > ' ' && byte < 0x7F && byte != '%' ? "%c" : "%%%02X", byte);
    }
    return text;
}

static int explain_module(const struct provider *provider, enum error_reason reason, CK_RV code) {
    if (code == CKR_HOST_MEMORY) return raise_error(provider, reason, "the process is out of memory; raise its limit");
    return raise_error(
        provider, reason, "the module returned 0x%lx; its log says why, and `kmsctl doctor` tests each step", code);
}

/* The settings that can have given the credential of a login. */
static const char *credential_settings(const struct key_name *name) {
    if (name->pin != NULL) return "the engine's PIN, or api_key in the module's configuration";
    if (credential()[0] != '\0') return "CLOUDHSM_PIN, or api_key in the module's configuration";
    return "api_key in the module's configuration";
}

static int explain_login(const struct provider *provider, const struct key_name *name, CK_RV code) {
    const char *pin_setting = credential_settings(name);
    char shown[SHOWN_NAME_SIZE];
    switch (code) {
        case CKR_PIN_INCORRECT:
        case CKR_PIN_LEN_RANGE:
            return raise_error(
                provider, ERROR_LOGIN, "the KMS does not accept the API key for the key \"%s\"; correct %s",
                show(name, shown), pin_setting);
        case CKR_PIN_LOCKED:
            return raise_error(
                provider, ERROR_LOGIN, "the KMS throttles logins after wrong API keys; correct %s", pin_setting);
        case CKR_DEVICE_ERROR:
            return raise_error(
                provider, ERROR_LOGIN,
                "the KMS cannot be reached or is not trusted (0x%lx); `kmsctl doctor` finds the cause", code);
        default: return explain_module(provider, ERROR_LOGIN, code);
    }
}

static int explain_search(const struct provider *provider, const struct key_name *name, CK_RV code) {
    char shown[SHOWN_NAME_SIZE];
    const char *label = show(name, shown);
    switch (code) {
        case CKR_FUNCTION_FAILED:
            return raise_error(
                provider, ERROR_SEARCH,
                "the KMS accepts the credential, but denies the search for the key \"%s\"; the module's log has its"
                " response, which is usually a missing permission to read or list keys",
                label);
        case CKR_USER_NOT_LOGGED_IN:
            return raise_error(
                provider, ERROR_SEARCH,
                "the KMS no longer accepts the credential, so the key \"%s\" cannot be looked up; replace the"
                " credential if it was revoked or has expired",
                label);
        case CKR_DEVICE_ERROR:
            return raise_error(
                provider, ERROR_SEARCH,
                "the search for the key \"%s\" got no usable response: the KMS is unreachable, overloaded or not"
                " trusted; `kmsctl doctor` finds the cause",
                label);
        default: return explain_module(provider, ERROR_SEARCH, code);
    }
}

static int explain_missing_key(const struct provider *provider, const struct key_name *name) {
    if (name->label == NULL && name->id == NULL) {
        if (name->is_for_engine) return raise_error(provider, ERROR_KEY, "the app sees no private key at all");
        return raise_error(
            provider, ERROR_KEY,
            "the app sees no private key that matches the public key in the key file; import the key, or put the key"
            " and the app in the same group");
    }
    char shown[SHOWN_NAME_SIZE];
    if (name->public_key != NULL) {
        return raise_error(
            provider, ERROR_KEY,
            "the app sees no private key \"%s\" with the public key of the key reference; the name may belong to a new"
            " key now, and `kmsctl doctor --key-file FILE` finds the cause",
            show(name, shown));
    }
    return raise_error(
        provider, ERROR_KEY,
        "the app sees no private key \"%s\"%s; `kmsctl key list` shows the names that the credential can use",
        show(name, shown), name->label != NULL && name->id != NULL ? " with that ID" : "");
}

static int explain_missing_slot(const struct provider *provider, const struct key_name *name) {
    for (enum token_trait trait = 0; trait < TRAIT_COUNT; trait++) {
        if (name->traits[trait] == NULL) continue;
        return raise_error(
            provider, ERROR_TOKEN,
            "no token of the module has all attributes of the URI; `kmsctl key show NAME` prints the key's URI");
    }
    if (name->token == NULL) {
        return raise_error(
            provider, ERROR_TOKEN, "the module has no slot %lu; `kmsctl key show NAME` prints the key's URI", name->slot);
    }
    return raise_error(
        provider, ERROR_TOKEN, "no slot of the module has the label \"%.64s\"; %s", name->token,
        name->is_for_engine ? "`kmsctl key show NAME` prints the key's URI"
                            : "restart the program if the slot is new, or recreate the key reference with"
                              " `kmsctl key reference NAME`");
}

int token_status_explain(const struct provider *provider, const struct key_name *name, struct token_status status) {
    switch (status.kind) {
        case TOKEN_OK: break;
        case TOKEN_NO_KEY: return explain_missing_key(provider, name);
        case TOKEN_SEVERAL_KEYS:
            return raise_error(
                provider, ERROR_KEY,
                "the engine's key ID names no key, and there may be several; add object=NAME, or write label_NAME");
        case TOKEN_NO_SLOT: return explain_missing_slot(provider, name);
        case TOKEN_LOGIN_FAILED: return explain_login(provider, name, status.code);
        case TOKEN_SEARCH_FAILED: return explain_search(provider, name, status.code);
        case TOKEN_NO_ALGORITHM: return key_kind_explain_unavailable(provider, &key_kinds[status.code]);
        case TOKEN_NO_ENDPOINT:
            return raise_error(
                provider, ERROR_MODULE,
                "no KMS endpoint is configured; set api_endpoint in /etc/kms-pkcs11/kms-pkcs11.conf,"
                " or FORTANIX_API_ENDPOINT");
        case TOKEN_NO_PIN:
            return raise_error(
                provider, ERROR_LOGIN, "there is no API key; set %s, or api_key in the module's configuration",
                name->is_for_engine ? "PIN in the engine's section of openssl.cnf"
                                    : "CLOUDHSM_PIN (NGINX: also write `env CLOUDHSM_PIN;`)");
        case TOKEN_HSM_PIN:
            return raise_error(
                provider, ERROR_LOGIN,
                "CLOUDHSM_PIN contains an HSM's user:password; set it to the API key of an app (`kmsctl app show-key"
                " APP`) or to file:/path/of/the/key, which also accepts OpenBao and AWS credentials");
        case TOKEN_MODULE_FAILED:
            return raise_error(
                provider, ERROR_MODULE, "the module returned 0x%lx; `kmsctl config check` tests its configuration",
                status.code);
    }
    return 0;
}
