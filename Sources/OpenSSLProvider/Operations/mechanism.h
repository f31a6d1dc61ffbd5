/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_MECHANISM_H
#define KMS_MECHANISM_H

#include <openssl/types.h>

#include "../key.h"

/*
 * Signs a digest, or for Edwards curves a message, as `settings` say: an operation of the default provider with the
 * same public half, which knows padding, digest and salt.
 *
 * `signature` has room for `size` bytes, `*length` is how many there are then. Returns 0 with an error on the queue.
 */
int mechanism_sign(
    struct key *key, EVP_PKEY_CTX *settings, const unsigned char *input, size_t input_length, unsigned char *signature,
    size_t size, size_t *length);

#endif
