/* SPDX-License-Identifier: Apache-2.0 */
/*
 * OpenSSL's own way from DER to a private key takes a millisecond, and each key file of a server passes here. So these
 * functions look into the structures themselves.
 */
#include "hardware_reference.h"

#include <limits.h>
#include <openssl/asn1.h>
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/objects.h>
#include <openssl/param_build.h>
#include <openssl/x509.h>
#include <string.h>

#include "sequence.h"

static void free_private_parts(ASN1_SEQUENCE_ANY *parts) {
    for (int index = 0; index < sk_ASN1_TYPE_num(parts); index++) {
        const ASN1_TYPE *value = sk_ASN1_TYPE_value(parts, index);
        int type = ASN1_TYPE_get(value);
        if (type != V_ASN1_INTEGER && type != V_ASN1_OCTET_STRING) continue;
        const ASN1_STRING *string = value->value.asn1_string;
        OPENSSL_cleanse((void *)ASN1_STRING_get0_data(string), (size_t)ASN1_STRING_length(string));
    }
    sk_ASN1_TYPE_pop_free(parts, ASN1_TYPE_free);
}

static EVP_PKEY *make_key(OSSL_LIB_CTX *library, const char *type, OSSL_PARAM_BLD *builder) {
    EVP_PKEY *key = NULL;
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(library, type, NULL);
    OSSL_PARAM *parameters = OSSL_PARAM_BLD_to_param(builder);
    if (context == NULL || parameters == NULL || EVP_PKEY_fromdata_init(context) <= 0 ||
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters) <= 0) {
        key = NULL;
    }
    OSSL_PARAM_free(parameters);
    EVP_PKEY_CTX_free(context);
    return key;
}

static BIGNUM *number(const ASN1_SEQUENCE_ANY *parts, int index) {
    const ASN1_STRING *value = sequence_part(parts, index, V_ASN1_INTEGER);
    return value != NULL ? ASN1_INTEGER_to_BN(value, NULL) : NULL;
}

/* RSAPrivateKey: version, n, e, d, p, q … In a real one of version 0 n is the product of p and q. */
static EVP_PKEY *read_rsa(OSSL_LIB_CTX *library, const ASN1_SEQUENCE_ANY *parts) {
    EVP_PKEY *key = NULL;
    BN_CTX *context = BN_CTX_new();
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    BIGNUM *version = number(parts, 0), *n = number(parts, 1), *e = number(parts, 2);
    BIGNUM *p = number(parts, 4), *q = number(parts, 5), *product = BN_new();
    /* A DSA key is a sequence of six integers. */
    if (sk_ASN1_TYPE_num(parts) > 6 && context != NULL && builder != NULL && version != NULL && BN_is_zero(version) &&
        n != NULL && e != NULL && p != NULL && q != NULL && product != NULL && BN_mul(product, p, q, context) &&
        BN_cmp(product, n) != 0 && OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) &&
        OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e)) {
        key = make_key(library, "RSA", builder);
    }
    BN_free(version);
    BN_free(n);
    BN_free(e);
    BN_clear_free(p);
    BN_clear_free(q);
    BN_clear_free(product);
    OSSL_PARAM_BLD_free(builder);
    BN_CTX_free(context);
    return key;
}

/* What is in [tag] EXPLICIT. */
static const unsigned char *unwrap(const ASN1_SEQUENCE_ANY *parts, int index, int tag, long *length) {
    const ASN1_STRING *value = sequence_part(parts, index, V_ASN1_OTHER);
    if (value == NULL) return NULL;
    const unsigned char *der = ASN1_STRING_get0_data(value);
    int found_tag, class;
    int result = ASN1_get_object(&der, length, &found_tag, &class, ASN1_STRING_length(value));
    return result == V_ASN1_CONSTRUCTED && found_tag == tag && class == V_ASN1_CONTEXT_SPECIFIC ? der : NULL;
}

static EVP_PKEY *make_ec(OSSL_LIB_CTX *library, int curve, const ASN1_STRING *point) {
    EVP_PKEY *key = NULL;
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    if (builder != NULL && OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, OBJ_nid2sn(curve), 0) &&
        OSSL_PARAM_BLD_push_octet_string(
            builder, OSSL_PKEY_PARAM_PUB_KEY, ASN1_STRING_get0_data(point), (size_t)ASN1_STRING_length(point))) {
        key = make_key(library, "EC", builder);
    }
    OSSL_PARAM_BLD_free(builder);
    return key;
}

/* Whether the scalar is the private key of this point. EVP_PKEY_pairwise_check would take several times as long. */
static int is_real_scalar(OSSL_LIB_CTX *library, int curve, const ASN1_STRING *point, const ASN1_STRING *secret) {
    BIGNUM *scalar = BN_bin2bn(ASN1_STRING_get0_data(secret), ASN1_STRING_length(secret), NULL);
    EC_GROUP *group = EC_GROUP_new_by_curve_name_ex(library, NULL, curve);
    EC_POINT *given = group != NULL ? EC_POINT_new(group) : NULL;
    EC_POINT *computed = group != NULL ? EC_POINT_new(group) : NULL;
    int is_real =
        scalar != NULL && given != NULL && computed != NULL &&
        EC_POINT_oct2point(group, given, ASN1_STRING_get0_data(point), (size_t)ASN1_STRING_length(point), NULL) &&
        EC_POINT_mul(group, computed, scalar, NULL, NULL, NULL) && EC_POINT_cmp(group, given, computed, NULL) == 0;
    EC_POINT_free(computed);
    EC_POINT_free(given);
    EC_GROUP_free(group);
    BN_clear_free(scalar);
    return is_real;
}

