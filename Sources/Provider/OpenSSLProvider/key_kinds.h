/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_KEY_KINDS_H
#define KMS_KEY_KINDS_H

#include <openssl/core.h>

#include "../../../Include/pkcs11.h"

/*
 * Every kind of key, as KIND(constant, fields of its description). The lists of algorithms, the key managers and the
 * decoders are generated from these rows.
 */
#define KEY_KINDS(KIND) \
    KIND(KEY_RSA, KEY_NAMES("RSA", ":rsaEncryption", "1.2.840.113549.1.1.1"), .parts = rsa_key_parts, \
         .mechanism = CKM_RSA_PKCS, .signature = rsa_signature, .cipher = rsa_encryption, .has_hsm_references = 1) \
    KIND(KEY_EC, KEY_NAMES("EC", ":id-ecPublicKey", "1.2.840.10045.2.1"), .parts = ec_key_parts, \
         .mechanism = CKM_ECDSA, .signature = ecdsa_signature, .signature_name = "ECDSA", .exchange_name = "ECDH", \
         .has_hsm_references = 1) \
    KIND(KEY_ED25519, KEY_NAMES("ED25519", "", "1.3.101.112"), EDDSA_FIELDS) \
    KIND(KEY_ED448, KEY_NAMES("ED448", "", "1.3.101.113"), EDDSA_FIELDS) \
    KIND(KEY_ML_DSA_44, KEY_NAMES("ML-DSA-44", ":MLDSA44:id-ml-dsa-44", "2.16.840.1.101.3.4.3.17"), ML_DSA_FIELDS) \
    KIND(KEY_ML_DSA_65, KEY_NAMES("ML-DSA-65", ":MLDSA65:id-ml-dsa-65", "2.16.840.1.101.3.4.3.18"), ML_DSA_FIELDS) \
    KIND(KEY_ML_DSA_87, KEY_NAMES("ML-DSA-87", ":MLDSA87:id-ml-dsa-87", "2.16.840.1.101.3.4.3.19"), ML_DSA_FIELDS)

#define KEY_NAMES(first, aliases, number) .name = first, .oid = number, .all_names = first aliases ":" number
#define EDDSA_FIELDS .parts = raw_key_parts, .mechanism = CKM_EDDSA, .signature = message_signature
#define ML_DSA_FIELDS \
    .parts = raw_key_parts, .mechanism = CKM_ML_DSA, .signature = message_signature, .takes_context = 1, .since = "3.5"

struct key_description {
    /* The names that the default provider uses. */
    const char *name, *oid, *all_names;
    /* The first OpenSSL version that has the algorithm, for error messages; NULL if all have it. */
    const char *since;
    /* The parameters that the public key consists of. */
    const OSSL_PARAM *(*parts)(int selection);
    /* The signature mechanism. An RSA operation can choose PSS instead. */
    CK_MECHANISM_TYPE mechanism;
    /* Whether the mechanism takes a context string in a CK_SIGN_ADDITIONAL_CONTEXT. */
    int takes_context;
    /* The operations; `cipher` is optional. */
    const OSSL_DISPATCH *signature, *cipher;
    /* The names of operations that are not named after the key. */
    const char *signature_name, *exchange_name;
    /* Whether a PKCS #8 file can be an HSM's key reference (hardware_reference.h). */
    int has_hsm_references;
};

#define KEY_CONSTANT(kind, ...) kind,
enum key_kind { KEY_KINDS(KEY_CONSTANT) KEY_KIND_COUNT };

extern const struct key_description key_kinds[KEY_KIND_COUNT];

struct provider;

/* Whether the running OpenSSL has the algorithm. Its headers at build time do not matter. */
int key_kind_is_available(const struct provider *provider, const struct key_description *kind);

/* The kind with this OID if the running OpenSSL lacks it, else NULL. */
const struct key_description *key_kind_find_unavailable(const struct provider *provider, const char *oid);

/* Puts the OpenSSL version that the kind needs on the error queue; returns 0. */
int key_kind_explain_unavailable(const struct provider *provider, const struct key_description *kind);

#endif
