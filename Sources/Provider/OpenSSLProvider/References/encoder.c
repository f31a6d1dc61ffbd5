/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The output for a private key of the KMS: as text its name and public key, and as PEM a key reference. The default
 * provider encodes public keys, but .NET does not load it, and needs a SubjectPublicKeyInfo.
 */
#include <openssl/asn1.h>
#include <openssl/bio.h>
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include "../key.h"

/* Encoders have no state but the provider. */
static void *new_encoder(void *provider) { return provider; }
static void free_encoder(void *encoder) { (void)encoder; }

static int does_selection(void *provider, int selection) {
    (void)provider;
    return (selection & OSSL_KEYMGMT_SELECT_PRIVATE_KEY) != 0;
}

/* The numbers have the labels of a private key's text, because ACME clients such as acme-tiny parse them. */
static int print_rsa(BIO *output, const EVP_PKEY *public_half) {
    BIGNUM *modulus = NULL, *exponent = NULL;
    int is_done =
        EVP_PKEY_get_bn_param(public_half, OSSL_PKEY_PARAM_RSA_N, &modulus) &&
        EVP_PKEY_get_bn_param(public_half, OSSL_PKEY_PARAM_RSA_E, &exponent) &&
        BIO_printf(output, "Public-Key: (%d bit)\n", BN_num_bits(modulus)) > 0 &&
        ASN1_bn_print(output, "modulus:", modulus, NULL, 0) &&
        ASN1_bn_print(output, "publicExponent:", exponent, NULL, 0);
    BN_free(modulus);
    BN_free(exponent);
    return is_done;
}

static int write_text(BIO *output, const struct key *key, const struct key_name *name) {
    if (BIO_printf(output, "Private key in the KMS: %s\n", name->label != NULL ? name->label : "(no name)") <= 0) {
        return 0;
    }
    if (key->kind == KEY_RSA) return print_rsa(output, key->public_half);
    return EVP_PKEY_print_public(output, key->public_half, 0, NULL) > 0;
}

static int write_reference(BIO *output, const struct key *key, const struct key_name *name) {
    size_t length = 0;
    unsigned char *der = reference_write(name, key->public_half, &length);
    int is_done = der != NULL && PEM_write_bio(output, REFERENCE_LABEL, "", der, (long)length) > 0;
    OPENSSL_free(der);
    return is_done;
}

static int encode(struct key *key, OSSL_CORE_BIO *to, int write(BIO *, const struct key *, const struct key_name *)) {
    if (key == NULL || !key->is_private || !key_is_found(key)) return 0;
    key_settle(key);
    /* An HSM's reference and an engine's key ID have no label. */
    struct key_name name = key->name;
    char *label = name.label == NULL ? token_label(key->provider, &key->private_half) : NULL;
    if (label != NULL) name.label = label;
    BIO *output = BIO_new_from_core_bio(key->provider->library, to);
    int is_done = output != NULL && write(output, key, &name);
    BIO_free(output);
    OPENSSL_free(label);
    return is_done;
}

#define ENCODER(table, write) \
    static int table##_encode( \
        void *provider, OSSL_CORE_BIO *output, const void *key, const OSSL_PARAM abstract[], int selection, \
        OSSL_PASSPHRASE_CALLBACK *passphrase, void *passphrase_argument) { \
        (void)provider, (void)abstract, (void)selection, (void)passphrase, (void)passphrase_argument; \
        return encode((struct key *)key, output, write); \
    } \
    const OSSL_DISPATCH table[] = { \
        DISPATCH(OSSL_FUNC_ENCODER_NEWCTX, new_encoder), DISPATCH(OSSL_FUNC_ENCODER_FREECTX, free_encoder), \
        DISPATCH(OSSL_FUNC_ENCODER_DOES_SELECTION, does_selection), \
        DISPATCH(OSSL_FUNC_ENCODER_ENCODE, table##_encode), DISPATCH_END}

ENCODER(text_encoder, write_text);
ENCODER(pem_encoder, write_reference);

static int selects_public(void *provider, int selection) {
    (void)provider;
    return (selection & OSSL_KEYMGMT_SELECT_KEYPAIR) == OSSL_KEYMGMT_SELECT_PUBLIC_KEY;
}

static int encode_public(
    void *provider, OSSL_CORE_BIO *to, const void *data, const OSSL_PARAM abstract[], int selection,
    OSSL_PASSPHRASE_CALLBACK *passphrase, void *passphrase_argument) {
    (void)provider, (void)abstract, (void)selection, (void)passphrase, (void)passphrase_argument;
    const struct key *key = data;
    BIO *output = key != NULL && key->public_half != NULL ? BIO_new_from_core_bio(key->provider->library, to) : NULL;
    if (output != NULL) key_settle(key);
    int is_done = output != NULL && i2d_PUBKEY_bio(output, key->public_half);
    BIO_free(output);
    return is_done;
}

const OSSL_DISPATCH public_encoder[] = {
    DISPATCH(OSSL_FUNC_ENCODER_NEWCTX, new_encoder), DISPATCH(OSSL_FUNC_ENCODER_FREECTX, free_encoder),
    DISPATCH(OSSL_FUNC_ENCODER_DOES_SELECTION, selects_public), DISPATCH(OSSL_FUNC_ENCODER_ENCODE, encode_public),
    DISPATCH_END};
