/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The engine `pkcs11` of an NGINX whose openssl.cnf has none. OpenSSL would load libp11 for that name, so this engine
 * steps aside in the two setups in which libp11 works without an openssl.cnf:
 *
 * - `ssl_engine pkcs11;` initializes libp11.
 * - Red Hat's NGINX initializes each key's engine. The key's URI then names another token, and usually has its PIN.
 */
#define OPENSSL_SUPPRESS_DEPRECATED

#include "engine.h"

#ifndef OPENSSL_NO_ENGINE
#include <openssl/engine.h>
#include <string.h>

/* A libcrypto without engines lacks these functions. */
#pragma weak ENGINE_add
#pragma weak ENGINE_by_id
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
    if (load_libp11() && ENGINE_remove(own) && ENGINE_add(libp11)) ENGINE_set_default(libp11, ENGINE_METHOD_ALL);
    return 0;
}

static EVP_PKEY *load_with_libp11(const char *uri, UI_METHOD *method, void *data) {
    static int is_initialized;
    if (!load_libp11()) return NULL;
    if (!is_initialized) is_initialized = ENGINE_init(libp11);
    return is_initialized ? ENGINE_load_private_key(libp11, uri, method, data) : NULL;
}

static EVP_PKEY *load_key(ENGINE *engine, const char *key_id, UI_METHOD *method, void *data) {
    int is_uri = key_id != NULL && strncmp(key_id, "pkcs11:", strlen("pkcs11:")) == 0;
    if (!is_uri) return engine_load_private_key(engine, key_id, method, data);
    /* Another token's PIN is not for the KMS, and that token's key must not wait for the KMS. */
    int has_pin = strstr(key_id, "pin-value=") != NULL || strstr(key_id, "pin-source=") != NULL;
    EVP_PKEY *key = NULL;
    ERR_set_mark();
    if (has_pin) key = load_with_libp11(key_id, method, data);
    if (key == NULL) key = engine_load_private_key(engine, key_id, method, data);
    if (key == NULL && !has_pin) key = load_with_libp11(key_id, method, data);
    if (key != NULL) {
        ERR_pop_to_mark();
    } else {
        ERR_clear_last_mark();
    }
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
