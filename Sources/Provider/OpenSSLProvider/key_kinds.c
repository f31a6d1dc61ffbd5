/* SPDX-License-Identifier: Apache-2.0 */
#include "key_kinds.h"

#include <openssl/provider.h>
#include <string.h>

#include "errors.h"

#define DESCRIPTION(kind, ...) [kind] = {__VA_ARGS__},
const struct key_description key_kinds[] = {KEY_KINDS(DESCRIPTION)};

/* Reads the default provider's list. A fetch would construct all its key managers in every program that loads us. */
int key_kind_is_available(const struct provider *provider, const struct key_description *kind) {
    OSSL_PROVIDER *source = OSSL_PROVIDER_load(provider->library, "default");
    if (source == NULL) return 0;
    int no_cache, is_found = 0;
    const OSSL_ALGORITHM *list = OSSL_PROVIDER_query_operation(source, OSSL_OP_KEYMGMT, &no_cache);
    for (const OSSL_ALGORITHM *entry = list; entry != NULL && entry->algorithm_names != NULL; entry++) {
        size_t length = strcspn(entry->algorithm_names, ":");
        is_found |= length == strlen(kind->name) && memcmp(entry->algorithm_names, kind->name, length) == 0;
    }
    OSSL_PROVIDER_unquery_operation(source, OSSL_OP_KEYMGMT, list);
    OSSL_PROVIDER_unload(source);
    return is_found;
}

const struct key_description *key_kind_find_unavailable(const struct provider *provider, const char *oid) {
    for (const struct key_description *kind = key_kinds; kind < key_kinds + KEY_KIND_COUNT; kind++) {
        if (strcmp(kind->oid, oid) == 0 && !key_kind_is_available(provider, kind)) return kind;
    }
    return NULL;
}

int key_kind_explain_unavailable(const struct provider *provider, const struct key_description *kind) {
    return raise_error(
        provider, ERROR_ALGORITHM, "%s needs OpenSSL %s or newer, built with that algorithm; this program uses %s",
        kind->name, kind->since != NULL ? kind->since : "3.0", OpenSSL_version(OPENSSL_VERSION_STRING));
}
