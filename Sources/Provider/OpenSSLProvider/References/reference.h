/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_REFERENCE_H
#define KMS_REFERENCE_H

#include <openssl/types.h>
#include <stddef.h>

#include "key_name.h"
#include "../public_key.h"

/* The PEM label of the files of `kmsctl key reference`. */
#define REFERENCE_LABEL "PKCS#11 PROVIDER URI"

/* What a key file says of a private key that it does not hold: a name, the public half, or both. */
struct reference {
    struct key_name name;
    EVP_PKEY *public_half;
    /* With REFERENCE_UNKNOWN: the algorithm of a public key that OpenSSL could not read. */
    struct oid unreadable;
};

enum reference_kind {
    /* Something else, maybe a real private key. */
    REFERENCE_NONE,
    REFERENCE_READ,
    /* A reference in a form that this version does not know, or a damaged one. */
    REFERENCE_UNKNOWN,
};

/*
 * Reads a block of a PEM file. There are two kinds of references: those of `kmsctl key reference`, which OpenSSL's
 * provider pkcs11 reads as well, and those to keys of a hardware module (hardware_reference.h).
 */
enum reference_kind reference_read_block(
    OSSL_LIB_CTX *library, const char *label, const unsigned char *der, size_t length, struct reference *reference);

/*
 * Reads the content of the first kind, SEQUENCE { VisibleString version, UTF8String URI }; or of a form of our own
 * with the public half in the place of the URI, in which the second kind passes from one decoder to the next.
 */
enum reference_kind reference_read(
    OSSL_LIB_CTX *library, const unsigned char *der, size_t length, struct reference *reference);

/*
 * Writes a reference as `kmsctl key reference` does, or by its public half alone if the name has neither label nor id.
 * The result is for OPENSSL_free; NULL: out of memory.
 */
unsigned char *reference_write(const struct key_name *name, const EVP_PKEY *public_half, size_t *length);

void reference_clear(struct reference *reference);

#endif
