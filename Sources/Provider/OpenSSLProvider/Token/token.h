/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_TOKEN_H
#define KMS_TOKEN_H

#include <stdatomic.h>

#include "token_status.h"

/* A private key in the KMS, as the module names it in this process and in those that it forks. */
struct token_key {
    _Atomic CK_SLOT_ID slot;
    /* CK_INVALID_HANDLE while the lookup is postponed. */
    _Atomic CK_OBJECT_HANDLE object;
    /* That of the last signature, for the next one; or CK_INVALID_HANDLE. */
    _Atomic CK_SESSION_HANDLE idle;
    /* Whether the last lookup with a response has failed. The key then stays away from the fallback. */
    atomic_int is_refused;
};

/*
 * Loads a private key by name, else by public half; either may be missing (empty, NULL). Sets `*public_half` if it was
 * missing. The lookup is postponed where that saves a request or the KMS is unreachable (kms_loading.h). An observer
 * can also accept a missing key (observer.h).
 *
 * Returns 0 on failure: see the error queue.
 */
int token_load(
    const struct provider *provider, const struct key_name *name, EVP_PKEY **public_half, struct token_key *key);

/* Logs in and looks up a loaded key: after a postponed lookup, or after another user of the module has logged out. */
struct token_status token_find(
    const struct provider *provider, CK_FUNCTION_LIST *functions, const struct key_name *name, EVP_PKEY *public_half,
    struct token_key *key);

/* The label of a key that has been looked up, for OPENSSL_free; or NULL. */
char *token_label(const struct provider *provider, const struct token_key *key);

/* The key's certificate with the latest expiry, as DER for OPENSSL_free; or NULL. */
unsigned char *token_certificate(
    const struct provider *provider, const struct token_key *key, const EVP_PKEY *public_half, size_t *length);

/* Looks up a loaded key, and returns what C_DecryptInit says to this mechanism. */
CK_RV token_test_decryption(
    const struct provider *provider, const struct key_name *name, EVP_PKEY *public_half, struct token_key *key,
    CK_MECHANISM *mechanism);

void token_release(const struct provider *provider, struct token_key *key);

#endif
