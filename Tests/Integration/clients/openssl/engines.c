/*
 * A host whose openssl.cnf names the engine "pkcs11" and that signs with one key of the token. Its other keys stay
 * OpenSSL's own.
 *
 *   engines MODULE PIN LABEL PUBLIC_PEM [LABEL PUBLIC_PEM]...
 *
 * SPDX-License-Identifier: Apache-2.0
 */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "host.h"

#include <openssl/ec.h>
#include <openssl/engine.h>
#include <openssl/err.h>
#include <openssl/rsa.h>
#include <stdio.h>

static void check(bool is_right, const char *what) {
    if (is_right) host_pass("%s", what);
    else host_fail("%s: %s", what, ERR_error_string(ERR_peek_last_error(), NULL));
}

static bool is_free_of(ENGINE *engine) {
    if (engine) host_note("the default is %s", ENGINE_get_id(engine));
    ENGINE_finish(engine);
    return engine == NULL;
}

static void check_defaults(const char *when) {
    host_note("%s", when);
    check(is_free_of(ENGINE_get_default_RSA()), "no default engine for RSA");
    check(is_free_of(ENGINE_get_default_EC()), "no default engine for EC");
    check(is_free_of(ENGINE_get_pkey_meth_engine(EVP_PKEY_RSA)), "no default engine for operations with RSA");
    check(is_free_of(ENGINE_get_pkey_meth_engine(EVP_PKEY_EC)), "no default engine for operations with EC");
    EVP_PKEY *curve = EVP_EC_gen("P-256"), *number = EVP_RSA_gen(2048);
    check(curve != NULL, "the host makes a key on P-256");
    check(number != NULL, "the host makes an RSA key");
    EVP_PKEY_free(curve);
    EVP_PKEY_free(number);
}

static void sign(ENGINE *engine, const HostKey *key) {
    char name[256];
    unsigned char signature[HOST_MAX_SIGNATURE];
    size_t length = sizeof signature;
    snprintf(name, sizeof name, "label_%s", key->label);
    EVP_PKEY *private_key = ENGINE_load_private_key(engine, name, NULL, NULL);
    EVP_MD_CTX *operation = EVP_MD_CTX_new();
    check(private_key && EVP_DigestSignInit(operation, NULL, EVP_sha256(), NULL, private_key) == 1 &&
              EVP_DigestSign(operation, signature, &length, (const unsigned char *)"text", 4) == 1,
          key->label);
    check(ERR_peek_error() == 0, "the error queue is empty");
    EVP_MD_CTX_free(operation);
    EVP_PKEY_free(private_key);
}

int main(int argc, char **argv) {
    Host host;
    host_arguments(&host, argc, argv);
    host_watchdog(60);
    check_defaults("before the first request");
    ENGINE *engine = ENGINE_by_id("pkcs11");
    check(engine && ENGINE_init(engine), "the engine of openssl.cnf");
    if (!engine) return 1;
    int flags = ENGINE_get_flags(engine);
    for (size_t i = 0; i < host.key_count; i++) sign(engine, &host.keys[i]);
    check(ENGINE_get_flags(engine) == flags, "the engine's flags are as before");
    check_defaults("after the first signatures");
    ENGINE_finish(engine);
    ENGINE_free(engine);
    return host_exit_code();
}
