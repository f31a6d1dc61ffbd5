/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_PUBLIC_KEY_H
#define KMS_PUBLIC_KEY_H

#include <limits.h>
#include <openssl/x509.h>

/* The key of a DER SubjectPublicKeyInfo, or NULL. */
static inline EVP_PKEY *public_key_read(OSSL_LIB_CTX *library, const unsigned char *der, size_t length) {
    return length <= LONG_MAX ? d2i_PUBKEY_ex(NULL, &der, (long)length, library, NULL) : NULL;
}

/* An OID in dotted form, or an empty string. */
struct oid {
    char text[48];
};

/* The algorithm of a DER SubjectPublicKeyInfo, even if OpenSSL does not know it. */
static inline struct oid public_key_algorithm(const unsigned char *der, size_t length) {
    struct oid oid = {""};
    long inner = 0;
    int tag, class;
    if (length > LONG_MAX || ASN1_get_object(&der, &inner, &tag, &class, (long)length) != V_ASN1_CONSTRUCTED) {
        return oid;
    }
    X509_ALGOR *algorithm = d2i_X509_ALGOR(NULL, &der, inner);
    if (algorithm != NULL) OBJ_obj2txt(oid.text, sizeof oid.text, algorithm->algorithm, 1);
    X509_ALGOR_free(algorithm);
    return oid;
}

#endif
