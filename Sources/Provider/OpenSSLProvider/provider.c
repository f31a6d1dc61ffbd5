/* SPDX-License-Identifier: Apache-2.0 */
/* The provider's entry point, and the list of what it can do. */
#include "provider.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/params.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "Operations/paused_job.h"
#include "Token/credential.h"
#include "Token/observer.h"
#include "engine.h"
#include "errors.h"
#include "host_version.h"
#include "kms_openssl.h"
#include "public_library.h"

#define PROPERTIES(provider, more) ((provider)->assumes_fips ? "provider=kms,fips=yes" more : "provider=kms" more)

static void append(OSSL_ALGORITHM *list, const char *names, const char *properties, const OSSL_DISPATCH *functions) {
    while (list->algorithm_names != NULL) list++;
    *list = (OSSL_ALGORITHM){names, properties, functions, NULL};
}

static void list_kind(struct provider *provider, enum key_kind kind) {
    struct algorithms *lists = &provider->algorithms;
    const struct key_description *key = &key_kinds[kind];
    const char *names = key->all_names, *plain = PROPERTIES(provider, "");
    append(lists->key_managers, names, plain, key_managers[kind]);
    append(lists->signatures, key->signature_name != NULL ? key->signature_name : names, plain, key->signature);
    if (key->cipher != NULL) append(lists->ciphers, names, plain, key->cipher);
    append(lists->decoders, names, PROPERTIES(provider, ",input=der,structure=type-specific"), key_decoders[kind]);
    if (key->has_hsm_references) {
        const char *pkcs8 = PROPERTIES(provider, ",input=der,structure=PrivateKeyInfo");
        append(lists->decoders, names, pkcs8, pkcs8_decoders[kind]);
    }
    append(lists->encoders, names, PROPERTIES(provider, ",output=text"), text_encoder);
    append(lists->encoders, names, PROPERTIES(provider, ",output=pem,structure=PrivateKeyInfo"), pem_encoder);
    append(lists->encoders, names, PROPERTIES(provider, ",output=pem,structure=type-specific"), pem_encoder);
    append(lists->encoders, names, PROPERTIES(provider, ",output=der,structure=SubjectPublicKeyInfo"), public_encoder);
}

static void list_algorithms(struct provider *provider) {
    append(provider->algorithms.decoders, "DER", PROPERTIES(provider, ",input=pem"), pem_decoder);
    append(provider->algorithms.stores, "kms", PROPERTIES(provider, ""), key_store);
    for (enum key_kind kind = 0; kind < KEY_KIND_COUNT; kind++) {
        /* The default provider holds the public half. Also, programs take a listed algorithm as usable. */
        if (key_kind_is_available(provider, &key_kinds[kind])) list_kind(provider, kind);
    }
}

static const OSSL_ALGORITHM *query(void *data, int operation, int *no_cache) {
    const struct provider *provider = data;
    const struct algorithms *algorithms = &provider->algorithms;
    *no_cache = 0;
    switch (operation) {
        case OSSL_OP_KEYMGMT: return algorithms->key_managers;
        case OSSL_OP_SIGNATURE: return algorithms->signatures;
        case OSSL_OP_ASYM_CIPHER: return algorithms->ciphers;
        case OSSL_OP_ENCODER: return algorithms->encoders;
        case OSSL_OP_DECODER: return algorithms->decoders;
        case OSSL_OP_STORE: return algorithms->stores;
        default: return NULL;
    }
}

static const OSSL_ITEM *reasons(void *provider) {
    (void)provider;
    return error_reasons;
}

/* What `openssl list -providers` shows. */
static const OSSL_PARAM *gettable(void *provider) {
    (void)provider;
    static const OSSL_PARAM parameters[] = {
        OSSL_PARAM_utf8_ptr(OSSL_PROV_PARAM_NAME, NULL, 0), OSSL_PARAM_int(OSSL_PROV_PARAM_STATUS, NULL),
        OSSL_PARAM_octet_ptr(KMS_KEY_OBSERVATION, NULL, 0), OSSL_PARAM_octet_ptr(KMS_BATCHING, NULL, 0),
        OSSL_PARAM_octet_ptr(KMS_WORKER, NULL, 0), OSSL_PARAM_octet_ptr(KMS_NGINX_ENGINE, NULL, 0),
        OSSL_PARAM_octet_ptr(KMS_KEY_STATE, NULL, 0), OSSL_PARAM_END};
    return parameters;
}

