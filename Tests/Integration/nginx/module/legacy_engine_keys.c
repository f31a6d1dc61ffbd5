/* SPDX-License-Identifier: Apache-2.0 */
/* A preloaded mock of the bug in OpenSSL 3.0.12, 3.0.13 and 3.1.4: an engine's EC key becomes a legacy key. */
#define _GNU_SOURCE
#define OPENSSL_SUPPRESS_DEPRECATED
#include <dlfcn.h>
#include <openssl/engine.h>

EVP_PKEY *ENGINE_load_private_key(ENGINE *engine, const char *id, UI_METHOD *method, void *data) {
    __typeof__(ENGINE_load_private_key) *real = dlsym(RTLD_NEXT, "ENGINE_load_private_key");
    EVP_PKEY *key = real(engine, id, method, data);
    if (key != NULL && EVP_PKEY_is_a(key, "EC")) EVP_PKEY_assign_EC_KEY(key, EVP_PKEY_get1_EC_KEY(key));
    return key;
}
