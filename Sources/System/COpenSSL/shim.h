/* SPDX-License-Identifier: Apache-2.0 */
#ifndef COPENSSL_SHIM_H
#define COPENSSL_SHIM_H

#include <openssl/bio.h>
#include <openssl/bn.h>
#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/ec.h>
#include <openssl/ecdsa.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/objects.h>
#include <openssl/ocsp.h>
#include <openssl/param_build.h>
#include <openssl/params.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/pkcs7.h>
#include <openssl/provider.h>
#include <openssl/rand.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

/* Swift imports these as other types since OpenSSL 4 has made ASN1_STRING opaque. Times and integers are such strings. */
typedef const ASN1_STRING *ASN1StringPointer;
typedef ASN1_STRING *ASN1MutableStringPointer;

/* OpenSSL puts these names together from two strings, which Swift does not import. */
#define COPENSSL_RSA_FACTOR1 "rsa-factor1"
#define COPENSSL_RSA_FACTOR2 "rsa-factor2"
#define COPENSSL_RSA_EXPONENT1 "rsa-exponent1"
#define COPENSSL_RSA_EXPONENT2 "rsa-exponent2"
#define COPENSSL_RSA_COEFFICIENT1 "rsa-coefficient1"

/* One line, with letters beyond ASCII as they are. */
static const unsigned long COPENSSL_NAME_IN_ONE_LINE = XN_FLAG_ONELINE & ~ASN1_STRFLGS_ESC_MSB;

/* Swift cannot call variadic C functions. */
static inline void COpenSSL_put_error(
    unsigned long code, const char *file, int line, const char *function, const char *data) {
    ERR_new();
    ERR_set_debug(file, line, function);
    if (data != NULL && *data != '\0') {
        ERR_set_error(ERR_GET_LIB(code), ERR_GET_REASON(code), "%s", data);
    } else {
        ERR_set_error(ERR_GET_LIB(code), ERR_GET_REASON(code), NULL);
    }
}

/*
 * RSA's paddings by themselves. OpenSSL 3 calls them deprecated and has nothing in their place: EVP pads only what it
 * also signs or decrypts itself, and the private key is elsewhere.
 */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

static inline int COpenSSL_pad_pkcs1_signature(unsigned char *block, int size, const unsigned char *data, int length) {
    return RSA_padding_add_PKCS1_type_1(block, size, data, length);
}

/* `block` is as long as the modulus; `digest` as `hash` makes it. */
static inline int COpenSSL_pad_pss(
    unsigned char *block, const BIGNUM *modulus, const unsigned char *digest, const EVP_MD *hash, const EVP_MD *mask,
    int salt_length) {
    int done = 0;
    RSA *key = RSA_new();
    BIGNUM *own_modulus = BN_dup(modulus), *exponent = BN_new();
    if (key != NULL && own_modulus != NULL && exponent != NULL && BN_set_word(exponent, RSA_F4) == 1
        && RSA_set0_key(key, own_modulus, exponent, NULL) == 1) {
        own_modulus = exponent = NULL; /* they are the key's now */
        done = RSA_padding_add_PKCS1_PSS_mgf1(key, block, digest, hash, mask, salt_length);
    }
    BN_free(own_modulus);
    BN_free(exponent);
    RSA_free(key);
    return done;
}

/* In constant time, as OpenSSL does it. `message` is as long as the modulus. Returns the message's length, or -1. */
static inline int COpenSSL_unpad_oaep(
    unsigned char *message, int modulus, const unsigned char *block, int length, const unsigned char *label,
    int label_length, const EVP_MD *hash, const EVP_MD *mask) {
    return RSA_padding_check_PKCS1_OAEP_mgf1(
        message, modulus, block, length, modulus, label, label_length, hash, mask);
}

#pragma GCC diagnostic pop

#endif
