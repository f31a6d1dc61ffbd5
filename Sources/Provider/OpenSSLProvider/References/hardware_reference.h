/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_HARDWARE_REFERENCE_H
#define KMS_HARDWARE_REFERENCE_H

#include <openssl/core.h>
#include <openssl/types.h>
#include <stddef.h>

/* The traditional encodings are PKCS #1 for RSA, and SEC 1 for EC. */
enum key_encoding { ENCODING_TRADITIONAL, ENCODING_PKCS8 };

/*
 * The public key of an HSM's key reference: the DER of a private key whose private part does not belong to its public
 * key. Returns NULL for everything else, such as a real private key.
 *
 * `type` is "RSA" or "EC", or NULL for both.
 */
EVP_PKEY *hardware_reference_read(
    OSSL_LIB_CTX *library, const char *type, enum key_encoding encoding, const unsigned char *der, size_t length);

/* The same for the parameters of a key pair. */
EVP_PKEY *hardware_reference_import(OSSL_LIB_CTX *library, const char *type, const OSSL_PARAM parameters[]);

#endif
