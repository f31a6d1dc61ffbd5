/*
 * Refuses SHA-1 as the digest of a signature, as Red Hat's OpenSSL does: to be preloaded.
 *
 * SPDX-License-Identifier: Apache-2.0
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <openssl/evp.h>

int EVP_PKEY_CTX_set_signature_md(EVP_PKEY_CTX *operation, const EVP_MD *digest) {
    int (*real)(EVP_PKEY_CTX *, const EVP_MD *) = dlsym(RTLD_NEXT, "EVP_PKEY_CTX_set_signature_md");
    return EVP_MD_is_a(digest, "SHA1") ? 0 : real(operation, digest);
}
