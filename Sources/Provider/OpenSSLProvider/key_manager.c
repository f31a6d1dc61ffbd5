/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What OpenSSL asks of a key. Everything concerns its public half, which the default provider answers; a private half
 * is there or not, and never leaves the KMS.
 */
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/params.h>
#include <string.h>

#include "References/hardware_reference.h"
#include "errors.h"
#include "host_version.h"
#include "key.h"

static void release(void *key) { key_release(key); }

/* What decoders and the store hand over: a pointer to a key, which becomes OpenSSL's. */
static void *load(const void *reference, size_t size) {
    struct key *key;
    if (size != sizeof key) return NULL;
    memcpy(&key, reference, sizeof key);
    return key_retain(key);
}

static int has(const void *data, int selection) {
    const struct key *key = data;
    if (key == NULL || key->public_half == NULL) return 0;
    return (selection & OSSL_KEYMGMT_SELECT_PRIVATE_KEY) == 0 || key->is_private;
}

static int match(const void *one, const void *other, int selection) {
    struct key *first = (struct key *)one, *second = (struct key *)other;
    if (first->public_half == NULL || second->public_half == NULL) return 0;
    if ((selection & OSSL_KEYMGMT_SELECT_KEYPAIR) == 0) {
        return EVP_PKEY_parameters_eq(first->public_half, second->public_half) == 1;
    }
    /* OpenSSL passes a certificate's key first. */
    if (EVP_PKEY_eq(first->public_half, second->public_half) != 1) {
        return !first->is_private && key_take_version(second, first->public_half);
    }
    key_settle(first);
    key_settle(second);
    return key_is_found(first) && key_is_found(second);
}

/* OpenSSL before 3.0.8 selects all parts, even to compare a certificate's public key with ours (openssl#19648). */
static int is_private_import(int selection, const OSSL_PARAM parameters[]) {
    if ((selection & OSSL_KEYMGMT_SELECT_PRIVATE_KEY) == 0) return 0;
    if (!host_version_precedes_3_0(8)) return 1;
    return OSSL_PARAM_locate_const(parameters, OSSL_PKEY_PARAM_PRIV_KEY) != NULL ||
        OSSL_PARAM_locate_const(parameters, OSSL_PKEY_PARAM_RSA_D) != NULL;
}

static int import(void *data, int selection, const OSSL_PARAM parameters[]) {
    struct key *key = data;
    if (key->public_half != NULL) return 0;
    if (is_private_import(selection, parameters)) {
        /* A real private key stays with the provider that has it. With a placeholder, that one would sign wrongly. */
        if (!key_kinds[key->kind].has_hsm_references) return 0;
        errors_mark(key->provider);
        key->public_half = hardware_reference_import(key->provider->library, key_kinds[key->kind].name, parameters);
        errors_drop(key->provider);
        key->is_placeholder = key->public_half != NULL;
        return key->is_placeholder;
    }
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(key->provider->library, key_kinds[key->kind].name, NULL);
    int is_done =
        context != NULL && EVP_PKEY_fromdata_init(context) > 0 &&
        EVP_PKEY_fromdata(context, &key->public_half, selection, (OSSL_PARAM *)parameters) > 0;
    EVP_PKEY_CTX_free(context);
    return is_done;
}

static int export(void *data, int selection, OSSL_CALLBACK *callback, void *argument) {
    const struct key *key = data;
    /* Without this OpenSSL would sign with a key that has no private half. */
    if (key->public_half == NULL || (selection & OSSL_KEYMGMT_SELECT_PRIVATE_KEY) != 0) return 0;
    if ((selection & OSSL_KEYMGMT_SELECT_PUBLIC_KEY) != 0) key_settle(key);
    return EVP_PKEY_export(key->public_half, selection, callback, argument);
}

static int get_params(void *data, OSSL_PARAM parameters[]) {
    const struct key *key = data;
    for (const OSSL_PARAM *parameter = parameters; parameter != NULL && parameter->key != NULL; parameter++) {
        /* Sizes and names are the same in each version. */
        if (parameter->data_type != OSSL_PARAM_INTEGER && parameter->data_type != OSSL_PARAM_UTF8_STRING) {
            key_settle(key);
        }
    }
    return key->public_half != NULL && EVP_PKEY_get_params(key->public_half, parameters);
}

static void *duplicate(const void *data, int selection) {
    const struct key *key = data;
    if ((selection & OSSL_KEYMGMT_SELECT_PRIVATE_KEY) != 0) return key_retain((struct key *)key);
    struct key *copy = key_new(key->provider, key->kind);
    if (copy == NULL || key->public_half == NULL) return copy;
    key_settle(key);
    copy->public_half = EVP_PKEY_dup(key->public_half);
    if (copy->public_half != NULL) return copy;
    key_release(copy);
    return NULL;
}

const OSSL_PARAM *rsa_key_parts(int selection) {
    static const OSSL_PARAM parts[] = {
        OSSL_PARAM_BN(OSSL_PKEY_PARAM_RSA_N, NULL, 0), OSSL_PARAM_BN(OSSL_PKEY_PARAM_RSA_E, NULL, 0), OSSL_PARAM_END};
    return (selection & OSSL_KEYMGMT_SELECT_PUBLIC_KEY) != 0 ? parts : NULL;
}

