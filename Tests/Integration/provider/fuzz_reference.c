/* SPDX-License-Identifier: Apache-2.0 */
/* libFuzzer gives the reader of key references PEM files and bare DER. */
#include <openssl/evp.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdint.h>
#include <stdlib.h>

#include "reference.h"

/* What has a public half can be written, and is the same when it is read again. */
static void check(const struct reference *reference) {
    struct reference again;
    size_t length;
    if (reference->public_half == NULL) return;
    unsigned char *der = reference_write(&reference->name, reference->public_half, &length);
    if (der == NULL || reference_read(NULL, der, length, &again) != REFERENCE_READ) abort();
    if (EVP_PKEY_eq(reference->public_half, again.public_half) != 1) abort();
    OPENSSL_free(der);
    reference_clear(&again);
}

static void read_block(const char *label, const unsigned char *der, size_t length) {
    struct reference reference;
    if (reference_read_block(NULL, label, der, length, &reference) == REFERENCE_READ) check(&reference);
    reference_clear(&reference);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    BIO *file = BIO_new_mem_buf(data, (int)size);
    char *label, *header;
    unsigned char *der;
    long length;
    while (PEM_read_bio(file, &label, &header, &der, &length)) {
        read_block(label, der, (size_t)length);
        OPENSSL_free(label);
        OPENSSL_free(header);
        OPENSSL_free(der);
    }
    BIO_free(file);
    read_block("PKCS#11 PROVIDER URI", data, size);
    read_block("RSA PRIVATE KEY", data, size);
    read_block("EC PRIVATE KEY", data, size);
    struct key_name name;
    key_name_parse((const char *)data, size, &name);
    key_name_clear(&name);
    char *key_id = OPENSSL_strndup((const char *)data, size);
    if (key_id != NULL) key_name_parse_for_engine(key_id, &name);
    key_name_clear(&name);
    OPENSSL_free(key_id);
    ERR_clear_error();
    return 0;
}
