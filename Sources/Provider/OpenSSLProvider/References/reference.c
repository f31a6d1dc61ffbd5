/* SPDX-License-Identifier: Apache-2.0 */
#include "reference.h"

#include <limits.h>
#include <openssl/asn1.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <string.h>

#include "hardware_reference.h"
#include "../public_key.h"
#include "sequence.h"

static const char version_of_uri[] = "PKCS#11 Provider URI v1.0";
static const char version_of_public_half[] = "Public half of a key of the KMS";

void reference_clear(struct reference *reference) {
    key_name_clear(&reference->name);
    EVP_PKEY_free(reference->public_half);
    reference->public_half = NULL;
}

static int is_text(const ASN1_STRING *string, const char *text) {
    return string != NULL && ASN1_STRING_length(string) == (int)strlen(text) &&
        memcmp(ASN1_STRING_get0_data(string), text, strlen(text)) == 0;
}

static void read_public_half(
    OSSL_LIB_CTX *library, const unsigned char *der, size_t length, struct reference *reference) {
    reference->public_half = public_key_read(library, der, length);
    if (reference->public_half == NULL) reference->unreadable = public_key_algorithm(der, length);
}

static int read_parts(OSSL_LIB_CTX *library, const ASN1_SEQUENCE_ANY *parts, struct reference *reference) {
    const ASN1_STRING *version = sequence_part(parts, 0, V_ASN1_VISIBLESTRING);
    const ASN1_STRING *uri = sequence_part(parts, 1, V_ASN1_UTF8STRING);
    const ASN1_STRING *info = sequence_part(parts, 1, V_ASN1_SEQUENCE);
    if (uri != NULL && is_text(version, version_of_uri)) {
        const char *text = (const char *)ASN1_STRING_get0_data(uri);
        struct key_name *name = &reference->name;
        if (!key_name_parse(text, (size_t)ASN1_STRING_length(uri), name)) return 0;
        if (name->public_key == NULL) return 1;
        read_public_half(library, name->public_key, name->public_key_length, reference);
    } else if (info != NULL && is_text(version, version_of_public_half)) {
        read_public_half(library, ASN1_STRING_get0_data(info), (size_t)ASN1_STRING_length(info), reference);
    }
    if (reference->public_half != NULL) return 1;
    reference_clear(reference);
    return 0;
}

enum reference_kind reference_read(
    OSSL_LIB_CTX *library, const unsigned char *der, size_t length, struct reference *reference) {
    *reference = (struct reference){0};
    if (length > LONG_MAX) return REFERENCE_UNKNOWN;
    ASN1_SEQUENCE_ANY *parts = d2i_ASN1_SEQUENCE_ANY(NULL, &der, (long)length);
    int is_read = parts != NULL && read_parts(library, parts, reference);
    sk_ASN1_TYPE_pop_free(parts, ASN1_TYPE_free);
    return is_read ? REFERENCE_READ : REFERENCE_UNKNOWN;
}

/* A length of -1 stands for that of a C string. */
static int append(ASN1_SEQUENCE_ANY *parts, int type, const void *bytes, int length) {
    ASN1_TYPE *part = ASN1_TYPE_new();
    ASN1_STRING *string = ASN1_STRING_type_new(type);
    if (part != NULL && string != NULL && ASN1_STRING_set(string, bytes, length)) {
        ASN1_TYPE_set(part, type, string);
        if (sk_ASN1_TYPE_push(parts, part) > 0) return 1;
        string = NULL;
    }
    ASN1_STRING_free(string);
    ASN1_TYPE_free(part);
    return 0;
}

static int append_parts(ASN1_SEQUENCE_ANY *parts, const struct key_name *name, const unsigned char *info, int length) {
    if (name->label == NULL && name->id == NULL) {
        return append(parts, V_ASN1_VISIBLESTRING, version_of_public_half, -1) &&
            append(parts, V_ASN1_SEQUENCE, info, length);
    }
    char *uri = key_name_uri(name, info, (size_t)length);
    int is_done =
        uri != NULL && append(parts, V_ASN1_VISIBLESTRING, version_of_uri, -1) &&
        append(parts, V_ASN1_UTF8STRING, uri, -1);
    OPENSSL_free(uri);
    return is_done;
}

unsigned char *reference_write(const struct key_name *name, const EVP_PKEY *public_half, size_t *length) {
    unsigned char *info = NULL, *der = NULL;
    int size = -1;
    int info_length = i2d_PUBKEY(public_half, &info);
    ASN1_SEQUENCE_ANY *parts = sk_ASN1_TYPE_new_null();
    if (info_length > 0 && parts != NULL && append_parts(parts, name, info, info_length)) {
        size = i2d_ASN1_SEQUENCE_ANY(parts, &der);
    }
    sk_ASN1_TYPE_pop_free(parts, ASN1_TYPE_free);
    OPENSSL_free(info);
    *length = size > 0 ? (size_t)size : 0;
    return size > 0 ? der : NULL;
}

enum reference_kind reference_read_block(
    OSSL_LIB_CTX *library, const char *label, const unsigned char *der, size_t length, struct reference *reference) {
    if (strcmp(label, REFERENCE_LABEL) == 0) return reference_read(library, der, length, reference);
    *reference = (struct reference){0};
    if (strcmp(label, PEM_STRING_RSA) == 0 || strcmp(label, PEM_STRING_ECPRIVATEKEY) == 0) {
        reference->public_half = hardware_reference_read(library, NULL, ENCODING_TRADITIONAL, der, length);
    } else if (strcmp(label, PEM_STRING_PKCS8INF) == 0) {
        reference->public_half = hardware_reference_read(library, NULL, ENCODING_PKCS8, der, length);
    }
    return reference->public_half != NULL ? REFERENCE_READ : REFERENCE_NONE;
}