static int get_parameters(void *provider, OSSL_PARAM parameters[]) {
    (void)provider;
    OSSL_PARAM *name = OSSL_PARAM_locate(parameters, OSSL_PROV_PARAM_NAME);
    OSSL_PARAM *status = OSSL_PARAM_locate(parameters, OSSL_PROV_PARAM_STATUS);
    OSSL_PARAM *observation = OSSL_PARAM_locate(parameters, KMS_KEY_OBSERVATION);
    OSSL_PARAM *batching = OSSL_PARAM_locate(parameters, KMS_BATCHING);
    OSSL_PARAM *worker = OSSL_PARAM_locate(parameters, KMS_WORKER);
    OSSL_PARAM *engine = OSSL_PARAM_locate(parameters, KMS_NGINX_ENGINE);
    OSSL_PARAM *state = OSSL_PARAM_locate(parameters, KMS_KEY_STATE);
    static const struct kms_nginx_engine nginx_engine = {nginx_engine_offer};
    return (name == NULL || OSSL_PARAM_set_utf8_ptr(name, "Keys in a KMS, of kms-pkcs11")) &&
        (status == NULL || OSSL_PARAM_set_int(status, 1)) &&
        (batching == NULL || OSSL_PARAM_set_octet_ptr(batching, &paused_job_batching, sizeof paused_job_batching)) &&
        (worker == NULL || OSSL_PARAM_set_octet_ptr(worker, &paused_job_worker, sizeof paused_job_worker)) &&
        (engine == NULL || OSSL_PARAM_set_octet_ptr(engine, &nginx_engine, sizeof nginx_engine)) &&
        (state == NULL || OSSL_PARAM_set_octet_ptr(state, &key_state, sizeof key_state)) &&
        (observation == NULL || OSSL_PARAM_set_octet_ptr(observation, &key_observation, sizeof key_observation));
}

static const OSSL_DISPATCH provider_functions[] = {
    DISPATCH(OSSL_FUNC_PROVIDER_QUERY_OPERATION, query),
    DISPATCH(OSSL_FUNC_PROVIDER_GET_REASON_STRINGS, reasons),
    DISPATCH(OSSL_FUNC_PROVIDER_GETTABLE_PARAMS, gettable),
    DISPATCH(OSSL_FUNC_PROVIDER_GET_PARAMS, get_parameters),
    DISPATCH_END};

/* The upcalls that only the start needs. */
struct start_upcalls {
    OSSL_FUNC_core_get_params_fn *get_parameters;
    OSSL_FUNC_provider_up_ref_fn *retain;
};

/* Returns 0 if an upcall is missing. OpenSSL 3 and 4 offer all of them. */
static int take_upcalls(struct provider *provider, struct start_upcalls *start, const OSSL_DISPATCH *upcalls) {
    for (; upcalls->function_id != 0; upcalls++) {
        switch (upcalls->function_id) {
            case OSSL_FUNC_CORE_NEW_ERROR: provider->new_error = OSSL_FUNC_core_new_error(upcalls); break;
            case OSSL_FUNC_CORE_SET_ERROR_DEBUG:
                provider->set_error_place = OSSL_FUNC_core_set_error_debug(upcalls);
                break;
            case OSSL_FUNC_CORE_VSET_ERROR: provider->set_error = OSSL_FUNC_core_vset_error(upcalls); break;
            case OSSL_FUNC_CORE_SET_ERROR_MARK:
                provider->set_error_mark = OSSL_FUNC_core_set_error_mark(upcalls);
                break;
            case OSSL_FUNC_CORE_CLEAR_LAST_ERROR_MARK:
                provider->clear_error_mark = OSSL_FUNC_core_clear_last_error_mark(upcalls);
                break;
            case OSSL_FUNC_CORE_POP_ERROR_TO_MARK:
                provider->pop_error_to_mark = OSSL_FUNC_core_pop_error_to_mark(upcalls);
                break;
            case OSSL_FUNC_CORE_GET_PARAMS: start->get_parameters = OSSL_FUNC_core_get_params(upcalls); break;
            case OSSL_FUNC_PROVIDER_UP_REF: start->retain = OSSL_FUNC_provider_up_ref(upcalls); break;
            default: break;
        }
    }
    return provider->new_error != NULL && provider->set_error_place != NULL && provider->set_error != NULL &&
        provider->set_error_mark != NULL && provider->clear_error_mark != NULL &&
        provider->pop_error_to_mark != NULL && start->get_parameters != NULL && start->retain != NULL;
}

