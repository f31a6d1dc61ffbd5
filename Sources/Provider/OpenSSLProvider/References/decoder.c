/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How OpenSSL comes from a key file to a key of ours, in two steps as its loader for files wants it: PEM to DER, then
 * DER to key. OpenSSL offers every key and certificate that it reads to these functions, so what is not for us passes
 * in silence.
 */
#include <openssl/bio.h>
#include <openssl/buffer.h>
#include <openssl/core_names.h>
#include <openssl/core_object.h>
#include <openssl/crypto.h>
#include <openssl/params.h>
#include <openssl/pem.h>
#include <string.h>

#include "../errors.h"
#include "hardware_reference.h"
#include "../key.h"
#include "reference.h"

/*
 * The name of our DER between the two steps. It is OpenSSL's name for PKCS #1 and SEC 1, so that one decoder serves
 * both: each further decoder slows down the loading of every key.
 */
#define STRUCTURE "type-specific"

/* A file that is longer holds no reference. */
enum { LONGEST_REFERENCE = 1 << 16 };

/* Decoders have no state but the provider. */
static void *new_decoder(void *provider) { return provider; }
static void free_decoder(void *decoder) { (void)decoder; }

/* 0: the caller takes what comes. */
static int does_selection(void *provider, int selection) {
    (void)provider;
    return selection == 0 || (selection & OSSL_KEYMGMT_SELECT_PRIVATE_KEY) != 0;
}

static int explain_unknown(const struct provider *provider, const struct reference *reference) {
    const struct key_description *kind = key_kind_find_unavailable(provider, reference->unreadable.text);
    if (kind != NULL) return key_kind_explain_unavailable(provider, kind);
    return raise_error(
        provider, ERROR_REFERENCE,
        "the key reference is damaged or from a newer version; recreate it with `kmsctl key reference NAME`");
}

/* MARK: PEM to DER */

struct block {
    enum reference_kind kind;
    struct reference reference;
    /* In the form that the next step takes. */
    unsigned char *der;
    size_t length;
};

/*
 * An HSM's reference is read here only for OpenSSL's loader for files, which has no selection and reports an error of
 * this step. For other callers decode_der reads it.
 */
static void read_block(const struct provider *provider, OSSL_CORE_BIO *input, int selection, struct block *block) {
    char *label = NULL, *header = NULL;
    unsigned char *der = NULL;
    long length = 0;
    BIO *bio = BIO_new_from_core_bio(provider->library, input);
    if (bio != NULL && PEM_read_bio(bio, &label, &header, &der, &length)) {
        /* With a header it is encrypted. */
        if (header[0] == '\0' && (selection == 0 || strcmp(label, REFERENCE_LABEL) == 0)) {
            block->kind = reference_read_block(provider->library, label, der, (size_t)length, &block->reference);
        }
        if (block->reference.public_half != NULL && block->reference.name.public_key == NULL) {
            block->der = reference_write(&(struct key_name){0}, block->reference.public_half, &block->length);
        } else if (block->kind == REFERENCE_READ) {
            block->der = OPENSSL_memdup(der, (size_t)length);
            block->length = (size_t)length;
        }
        /* It may be somebody's private key. */
        OPENSSL_clear_free(der, (size_t)length);
        OPENSSL_free(label);
        OPENSSL_free(header);
    }
    BIO_free(bio);
}

/*
 * The key is looked up here already, because OpenSSL's loader for files forgets the errors of the second step. That
 * step finds what the module remembers from this one.
 */
static int decode_pem(
    void *context, OSSL_CORE_BIO *input, int selection, OSSL_CALLBACK *callback, void *argument,
    OSSL_PASSPHRASE_CALLBACK *passphrase, void *passphrase_argument) {
    (void)passphrase, (void)passphrase_argument;
    const struct provider *provider = context;
    struct block block = {0};
    errors_mark(provider);
    read_block(provider, input, selection, &block);
    errors_drop(provider);
    if (block.kind == REFERENCE_NONE) return 1;
    if (block.kind == REFERENCE_UNKNOWN) return explain_unknown(provider, &block.reference);
    struct key *key = key_find(provider, &block.reference);
    const char *type = key != NULL ? key_kinds[key->kind].name : "";
    const OSSL_PARAM found[] = {
        OSSL_PARAM_octet_string(OSSL_OBJECT_PARAM_DATA, block.der, block.length),
        OSSL_PARAM_utf8_string(OSSL_OBJECT_PARAM_DATA_TYPE, (char *)type, strlen(type)),
        OSSL_PARAM_utf8_string(OSSL_OBJECT_PARAM_DATA_STRUCTURE, STRUCTURE, sizeof STRUCTURE - 1), OSSL_PARAM_END};
    int result = block.der != NULL && key != NULL && callback(found, argument);
    OPENSSL_free(block.der);
    key_release(key);
    return result;
}

