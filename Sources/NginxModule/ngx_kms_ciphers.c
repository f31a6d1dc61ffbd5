/* SPDX-License-Identifier: Apache-2.0 */
/* This decides in each handshake, because a server with a variable in its key's name has no key before that. */
#include "ngx_kms_ciphers.h"

#include "ngx_kms_provider.h"

static int (*openssl_callback)(const SSL *, const SSL_CTX *, int, int, int, void *, void *);

/* A server can have an RSA key beside an EC key. */
static int has_rsa_key_in_kms(SSL *ssl) {
    X509 *current = SSL_get_certificate(ssl);
    int is_found = 0;
    for (long next = SSL_CERT_SET_FIRST; !is_found && SSL_set_current_cert(ssl, next); next = SSL_CERT_SET_NEXT) {
        const EVP_PKEY *key = SSL_get_privatekey(ssl);
        is_found = EVP_PKEY_is_a(key, "RSA") && ngx_kms_provider_has(key);
    }
    if (current != NULL) SSL_select_current_cert(ssl, current);
    return is_found;
}

static int security_callback(
    const SSL *ssl, const SSL_CTX *context, int operation, int bits, int nid, void *subject, void *data) {
    if (operation == SSL_SECOP_CIPHER_SHARED && SSL_CIPHER_get_kx_nid(subject) == NID_kx_rsa &&
        has_rsa_key_in_kms((SSL *)ssl)) {
        return 0;
    }
    return openssl_callback(ssl, context, operation, bits, nid, subject, data);
}

void ngx_kms_ciphers_restrict(SSL_CTX *context) {
    if (openssl_callback == NULL) openssl_callback = SSL_CTX_get_security_callback(context);
    if (SSL_CTX_get_security_callback(context) == openssl_callback) {
        SSL_CTX_set_security_callback(context, security_callback);
    }
}