/* A setting that has one word, or is left out. */
static int read_switch(
    const struct provider *provider, const char *name, const char *word, const char *text, int *is_on) {
    *is_on = text != NULL;
    return text == NULL || strcmp(text, word) == 0 ||
        raise_error(provider, ERROR_MODULE, "openssl.cnf: `%s` can only be `%s`, not \"%.40s\"", name, word, text);
}

/* What openssl.cnf says in the provider's section. Programs that load us by another way have none. */
static int read_settings(struct provider *provider, const struct start_upcalls *start) {
    char *thread = NULL, *fips = NULL, *receipts = "";
    OSSL_PARAM wanted[] = {
        OSSL_PARAM_utf8_ptr("thread", &thread, 0), OSSL_PARAM_utf8_ptr("assume_fips", &fips, 0),
        OSSL_PARAM_utf8_ptr("receipts", &receipts, 0), OSSL_PARAM_END};
    if (!start->get_parameters(provider->core, wanted)) return 0;
    OPENSSL_strlcpy(provider->receipts, receipts, sizeof provider->receipts);
    return read_switch(provider, "thread", "early", thread, &provider->starts_early) &&
        read_switch(provider, "assume_fips", "yes", fips, &provider->assumes_fips);
}

static unsigned long host_major_version(const OSSL_CORE_HANDLE *core, const struct start_upcalls *start) {
    char *version = "";
    OSSL_PARAM wanted[] = {OSSL_PARAM_utf8_ptr(OSSL_PROV_PARAM_CORE_VERSION, &version, 0), OSSL_PARAM_END};
    return start->get_parameters(core, wanted) ? strtoul(version, NULL, 10) : 0;
}

/* The list of all activations. */
static _Atomic(struct provider *) latest;

const struct provider *provider_latest(void) { return atomic_load(&latest); }

/*
 * Keeps an activation in memory until the process ends, but not active. A program that frees its last key after
 * OPENSSL_cleanup would otherwise unload our error texts with a lock that is gone (openssl#20118). The list tells leak
 * checkers that the memory is in use.
 */
static int keep(struct provider *provider, const struct start_upcalls *start) {
    if (!start->retain(provider->core, 0)) return 0;
    provider->previous = atomic_exchange(&latest, provider);
    return 1;
}

int OSSL_provider_init(
    const OSSL_CORE_HANDLE *core, const OSSL_DISPATCH *upcalls, const OSSL_DISPATCH **functions, void **context) {
    struct start_upcalls start = {0};
    struct provider *provider = OPENSSL_zalloc(sizeof *provider);
    if (provider == NULL) return 0;
    provider->core = core;
    unsigned long major = take_upcalls(provider, &start, upcalls) ? host_major_version(core, &start) : 0;
    if (major != OPENSSL_VERSION_MAJOR && atomic_load(&latest) != NULL) {
        /*
         * The program's OpenSSL has loaded us already. This is the module's own, which reads the same openssl.cnf. It
         * gets a provider without algorithms, because with `config_diagnostics` a refusal would stop its TLS.
         */
        static const OSSL_DISPATCH no_functions[] = {DISPATCH_END};
        OPENSSL_free(provider);
        *functions = no_functions;
        *context = NULL;
        return 1;
    }
    if (major != 0 && host_version_check(provider, major) && read_settings(provider, &start)) {
        provider->library = public_library(upcalls);
    }
    if (provider->library == NULL || !keep(provider, &start)) {
        OPENSSL_free(provider);
        return 0;
    }
    list_algorithms(provider);
    credential_remember();
    *functions = provider_functions;
    *context = provider;
    return 1;
}
