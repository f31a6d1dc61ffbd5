/* SPDX-License-Identifier: Apache-2.0 */
#include "public_library.h"

#include <openssl/crypto.h>
#include <openssl/provider.h>
#include <stdatomic.h>

static _Atomic(OSSL_LIB_CTX *) shared;

OSSL_LIB_CTX *public_library(const OSSL_DISPATCH *upcalls) {
    OSSL_LIB_CTX *present = atomic_load(&shared);
    if (present != NULL) return present;
    /* With the host's functions for input, which decoders read from. */
    OSSL_LIB_CTX *made = OSSL_LIB_CTX_new_from_dispatch(NULL, upcalls);
    if (made == NULL) return NULL;
    if (OSSL_PROVIDER_load(made, "default") != NULL && atomic_compare_exchange_strong(&shared, &present, made)) {
        return made;
    }
    /* Another thread was quicker, or there is no such provider. */
    OSSL_LIB_CTX_free(made);
    return present;
}
