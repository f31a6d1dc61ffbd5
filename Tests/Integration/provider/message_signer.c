/* SPDX-License-Identifier: Apache-2.0 */
/*
 * message_signer KEY-FILE CONTEXT MESSAGE: prints three signatures, from an operation, from its copy, and after a second
 * initialisation. They are created inside an async job, which has a stack of 32 KiB. Needs OpenSSL 3.5.
 */
#include <openssl/async.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <poll.h>
#include <string.h>

#define CHECK(condition) check(condition, #condition)

static EVP_PKEY *key;
static char *context, *message;
static unsigned char signature[8192];

static void check(int is_true, const char *text) {
    if (is_true) return;
    fprintf(stderr, "failed: %s\n", text);
    ERR_print_errors_fp(stderr);
    exit(1);
}

static int sign(EVP_PKEY_CTX *operation, size_t size) {
    return EVP_PKEY_sign(operation, signature, &size, (unsigned char *)message, strlen(message)) > 0 &&
        fwrite(signature, size, 1, stdout) == 1;
}

static int sign_all(void *unused) {
    (void)unused;
    size_t size = (size_t)EVP_PKEY_get_size(key);
    OSSL_PARAM parameters[] = {OSSL_PARAM_octet_string("context-string", context, strlen(context)), OSSL_PARAM_END};
    EVP_PKEY_CTX *operation = EVP_PKEY_CTX_new_from_pkey(NULL, key, NULL);
    CHECK(EVP_PKEY_sign_message_init(operation, NULL, parameters) > 0);
    CHECK(!sign(operation, size - 1));
    CHECK(sign(operation, size));
    EVP_PKEY_CTX *copy = EVP_PKEY_CTX_dup(operation);
    EVP_PKEY_CTX_free(operation);
    CHECK(sign(copy, sizeof signature));
    EVP_PKEY_CTX_free(copy);

    EVP_MD_CTX *reused = EVP_MD_CTX_new();
    CHECK(EVP_DigestSignInit_ex(reused, NULL, NULL, NULL, NULL, key, parameters) > 0);
    CHECK(EVP_DigestSignInit(reused, NULL, NULL, NULL, NULL) > 0);
    CHECK(EVP_DigestSign(reused, signature, &size, (unsigned char *)message, strlen(message)) > 0);
    EVP_MD_CTX_free(reused);
    return fwrite(signature, size, 1, stdout) == 1;
}

int main(int argc, char **argv) {
    CHECK(argc == 4);
    BIO *file = BIO_new_file(argv[1], "r");
    CHECK((key = PEM_read_bio_PrivateKey(file, NULL, NULL, NULL)) != NULL);
    context = argv[2];
    message = argv[3];
    ASYNC_WAIT_CTX *wait = ASYNC_WAIT_CTX_new();
    ASYNC_JOB *job = NULL;
    int result = 0, pauses = 0;
    for (; ASYNC_start_job(&job, wait, &result, sign_all, NULL, 0) == ASYNC_PAUSE; pauses++) {
        struct pollfd notifier = {.events = POLLIN};
        size_t count;
        CHECK(ASYNC_WAIT_CTX_get_all_fds(wait, &notifier.fd, &count) && poll(&notifier, 1, -1) == 1);
    }
    CHECK(result == 1 && pauses >= 3);
    ASYNC_WAIT_CTX_free(wait);
    EVP_PKEY_free(key);
    BIO_free(file);
    return 0;
}
