/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_PATTERNS_H
#define KMS_PATTERNS_H

#include <openssl/types.h>
#include <stdatomic.h>

/*
 * How operations with one key and one digest begin. A copy of it costs a twentieth of a new beginning, and libssl
 * begins twice for each handshake. It never changes, so threads share it.
 */
struct pattern {
    /* Of the default provider, with the key's public half. */
    EVP_MD_CTX *verification;
    /* NULL for keys that sign whole messages. */
    EVP_MD *digest;
    struct pattern *next;
    char name[];
};

/* Those of one key: at most one for each name that OpenSSL has for a digest, but for threads that came at once. */
struct patterns {
    _Atomic(struct pattern *) first;
};

/* `name` is the digest's, NULL for the key's default. Returns NULL when the key cannot be used with it. */
const struct pattern *patterns_find(
    struct patterns *patterns, OSSL_LIB_CTX *library, EVP_PKEY *public_half, const char *name);

void patterns_clear(struct patterns *patterns);

#endif