/* The curve of ECParameters, given by name or by its numbers; NID_undef if OpenSSL has no name for it. */
static int read_curve(const unsigned char *der, long length) {
    EC_GROUP *group = d2i_ECPKParameters(NULL, &der, length);
    int curve = group != NULL ? EC_GROUP_get_curve_name(group) : NID_undef;
    EC_GROUP_free(group);
    return curve;
}

/* ECPrivateKey: version, scalar, [0] curve, [1] point. PKCS #8 has the curve outside, and usually omits [0]. */
static EVP_PKEY *read_ec(OSSL_LIB_CTX *library, const ASN1_SEQUENCE_ANY *parts, int curve) {
    const ASN1_STRING *secret = sequence_part(parts, 1, V_ASN1_OCTET_STRING);
    long curve_length = 0, point_length = 0;
    const unsigned char *curve_der = unwrap(parts, 2, 0, &curve_length);
    const unsigned char *point_der = unwrap(parts, curve_der != NULL ? 3 : 2, 1, &point_length);
    if (secret == NULL || point_der == NULL) return NULL;
    if (curve_der != NULL) curve = read_curve(curve_der, curve_length);
    EVP_PKEY *key = NULL;
    ASN1_BIT_STRING *point = d2i_ASN1_BIT_STRING(NULL, &point_der, point_length);
    if (curve != NID_undef && point != NULL && !is_real_scalar(library, curve, point, secret)) {
        key = make_ec(library, curve, point);
    }
    ASN1_BIT_STRING_free(point);
    return key;
}

/* An RSAPrivateKey or an ECPrivateKey; the type of the second element tells them apart. */
static EVP_PKEY *read_key(OSSL_LIB_CTX *library, const char *type, const unsigned char *der, long length, int curve) {
    ASN1_SEQUENCE_ANY *parts = d2i_ASN1_SEQUENCE_ANY(NULL, &der, length);
    if (parts == NULL) return NULL;
    int is_rsa = sequence_part(parts, 1, V_ASN1_INTEGER) != NULL;
    EVP_PKEY *key = NULL;
    if (type == NULL || strcmp(type, is_rsa ? "RSA" : "EC") == 0) {
        key = is_rsa ? read_rsa(library, parts) : read_ec(library, parts, curve);
    }
    free_private_parts(parts);
    return key;
}

static EVP_PKEY *read_pkcs8(OSSL_LIB_CTX *library, const char *type, const PKCS8_PRIV_KEY_INFO *info) {
    const ASN1_OBJECT *algorithm;
    const X509_ALGOR *identifier;
    const unsigned char *der;
    int length, curve = NID_undef;
    if (!PKCS8_pkey_get0(&algorithm, &der, &length, &identifier, info)) return NULL;
    if (OBJ_obj2nid(algorithm) == NID_X9_62_id_ecPublicKey) {
        const void *parameters;
        int form;
        X509_ALGOR_get0(NULL, &form, &parameters, identifier);
        if (form == V_ASN1_OBJECT) curve = OBJ_obj2nid(parameters);
        if (form == V_ASN1_SEQUENCE) {
            curve = read_curve(ASN1_STRING_get0_data(parameters), ASN1_STRING_length(parameters));
        }
    } else if (OBJ_obj2nid(algorithm) != NID_rsaEncryption) {
        return NULL;
    }
    return read_key(library, type, der, length, curve);
}

EVP_PKEY *hardware_reference_read(
    OSSL_LIB_CTX *library, const char *type, enum key_encoding encoding, const unsigned char *der, size_t length) {
    if (length > LONG_MAX) return NULL;
    if (encoding == ENCODING_TRADITIONAL) return read_key(library, type, der, (long)length, NID_undef);
    PKCS8_PRIV_KEY_INFO *info = d2i_PKCS8_PRIV_KEY_INFO(NULL, &der, (long)length);
    EVP_PKEY *key = info != NULL ? read_pkcs8(library, type, info) : NULL;
    PKCS8_PRIV_KEY_INFO_free(info);
    return key;
}

EVP_PKEY *hardware_reference_import(OSSL_LIB_CTX *library, const char *type, const OSSL_PARAM parameters[]) {
    EVP_PKEY *pair = NULL;
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(library, type, NULL);
    if (context != NULL && EVP_PKEY_fromdata_init(context) > 0) {
        EVP_PKEY_fromdata(context, &pair, EVP_PKEY_KEYPAIR, (OSSL_PARAM *)parameters);
    }
    EVP_PKEY_CTX_free(context);
    unsigned char *der = NULL;
    int length = pair != NULL ? i2d_PrivateKey(pair, &der) : 0;
    EVP_PKEY_free(pair);
    if (length <= 0) return NULL;
    EVP_PKEY *key = hardware_reference_read(library, type, ENCODING_TRADITIONAL, der, (size_t)length);
    OPENSSL_clear_free(der, (size_t)length);
    return key;
}
