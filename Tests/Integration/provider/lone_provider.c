/* SPDX-License-Identifier: Apache-2.0 */
/* lone_provider PROVIDER URI: loads no other provider, as .NET does, and prints each key's type and encoded size. */
#include <openssl/provider.h>
#include <openssl/store.h>
#include <openssl/x509.h>
#include <stdio.h>

int main(int argc, char **argv) {
    OSSL_LIB_CTX *library = OSSL_LIB_CTX_new();
    if (argc != 3 || OSSL_PROVIDER_load(library, argv[1]) == NULL) return 1;
    OSSL_STORE_CTX *keys = OSSL_STORE_open_ex(argv[2], library, NULL, NULL, NULL, NULL, NULL, NULL);
    for (OSSL_STORE_INFO *item; keys != NULL && (item = OSSL_STORE_load(keys)) != NULL; OSSL_STORE_INFO_free(item)) {
        EVP_PKEY *private = OSSL_STORE_INFO_get0_PKEY(item);
        EVP_PKEY *key = private != NULL ? private : OSSL_STORE_INFO_get0_PUBKEY(item);
        printf("%s %d\n", private != NULL ? "private" : "public", i2d_PUBKEY(key, NULL));
    }
    return !OSSL_STORE_close(keys);
}
