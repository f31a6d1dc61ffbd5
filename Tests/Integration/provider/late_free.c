/* SPDX-License-Identifier: Apache-2.0 */
/*
 * late_free MODE KEY: signs with a key reference, and ends in one of these ways:
 *
 *   exit      frees the key after OpenSSL's exit handler, as a static destructor of C++ does
 *   cleanup   frees the key after its own call of OPENSSL_cleanup
 *   contexts  uses the key in several library contexts, and frees each of them
 */
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>

static EVP_PKEY *key;

static void free_key(void) {
    EVP_PKEY_free(key);
    puts("freed");
}

static void load_and_sign(OSSL_LIB_CTX *library, const char *path) {
    unsigned char signature[1024];
    size_t length = sizeof signature;
    BIO *file = BIO_new_file(path, "r");
    EVP_MD_CTX *signing = EVP_MD_CTX_new();
    key = PEM_read_bio_PrivateKey_ex(file, NULL, NULL, NULL, library, NULL);
    if (key == NULL || EVP_DigestSignInit_ex(signing, NULL, "SHA256", library, NULL, key, NULL) <= 0 ||
        EVP_DigestSign(signing, signature, &length, (const unsigned char *)path, strlen(path)) <= 0) {
        ERR_print_errors_fp(stderr);
        exit(1);
    }
    EVP_MD_CTX_free(signing);
    BIO_free(file);
}

int main(int count, char **arguments) {
    if (count != 3) return 64;
    if (strcmp(arguments[1], "contexts") == 0) {
        for (int round = 0; round < 3; round++) {
            OSSL_LIB_CTX *library = OSSL_LIB_CTX_new();
            if (library == NULL || !OSSL_LIB_CTX_load_config(library, getenv("OPENSSL_CONF"))) return 1;
            load_and_sign(library, arguments[2]);
            free_key();
            OSSL_LIB_CTX_free(library);
        }
        return 0;
    }
    int is_at_exit = strcmp(arguments[1], "exit") == 0;
    /* The first handler runs last. */
    if (is_at_exit) atexit(free_key);
    load_and_sign(NULL, arguments[2]);
    if (is_at_exit) return 0;
    OPENSSL_cleanup();
    free_key();
    return 0;
}
