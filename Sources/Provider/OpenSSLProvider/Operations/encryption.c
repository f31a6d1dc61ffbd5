/* SPDX-License-Identifier: Apache-2.0 */
/*
 * RSA encryption with a key of the KMS. It needs only the public key, so the default provider does it. OpenSSL cannot
 * ask that provider itself, because it would have to export the whole key. Data that the KMS could never decrypt would
 * be lost, so the module must accept the padding first.
 */
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdatomic.h>
#include <stdio.h>

#include "../errors.h"
#include "../key.h"
#include "mechanism.h"

struct encryption {
    const struct provider *provider;
    /* The default provider's operation; NULL until a key is set. */
    EVP_PKEY_CTX *context;
    /* NULL if the key is only a public key. */
    struct key *private_key;
};

static void *new_encryption(void *provider) {
    struct encryption *encryption = OPENSSL_zalloc(sizeof *encryption);
    if (encryption != NULL) encryption->provider = provider;
    return encryption;
}

static void free_encryption(void *data) {
    struct encryption *encryption = data;
    if (encryption == NULL) return;
    EVP_PKEY_CTX_free(encryption->context);
    key_release(encryption->private_key);
    OPENSSL_free(encryption);
}

static void *duplicate(void *data) {
    const struct encryption *encryption = data;
    struct encryption *copy = new_encryption((void *)encryption->provider);
    if (copy == NULL || encryption->context == NULL) return copy;
    if (encryption->private_key != NULL) copy->private_key = key_retain(encryption->private_key);
    copy->context = EVP_PKEY_CTX_dup(encryption->context);
    if (copy->context != NULL) return copy;
    free_encryption(copy);
    return NULL;
}

static int encrypt_init(void *data, void *given, const OSSL_PARAM parameters[]) {
    struct encryption *encryption = data;
    struct key *key = given;
    EVP_PKEY *public_half = key != NULL ? key->public_half : NULL;
    if (public_half == NULL) return 0;
    struct key *private_key = key->is_private ? key : key->pair;
    if (private_key != NULL) key_settle(key_retain(private_key));
    key_release(encryption->private_key);
    encryption->private_key = private_key;
    EVP_PKEY_CTX_free(encryption->context);
    encryption->context = EVP_PKEY_CTX_new_from_pkey(encryption->provider->library, public_half, NULL);
    return encryption->context != NULL && EVP_PKEY_encrypt_init_ex(encryption->context, parameters) > 0;
}

static int encrypt_block(
    void *data, unsigned char *output, size_t *length, size_t size, const unsigned char *input, size_t input_length) {
    const struct encryption *encryption = data;
    struct key *key = encryption->private_key;
    if (output != NULL && key != NULL && !mechanism_require_decryption(key, encryption->context)) return 0;
    *length = size;
    return EVP_PKEY_encrypt(encryption->context, output, length, input, input_length) > 0;
}

static int decrypt_init(void *data, void *key, const OSSL_PARAM parameters[]) {
    (void)key, (void)parameters;
    static const char advice[] =
        "the provider cannot decrypt; in a TLS server, add !kRSA to the cipher list, and elsewhere use the PKCS#11"
        " module";
    /* CMS and PKCS #7 clear the error queue, and go on with a random key. A TLS client can cause this at will. */
    static atomic_flag is_logged = ATOMIC_FLAG_INIT;
    if (!atomic_flag_test_and_set(&is_logged)) fprintf(stderr, "kms-pkcs11: %s\n", advice);
    return raise_error(((const struct encryption *)data)->provider, ERROR_DECRYPTION, "%s", advice);
}

/* OpenSSL accepts decrypt_init only together with this function, and never calls it after that has failed. */
static int decrypt_block(
    void *data, unsigned char *output, size_t *length, size_t size, const unsigned char *input, size_t input_length) {
    (void)output, (void)length, (void)size, (void)input, (void)input_length;
    return decrypt_init(data, NULL, NULL);
}

static int set_parameters(void *data, const OSSL_PARAM parameters[]) {
    const struct encryption *encryption = data;
    return encryption->context != NULL && EVP_PKEY_CTX_set_params(encryption->context, parameters) > 0;
}

static int get_parameters(void *data, OSSL_PARAM parameters[]) {
    const struct encryption *encryption = data;
    return encryption->context != NULL && EVP_PKEY_CTX_get_params(encryption->context, parameters) > 0;
}

static const OSSL_PARAM no_parameters[] = {{0}};

static const OSSL_PARAM *settable(void *data, void *provider) {
    (void)provider;
    const struct encryption *encryption = data;
    if (encryption == NULL || encryption->context == NULL) return no_parameters;
    return EVP_PKEY_CTX_settable_params(encryption->context);
}

static const OSSL_PARAM *gettable(void *data, void *provider) {
    (void)provider;
    const struct encryption *encryption = data;
    if (encryption == NULL || encryption->context == NULL) return no_parameters;
    return EVP_PKEY_CTX_gettable_params(encryption->context);
}

const OSSL_DISPATCH rsa_encryption[] = {
    DISPATCH(OSSL_FUNC_ASYM_CIPHER_NEWCTX, new_encryption),
    DISPATCH(OSSL_FUNC_ASYM_CIPHER_FREECTX, free_encryption),
    DISPATCH(OSSL_FUNC_ASYM_CIPHER_DUPCTX, duplicate),
    DISPATCH(OSSL_FUNC_ASYM_CIPHER_ENCRYPT_INIT, encrypt_init),
    DISPATCH(OSSL_FUNC_ASYM_CIPHER_ENCRYPT, encrypt_block),
    DISPATCH(OSSL_FUNC_ASYM_CIPHER_DECRYPT_INIT, decrypt_init),
    DISPATCH(OSSL_FUNC_ASYM_CIPHER_DECRYPT, decrypt_block),
    DISPATCH(OSSL_FUNC_ASYM_CIPHER_SET_CTX_PARAMS, set_parameters),
    DISPATCH(OSSL_FUNC_ASYM_CIPHER_SETTABLE_CTX_PARAMS, settable),
    DISPATCH(OSSL_FUNC_ASYM_CIPHER_GET_CTX_PARAMS, get_parameters),
    DISPATCH(OSSL_FUNC_ASYM_CIPHER_GETTABLE_CTX_PARAMS, gettable),
    DISPATCH_END};
