/* SPDX-License-Identifier: Apache-2.0 */
#include "activation.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <openssl/store.h>

#include "kms_openssl.h"

static const char provider_name[] = "kms-engine";

static int ignore(OSSL_PROVIDER *provider, void *argument) {
    (void)provider, (void)argument;
    return 1;
}

/*
 * Loading a provider by hand switches off the one that OpenSSL loads by itself, unless that is there already; looking
 * at all of them loads it. It must also be the first, because the first provider with keys for curves does the key
 * exchange. The NGINX module and the sample openssl.cnf load our provider as `kms`.
 */
int activate_provider(void) {
    if (OSSL_PROVIDER_available(NULL, provider_name) || OSSL_PROVIDER_available(NULL, "kms")) return 1;
    OSSL_PROVIDER_do_all(NULL, ignore, NULL);
    return OSSL_PROVIDER_add_builtin(NULL, provider_name, OSSL_provider_init) &&
        OSSL_PROVIDER_load(NULL, provider_name) != NULL;
}

const char fips_advice[] =
    "OpenSSL is in FIPS mode (fips=yes), which excludes keys in the KMS; to allow them, load the provider in"
    " openssl.cnf with assume_fips=yes";

int is_excluded_by_fips(void) {
    if (!EVP_default_properties_is_fips_enabled(NULL)) return 0;
    ERR_set_mark();
    OSSL_STORE_LOADER *store = OSSL_STORE_LOADER_fetch(NULL, "kms", NULL);
    ERR_pop_to_mark();
    int is_excluded = store == NULL;
    OSSL_STORE_LOADER_free(store);
    return is_excluded;
}
