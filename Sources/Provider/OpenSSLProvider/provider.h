/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_PROVIDER_H
#define KMS_PROVIDER_H

#include <openssl/core.h>
#include <openssl/core_dispatch.h>
#include <openssl/crypto.h>
#include <openssl/types.h>

#include "key_kinds.h"

/* The type that OpenSSL's tables have for functions of every kind. */
typedef void (*dispatch_function)(void);
#define DISPATCH(id, function) {id, (dispatch_function)(function)}
#define DISPATCH_END {0, NULL}

/* What an activation offers. Each list ends with an empty entry. */
struct algorithms {
    OSSL_ALGORITHM key_managers[KEY_KIND_COUNT + 1], signatures[KEY_KIND_COUNT + 1], ciphers[KEY_KIND_COUNT + 1];
    OSSL_ALGORITHM decoders[2 * KEY_KIND_COUNT + 2], encoders[4 * KEY_KIND_COUNT + 1], stores[2];
};

/*
 * One activation of the provider in a library context of the host. OpenSSL gives it to every function that makes an
 * object.
 */
struct provider {
    const OSSL_CORE_HANDLE *core;
    OSSL_FUNC_core_new_error_fn *new_error;
    OSSL_FUNC_core_set_error_debug_fn *set_error_place;
    OSSL_FUNC_core_vset_error_fn *set_error;
    OSSL_FUNC_core_set_error_mark_fn *set_error_mark;
    OSSL_FUNC_core_clear_last_error_mark_fn *clear_error_mark;
    OSSL_FUNC_core_pop_error_to_mark_fn *pop_error_to_mark;
    /* `thread = early` in openssl.cnf: the server pauses its jobs, and lets no thread start once it serves. */
    int starts_early;
    /* `assume_fips = yes`: the operator lets programs use the KMS that take only algorithms with `fips=yes`. */
    int assumes_fips;
    /* `receipts = NAME`, which `kmsctl service` sets: see receipt.h. Empty without it. */
    char receipts[108];
    /* See public_library.h. */
    OSSL_LIB_CTX *library;
    struct algorithms algorithms;
    /* The previous activation in this process. */
    struct provider *previous;
};

/* The last activation, for code that OpenSSL calls without one. */
const struct provider *provider_latest(void);

/*
 * Whether OPENSSL_cleanup has run. C++ programs free static keys after that. The module cannot log out then, because
 * its TLS connection needs OpenSSL.
 */
static inline int openssl_has_ended(void) { return !OPENSSL_init_crypto(0, NULL); }

/* The tables of algorithms, one file each. */
extern const OSSL_DISPATCH *const key_managers[KEY_KIND_COUNT];
extern const OSSL_DISPATCH rsa_signature[], ecdsa_signature[], message_signature[];
extern const OSSL_DISPATCH pem_decoder[], *const key_decoders[KEY_KIND_COUNT], *const pkcs8_decoders[KEY_KIND_COUNT];
extern const OSSL_DISPATCH text_encoder[], pem_encoder[], public_encoder[];
extern const OSSL_DISPATCH rsa_encryption[];
extern const OSSL_DISPATCH key_store[];

/* The forms of public keys, in key_manager.c. */
OSSL_FUNC_keymgmt_import_types_fn rsa_key_parts, ec_key_parts, raw_key_parts;

#endif
