/* SPDX-License-Identifier: Apache-2.0 */
#include "key.h"

#include <openssl/core_names.h>
#include <openssl/core_object.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/params.h>
#include <string.h>

#include "Token/observer.h"
#include "errors.h"

struct key *key_new(const struct provider *provider, enum key_kind kind) {
    struct key *key = OPENSSL_zalloc(sizeof *key);
    if (key == NULL) return NULL;
    key->provider = provider;
    key->kind = kind;
    atomic_init(&key->references, 1);
    return key;
}

struct key *key_retain(struct key *key) {
    atomic_fetch_add(&key->references, 1);
    return key;
}

void key_release(struct key *key) {
    if (key == NULL || atomic_fetch_sub(&key->references, 1) > 1) return;
    if (key->is_private) token_release(key->provider, &key->private_half);
    key_release(key->pair);
    patterns_clear(&key->patterns);
    EVP_PKEY_free(key->public_half);
    key_name_clear(&key->name);
    OPENSSL_free(key);
}

struct key *key_find(const struct provider *provider, struct reference *reference) {
    struct key *key = key_new(provider, KEY_RSA);
    if (key == NULL) {
        reference_clear(reference);
        return NULL;
    }
    key->name = reference->name;
    key->public_half = reference->public_half;
    *reference = (struct reference){0};
    key->is_private = token_load(provider, &key->name, &key->public_half, &key->private_half);
    if (key->is_private) {
        for (key->kind = 0; key->kind < KEY_KIND_COUNT; key->kind++) {
            if (EVP_PKEY_is_a(key->public_half, key_kinds[key->kind].name)) return key;
        }
        raise_error(
            provider, ERROR_KEY, "the provider cannot sign with %s keys; use another type, such as EC or RSA",
            EVP_PKEY_get0_type_name(key->public_half));
    }
    key_release(key);
    return NULL;
}

struct key *key_claim(const struct provider *provider, enum key_kind kind, EVP_PKEY *public_half) {
    struct key *key = key_new(provider, kind);
    if (key == NULL) {
        EVP_PKEY_free(public_half);
        return NULL;
    }
    key->public_half = public_half;
    key->is_private = 1;
    errors_mark(provider);
    key->is_missing = !token_load(provider, &key->name, &key->public_half, &key->private_half);
    errors_drop(provider);
    return key;
}

int key_take_version(struct key *key, EVP_PKEY *public_half) {
    struct key_name *name = &key->name;
    if (!key->is_private || name->label == NULL || name->id != NULL || name->public_key != NULL) return 0;
    /* OpenSSL has cached the key's sizes. */
    if (EVP_PKEY_get_bits(public_half) != EVP_PKEY_get_bits(key->public_half)) return 0;
    if (atomic_load(&key->is_settled)) return 0;
    struct key_name versions = *name;
    versions.means_any_version = 1;
    struct token_key found = {0};
    errors_mark(key->provider);
    int is_found = token_load(key->provider, &versions, &public_half, &found);
    errors_drop(key->provider);
    if (!is_found || atomic_exchange(&key->is_settled, 1) || !EVP_PKEY_up_ref(public_half)) return 0;
    name->means_any_version = 1;
    observer_withdraw(key->provider, key->public_half);
    EVP_PKEY_free(key->public_half);
    key->public_half = public_half;
    atomic_store(&key->private_half.slot, atomic_load(&found.slot));
    atomic_store(&key->private_half.object, atomic_load(&found.object));
    return 1;
}

int key_is_found(struct key *key) {
    return !key->is_missing || token_load(key->provider, &key->name, &key->public_half, &key->private_half);
}

int key_hand_over(struct key *key, OSSL_CALLBACK *callback, void *argument) {
    int type = OSSL_OBJECT_PKEY;
    const char *kind = key_kinds[key->kind].name;
    const OSSL_PARAM found[] = {
        OSSL_PARAM_int(OSSL_OBJECT_PARAM_TYPE, &type),
        OSSL_PARAM_utf8_string(OSSL_OBJECT_PARAM_DATA_TYPE, (char *)kind, strlen(kind)),
        OSSL_PARAM_octet_string(OSSL_OBJECT_PARAM_REFERENCE, &key, sizeof key), OSSL_PARAM_END};
    int result = callback(found, argument);
    key_release(key);
    return result;
}