/* MARK: DER to key */

static int read_all(const struct provider *provider, OSSL_CORE_BIO *input, BUF_MEM *buffer) {
    BIO *bio = BIO_new_from_core_bio(provider->library, input);
    size_t length = 0, count = 0;
    int is_complete = 0;
    while (bio != NULL && length < LONGEST_REFERENCE) {
        if (BUF_MEM_grow_clean(buffer, length + 4096) == 0) break;
        if (!BIO_read_ex(bio, buffer->data + length, 4096, &count) || count == 0) {
            is_complete = 1;
            break;
        }
        length += count;
    }
    BIO_free(bio);
    buffer->length = length;
    return is_complete && length > 0;
}

static int decode_der(
    const struct provider *provider, enum key_kind kind, enum key_encoding encoding, OSSL_CORE_BIO *input,
    OSSL_CALLBACK *callback, void *argument) {
    struct reference reference = {0};
    enum reference_kind found = REFERENCE_NONE;
    EVP_PKEY *of_hardware = NULL;
    BUF_MEM *buffer = BUF_MEM_new();
    errors_mark(provider);
    if (buffer != NULL && read_all(provider, input, buffer)) {
        const unsigned char *der = (const unsigned char *)buffer->data;
        size_t length = buffer->length;
        if (encoding == ENCODING_TRADITIONAL) found = reference_read(provider->library, der, length, &reference);
        if (found != REFERENCE_READ) {
            of_hardware = hardware_reference_read(provider->library, key_kinds[kind].name, encoding, der, length);
        }
        OPENSSL_cleanse(buffer->data, buffer->max);
    }
    BUF_MEM_free(buffer);
    errors_drop(provider);
    if (found != REFERENCE_READ && of_hardware == NULL) return 1;
    struct key *key = of_hardware != NULL ? key_claim(provider, kind, of_hardware) : key_find(provider, &reference);
    if (key == NULL) return 0;
    if (key->kind == kind) return key_hand_over(key, callback, argument);
    /* Another decoder's. */
    key_release(key);
    return 1;
}

#define DER_DECODER(name, kind, encoding) \
    static int name( \
        void *provider, OSSL_CORE_BIO *input, int selection, OSSL_CALLBACK *callback, void *argument, \
        OSSL_PASSPHRASE_CALLBACK *passphrase, void *passphrase_argument) { \
        (void)selection, (void)passphrase, (void)passphrase_argument; \
        return decode_der(provider, kind, encoding, input, callback, argument); \
    }

#define DER_DECODERS(kind, ...) \
    DER_DECODER(decode_##kind, kind, ENCODING_TRADITIONAL) \
    DER_DECODER(decode_pkcs8_##kind, kind, ENCODING_PKCS8)
KEY_KINDS(DER_DECODERS)

#define DECODER(decode) \
    {DISPATCH(OSSL_FUNC_DECODER_NEWCTX, new_decoder), DISPATCH(OSSL_FUNC_DECODER_FREECTX, free_decoder), \
     DISPATCH(OSSL_FUNC_DECODER_DOES_SELECTION, does_selection), DISPATCH(OSSL_FUNC_DECODER_DECODE, decode), \
     DISPATCH_END}

const OSSL_DISPATCH pem_decoder[] = DECODER(decode_pem);

#define KEY_DECODER(kind, ...) [kind] = (const OSSL_DISPATCH[])DECODER(decode_##kind),
const OSSL_DISPATCH *const key_decoders[] = {KEY_KINDS(KEY_DECODER)};

#define PKCS8_DECODER(kind, ...) [kind] = (const OSSL_DISPATCH[])DECODER(decode_pkcs8_##kind),
const OSSL_DISPATCH *const pkcs8_decoders[] = {KEY_KINDS(PKCS8_DECODER)};
