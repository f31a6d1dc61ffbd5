/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_MECHANISM_H
#define KMS_MECHANISM_H

#include <openssl/types.h>

#include "signing.h"

/*
 * Signs a digest or a whole message as `settings` say: an operation of the default provider with the
 * same public half, which knows padding, digest and salt.
 *
 * The caller sets the request's key and buffers, and gets the signature in OpenSSL's form. Returns 0 with an error on
 * the queue.
 */
int mechanism_sign(struct signing_request request, EVP_PKEY_CTX *settings, size_t *length);

/* Fails unless the KMS would decrypt the result of `settings`, an encryption with this key's public half. */
int mechanism_require_decryption(struct key *key, EVP_PKEY_CTX *settings);

#endif
