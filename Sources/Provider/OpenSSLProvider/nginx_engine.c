/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The engine `pkcs11` of an NGINX whose openssl.cnf has none. OpenSSL would load libp11 for that name, so this engine
 * passes keys on to libp11 in the two setups in which libp11 works without an openssl.cnf:
 *
 * - `ssl_engine pkcs11;` initializes libp11, which then loads each key that is not clearly ours.
 * - Red Hat's NGINX initializes each key's engine. The key's URI then is for another token, and usually has its PIN.
 *
 * Only one token gets a PIN, and a KMS's credential never goes to libp11.
 */
#define OPENSSL_SUPPRESS_DEPRECATED

#include "engine.h"

#ifndef OPENSSL_NO_ENGINE
#include <openssl/engine.h>
#include <openssl/ui.h>
#include <stdio.h>
#include <string.h>

#include "References/key_name.h"
#include "References/pin_mask.h"
#include "References/uri_pin.h"
#include "Token/module.h"
#include "errors.h"

/* A libcrypto without engines lacks these functions. */
#pragma weak ENGINE_add
#pragma weak ENGINE_by_id
#pragma weak ENGINE_ctrl_cmd_string
#pragma weak ENGINE_free
#pragma weak ENGINE_init
#pragma weak ENGINE_load_private_key
#pragma weak ENGINE_new
#pragma weak ENGINE_remove
#pragma weak ENGINE_set_ciphers
#pragma weak ENGINE_set_default
#pragma weak ENGINE_set_flags
#pragma weak ENGINE_set_id
#pragma weak ENGINE_set_load_privkey_function
#pragma weak ENGINE_set_name

static const char id[] = "pkcs11";

/* Both stay for the life of the process. NGINX's master process has one thread. */
static ENGINE *own;
static ENGINE *libp11;

static int is_libp11_selected;

/* Loads the engine that OpenSSL would find without ours. Ours stays in OpenSSL's list. */
static int load_libp11(void) {
    if (libp11 != NULL) return 1;
    ERR_set_mark();
    ENGINE_remove(own);
    libp11 = ENGINE_by_id(id);
    if (libp11 != NULL) ENGINE_remove(libp11);
    ENGINE_add(own);
    ERR_pop_to_mark();
    return libp11 != NULL;
}

/* Only ENGINE_set_default asks for the ciphers, so this runs when NGINX reads `ssl_engine pkcs11;`. */
static int yield_to_libp11(ENGINE *engine, const EVP_CIPHER **cipher, const int **ciphers, int wanted) {
    (void)engine, (void)cipher, (void)ciphers, (void)wanted;
    is_libp11_selected = load_libp11();
    if (is_libp11_selected) ENGINE_set_default(libp11, ENGINE_METHOD_ALL);
    return 0;
}

/* The arguments of ENGINE_load_private_key. */
struct request {
    ENGINE *engine;
    const char *key_id;
    UI_METHOD *method;
    void *data;
    /* Empty unless the key ID is a URI. */
    struct uri_pin pin;
};

static EVP_PKEY *load_from_kms(const struct request *request) {
    return engine_load_private_key(request->engine, request->key_id, request->method, request->data);
}

/* libp11 prints the URI of a key that it does not find, so it gets the PIN separately. */
static EVP_PKEY *load_with_libp11(const struct request *request) {
    static int is_initialized;
    if (!load_libp11()) return NULL;
    if (!is_initialized) is_initialized = ENGINE_init(libp11);
    if (!is_initialized) return NULL;
    const char *pin = request->pin.value;
    if (pin != NULL && pin[0] != '\0' && !ENGINE_ctrl_cmd_string(libp11, "PIN", pin, 0)) return NULL;
    const char *key_id = pin != NULL ? request->pin.rest : request->key_id;
    return ENGINE_load_private_key(libp11, key_id, request->method, request->data);
}

static EVP_PKEY *load_with_selected_libp11(const struct request *request) {
    EVP_PKEY *key = load_with_libp11(request);
    if (key != NULL) return key;
    ERR_raise_data(
        ERR_LIB_ENGINE, ENGINE_R_NOT_LOADED,
        "`ssl_engine pkcs11;` selects libp11's engine; if the key is in a KMS, remove that line and restart NGINX");
    return NULL;
}

/* libp11 clears the error queue, so the explanation of our failure is raised again if libp11 fails too. */
static EVP_PKEY *try_libp11_after_failure(const struct request *request) {
    if (!load_libp11()) return NULL;
    const char *explanation = "";
    unsigned long error = ERR_peek_last_error_data(&explanation, NULL);
    char saved[1024];
    snprintf(saved, sizeof saved, "%s", explanation);
    EVP_PKEY *key = load_with_libp11(request);
    if (key == NULL) ERR_raise_data(ERR_GET_LIB(error), ERR_GET_REASON(error), "%s", saved);
    return key;
}

/* Whether the last load has failed before it reached one of our tokens, so that no KMS has got the PIN. */
static int has_missed_our_tokens(void) {
    int reason = ERR_GET_REASON(ERR_peek_last_error());
    return reason == ERROR_TOKEN || reason == ERROR_MODULE || reason == ERROR_KEY_ID;
}

