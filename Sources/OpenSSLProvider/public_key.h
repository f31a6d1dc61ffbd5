/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_PUBLIC_KEY_H
#define KMS_PUBLIC_KEY_H

#include <limits.h>
#include <openssl/x509.h>

/* The key of a DER SubjectPublicKeyInfo, or NULL. */
static inline EVP_PKEY *public_key_read(OSSL_LIB_CTX *library, const unsigned char *der, size_t length) {
    return length <= LONG_MAX ? d2i_PUBKEY_ex(NULL, &der, (long)length, library, NULL) : NULL;
}

#endif
