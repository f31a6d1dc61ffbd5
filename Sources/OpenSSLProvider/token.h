/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_TOKEN_H
#define KMS_TOKEN_H

#include <stdatomic.h>

#include "../../Include/pkcs11.h"
#include "key_name.h"
#include "provider.h"

/* A private key in the KMS, as the module names it in this process and in those that it forks. */
struct token_key {
    CK_SLOT_ID slot;
    _Atomic CK_OBJECT_HANDLE object;
    /* Stays open as long as the key is in use: with its last session a token forgets who is logged in. */
    _Atomic CK_SESSION_HANDLE session;
    /* That of the last signature, for the next one; or CK_INVALID_HANDLE. */
    _Atomic CK_SESSION_HANDLE idle;
};

/*
 * Logs in and looks for a private key with this name, else with this public half; either may be missing (empty, NULL).
 * Sets `*public_half` if it was missing.
 *
 * Returns 0 when there is none, or it cannot be found out: see the error queue.
 */
int token_find(
    const struct provider *provider, const struct key_name *name, EVP_PKEY **public_half, struct token_key *key);

/* Finds the same key again, after somebody else in the process logged out or called C_Finalize. */
int token_renew(
    const struct provider *provider, const struct key_name *name, EVP_PKEY *public_half, struct token_key *key);

void token_release(const struct provider *provider, struct token_key *key);

#endif