static EVP_PKEY *load_from_named_token(const struct request *request) {
    EVP_PKEY *key = load_from_kms(request);
    if (key != NULL || !has_missed_our_tokens()) return key;
    return is_libp11_selected ? load_with_selected_libp11(request) : try_libp11_after_failure(request);
}

static int refuse_prompt(UI *ui) {
    (void)ui;
    return 0;
}

/* A key that the KMS lacks can be on a token that needs no PIN. A mistyped name must not ask for another token's PIN. */
static EVP_PKEY *load_without_pin(const struct request *request) {
    EVP_PKEY *key = load_from_kms(request);
    if (key != NULL) return key;
    if (has_missed_our_tokens()) return try_libp11_after_failure(request);
    /* libp11 keeps the method. */
    static UI_METHOD *silent;
    if (silent == NULL) silent = UI_create_method("no prompt");
    if (silent == NULL || UI_method_set_opener(silent, refuse_prompt) != 0) return NULL;
    struct request unattended = *request;
    unattended.method = silent;
    return try_libp11_after_failure(&unattended);
}

/* Whether one of our slots takes a credential of the PIN's form. If the module cannot tell, its length decides. */
static int may_be_our_pin(const struct uri_pin *pin) {
    ERR_set_mark();
    const struct kms_loading *loading = module_functions(provider_latest()) != NULL ? module_loading_since(3) : NULL;
    ERR_pop_to_mark();
    if (loading == NULL) return pin->kind == URI_WITH_KMS_CREDENTIAL;
    /* A pipe has only one reader. */
    return pin->content == NULL || loading->could_accept(pin->content);
}

/* The URI has a PIN, and does not say for which token. */
static EVP_PKEY *load_from_any_token(const struct request *request, int may_be_ours) {
    if (!load_libp11()) return load_from_kms(request);
    if (!may_be_ours) return load_with_libp11(request);
    ERR_raise_data(
        ERR_LIB_ENGINE, ENGINE_R_NOT_LOADED,
        "the PIN could be for a KMS or for another token, so neither gets it; add token= to the URI");
    return NULL;
}

static int selects_token(const char *uri) {
    struct key_name name;
    /* Our engine explains an invalid URI, and libp11 may know more attributes. */
    int selects = !key_name_parse_for_engine(uri, &name) || key_name_selects_token(&name);
    key_name_clear(&name);
    return selects;
}

/*
 * A URI with a KMS's credential is ours. One that names a token goes to the engine that has the token. One with only a
 * PIN is libp11's, unless one of our slots takes a PIN of that form. With neither, we try first, and then libp11.
 */
static EVP_PKEY *choose_and_load(const struct request *request) {
    const struct uri_pin *pin = &request->pin;
    if (pin->kind == URI_WITHOUT_PIN) {
        if (is_libp11_selected) return load_with_selected_libp11(request);
        if (pin->rest == NULL) return load_from_kms(request);
        return selects_token(request->key_id) ? load_from_named_token(request) : load_without_pin(request);
    }
    int may_be_ours = may_be_our_pin(pin);
    if (pin->kind == URI_WITH_KMS_CREDENTIAL && may_be_ours) return load_from_kms(request);
    if (selects_token(request->key_id)) return load_from_named_token(request);
    /* A credential that no slot takes may be mistyped. Only libp11's user can mean another KMS's module. */
    if (pin->kind == URI_WITH_KMS_CREDENTIAL && !is_libp11_selected) return load_from_kms(request);
    return load_from_any_token(request, may_be_ours);
}

static EVP_PKEY *load_key(ENGINE *engine, const char *directive, UI_METHOD *method, void *data) {
    char *key_id = directive != NULL ? pin_mask_take((char *)directive) : NULL;
    if (key_id == NULL) return NULL;
    struct request request = {engine, key_id, method, data, {0}};
    int is_valid = !key_name_is_uri(key_id) || uri_pin_split(key_id, &request.pin);
    ERR_set_mark();
    /* Our engine explains an invalid URI without repeating it. */
    EVP_PKEY *key = is_valid ? choose_and_load(&request) : load_from_kms(&request);
    if (key != NULL) {
        ERR_pop_to_mark();
    } else {
        ERR_clear_last_mark();
    }
    uri_pin_clear(&request.pin);
    pin_mask_free(key_id);
    return key;
}

void nginx_engine_offer(void) {
    if (own != NULL || ENGINE_new == NULL) return;
    ERR_set_mark();
    ENGINE *engine = ENGINE_new();
    /* The flag keeps libcurl's start from asking for the ciphers. ENGINE_add fails if another engine has the id. */
    if (engine != NULL && ENGINE_set_id(engine, id) && ENGINE_set_name(engine, "Keys in a KMS, for NGINX") &&
        ENGINE_set_flags(engine, ENGINE_FLAGS_NO_REGISTER_ALL) && ENGINE_set_ciphers(engine, yield_to_libp11) &&
        ENGINE_set_load_privkey_function(engine, load_key) && ENGINE_add(engine) && ENGINE_init(engine)) {
        own = engine;
    } else {
        ENGINE_free(engine);
    }
    ERR_pop_to_mark();
}
#else
void nginx_engine_offer(void) {}
#endif