const OSSL_PARAM *ec_key_parts(int selection) {
    static const OSSL_PARAM parts[] = {
        OSSL_PARAM_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, NULL, 0),
        OSSL_PARAM_octet_string(OSSL_PKEY_PARAM_PUB_KEY, NULL, 0), OSSL_PARAM_END};
    return (selection & OSSL_KEYMGMT_SELECT_ALL) != 0 ? parts : NULL;
}

const OSSL_PARAM *raw_key_parts(int selection) {
    static const OSSL_PARAM parts[] = {OSSL_PARAM_octet_string(OSSL_PKEY_PARAM_PUB_KEY, NULL, 0), OSSL_PARAM_END};
    return (selection & OSSL_KEYMGMT_SELECT_PUBLIC_KEY) != 0 ? parts : NULL;
}

static const OSSL_PARAM *gettable(void *provider) {
    (void)provider;
    static const OSSL_PARAM parameters[] = {
        OSSL_PARAM_int(OSSL_PKEY_PARAM_BITS, NULL),
        OSSL_PARAM_int(OSSL_PKEY_PARAM_SECURITY_BITS, NULL),
        OSSL_PARAM_int(OSSL_PKEY_PARAM_MAX_SIZE, NULL),
        OSSL_PARAM_utf8_string(OSSL_PKEY_PARAM_DEFAULT_DIGEST, NULL, 0),
        OSSL_PARAM_utf8_string(OSSL_PKEY_PARAM_MANDATORY_DIGEST, NULL, 0),
        OSSL_PARAM_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, NULL, 0),
        OSSL_PARAM_octet_string(OSSL_PKEY_PARAM_ENCODED_PUBLIC_KEY, NULL, 0),
        OSSL_PARAM_octet_string(OSSL_PKEY_PARAM_PUB_KEY, NULL, 0),
        OSSL_PARAM_BN(OSSL_PKEY_PARAM_EC_PUB_X, NULL, 0),
        OSSL_PARAM_BN(OSSL_PKEY_PARAM_EC_PUB_Y, NULL, 0),
        OSSL_PARAM_BN(OSSL_PKEY_PARAM_RSA_N, NULL, 0),
        OSSL_PARAM_BN(OSSL_PKEY_PARAM_RSA_E, NULL, 0),
        OSSL_PARAM_END};
    return parameters;
}

/*
 * OpenSSL before 3.0.4 empties and miscounts its cache of key managers when it loads a key (openssl#18150). The second
 * insertion after that drops random entries. If ours then precedes the default one, OpenSSL asks ours for ephemeral
 * keys, and all handshakes with ECDH fail. So two other queries come first, and the third caches the default one.
 */
static void cache_default_key_manager(enum key_kind kind) {
    if (!host_version_precedes_3_0(4)) return;
    const char *const queries[] = {"?provider=kms", "?provider=default", NULL};
    for (size_t index = 0; index < sizeof queries / sizeof *queries; index++) {
        EVP_KEYMGMT_free(EVP_KEYMGMT_fetch(NULL, key_kinds[kind].name, queries[index]));
    }
}

/* OpenSSL calls this before it fetches anything for an operation. For NULL, it uses the name of the key. */
static const char *operation_name(enum key_kind kind, int operation) {
    cache_default_key_manager(kind);
    if (operation == OSSL_OP_SIGNATURE) return key_kinds[kind].signature_name;
    return operation == OSSL_OP_KEYEXCH ? key_kinds[kind].exchange_name : NULL;
}

/* OpenSSL passes these functions nothing that identifies the kind, so each kind has its own. */
#define FUNCTIONS(kind, ...) \
    static void *new_##kind(void *provider) { return key_new(provider, kind); } \
    static const OSSL_PARAM *parts_##kind(int selection) { return key_kinds[kind].parts(selection); } \
    static const char *operation_name_##kind(int operation) { return operation_name(kind, operation); }
KEY_KINDS(FUNCTIONS)

#define KEY_MANAGER(kind, ...) \
    [kind] = (const OSSL_DISPATCH[]){ \
        DISPATCH(OSSL_FUNC_KEYMGMT_NEW, new_##kind), DISPATCH(OSSL_FUNC_KEYMGMT_FREE, release), \
        DISPATCH(OSSL_FUNC_KEYMGMT_LOAD, load), DISPATCH(OSSL_FUNC_KEYMGMT_HAS, has), \
        DISPATCH(OSSL_FUNC_KEYMGMT_MATCH, match), DISPATCH(OSSL_FUNC_KEYMGMT_DUP, duplicate), \
        DISPATCH(OSSL_FUNC_KEYMGMT_IMPORT, import), DISPATCH(OSSL_FUNC_KEYMGMT_IMPORT_TYPES, parts_##kind), \
        DISPATCH(OSSL_FUNC_KEYMGMT_EXPORT, export), DISPATCH(OSSL_FUNC_KEYMGMT_EXPORT_TYPES, parts_##kind), \
        DISPATCH(OSSL_FUNC_KEYMGMT_GET_PARAMS, get_params), DISPATCH(OSSL_FUNC_KEYMGMT_GETTABLE_PARAMS, gettable), \
        DISPATCH(OSSL_FUNC_KEYMGMT_QUERY_OPERATION_NAME, operation_name_##kind), DISPATCH_END},
const OSSL_DISPATCH *const key_managers[] = {KEY_KINDS(KEY_MANAGER)};
