/* SPDX-License-Identifier: Apache-2.0 */
/* Loads OpenSSL's provider for KMS keys, and observes the keys that each configuration loads through it. */
#include "ngx_kms_provider.h"

#include <openssl/provider.h>
#include <openssl/store.h>

#include "ngx_kms_batch.h"
#include "ngx_kms_reload.h"

#define INSTALLED_PROVIDER "/usr/lib/kms-pkcs11/kms_openssl.so"

/* Both are set while NGINX reads a configuration with the provider. */
static const struct kms_key_observation *observation;
static ngx_array_t *keys;

/* Each is NULL if the provider lacks the interface. */
static const struct kms_worker *worker;
static const struct kms_key_state *key_state;

/* The active provider for a URI scheme. The search also activates OpenSSL's default provider, which must come first. */
static const OSSL_PROVIDER *find_provider(const char *scheme, const char *properties) {
    OSSL_STORE_LOADER *store = OSSL_STORE_LOADER_fetch(NULL, scheme, properties);
    const OSSL_PROVIDER *provider = store != NULL ? OSSL_STORE_LOADER_get0_provider(store) : NULL;
    OSSL_STORE_LOADER_free(store);
    return provider;
}

static const OSSL_PROVIDER *load_provider(ngx_log_t *log) {
    const OSSL_PROVIDER *provider = OSSL_PROVIDER_try_load(NULL, "kms", 1);
    if (provider != NULL) return provider;

    /* OpenSSL would use a path as the provider's name, and sort it before `default`. That breaks key exchange. */
    void *library = dlopen(INSTALLED_PROVIDER, RTLD_NOW | RTLD_LOCAL);
    OSSL_provider_init_fn *init =
        library != NULL ? (OSSL_provider_init_fn *)dlsym(library, "OSSL_provider_init") : NULL;
    if (init != NULL && OSSL_PROVIDER_add_builtin(NULL, "kms", init)) provider = OSSL_PROVIDER_try_load(NULL, "kms", 1);
    if (provider != NULL) return provider;

    const char *cause = init == NULL ? dlerror() : NULL;
    ngx_log_error(
        NGX_KMS_LOG_WARN, log, 0,
        "kms_pause: key references cannot be read, because the OpenSSL provider does not load: %s; install"
        " kms-openssl, or build the provider for NGINX's OpenSSL and copy it to kms.so in $OPENSSL_MODULES"
        " or \"%s\"",
        cause != NULL ? cause : "OpenSSL cannot initialize " INSTALLED_PROVIDER,
        OPENSSL_info(OPENSSL_INFO_MODULES_DIR));
    return NULL;
}

static const void *find_interface(const OSSL_PROVIDER *provider, const char *name) {
    void *found = NULL;
    OSSL_PARAM wanted[] = {OSSL_PARAM_octet_ptr(name, &found, 0), OSSL_PARAM_END};
    return provider != NULL && OSSL_PROVIDER_get_params(provider, wanted) ? found : NULL;
}

/*
 * Since 1.27.4, a reload takes the keys of unchanged files from the old cycle, so nothing would reread a credential.
 * The cache's structure is private, but its directive has the offset of the flag.
 */
static void disable_key_inheritance(ngx_cycle_t *old) {
    if (old == NULL || ngx_is_init_cycle(old)) return;
    for (ngx_module_t **module = old->modules; *module != NULL; module++) {
        if ((*module)->type != NGX_CORE_MODULE || (*module)->commands == NULL) continue;
        for (const ngx_command_t *command = (*module)->commands; command->name.len > 0; command++) {
            if (command->set == ngx_conf_set_flag_slot && (command->type & NGX_DIRECT_CONF) != 0 &&
                ngx_strcmp(command->name.data, "ssl_object_cache_inheritable") == 0) {
                *(ngx_flag_t *)((char *)old->conf_ctx[(*module)->index] + command->offset) = 0;
            }
        }
    }
}

/* Also the cycle's cleanup handler, because NGINX calls nothing else after an error in the configuration. */
static void stop_observing(void *cycle_keys) {
    if (keys != cycle_keys) return;
    observation->observe(NULL, NULL);
    observation = NULL;
    keys = NULL;
}

static ngx_int_t start_observing(ngx_cycle_t *cycle, const struct kms_key_observation *offered) {
    ngx_pool_cleanup_t *cleanup = ngx_pool_cleanup_add(cycle->pool, 0);
    if (cleanup == NULL) return NGX_ERROR;
    keys = ngx_array_create(cycle->pool, 4, sizeof(struct kms_observed_key));
    if (keys == NULL) return NGX_ERROR;
    cleanup->handler = stop_observing;
    cleanup->data = keys;
    observation = offered;
    observation->observe(ngx_kms_reload_collect, keys);
    if (key_state != NULL) key_state->observe_withdrawals(ngx_kms_reload_withdraw);
    return NGX_OK;
}

ngx_int_t ngx_kms_provider_load(ngx_cycle_t *cycle) {
    ngx_kms_reload_begin();
    ERR_set_mark();
    const OSSL_PROVIDER *provider = find_provider("kms", "-fips");
    /* pkcs11-provider reads the same references, with its own PIN and module. Ours would compete for them. */
    int has_pkcs11_provider = find_provider("pkcs11", "-fips") != NULL;
    if (provider == NULL && !has_pkcs11_provider) provider = load_provider(cycle->log);
    if (provider != NULL && EVP_default_properties_is_fips_enabled(NULL) && find_provider("kms", NULL) == NULL) {
        ngx_log_error(
            NGX_KMS_LOG_WARN, cycle->log, 0,
            "kms_pause: OpenSSL is in FIPS mode (fips=yes), which excludes keys in the KMS; to allow them, load the"
            " provider in openssl.cnf with assume_fips=yes");
    }
    const struct kms_key_observation *offered = find_interface(provider, KMS_KEY_OBSERVATION);
    ngx_kms_batching = find_interface(provider, KMS_BATCHING);
    worker = find_interface(provider, KMS_WORKER);
    key_state = find_interface(provider, KMS_KEY_STATE);
    const struct kms_nginx_engine *engine = find_interface(provider, KMS_NGINX_ENGINE);
    if (engine != NULL) engine->offer();
    ERR_pop_to_mark();
    if (provider != NULL && (offered == NULL || ngx_kms_batching == NULL || worker == NULL || engine == NULL)) {
        ngx_log_error(
            NGX_LOG_EMERG, cycle->log, 0,
            "kms_pause: the OpenSSL provider is older than version 0.5.0; upgrade or rebuild kms_openssl.so");
        return NGX_ERROR;
    }

    if ((offered != NULL && offered->is_in_use()) || has_pkcs11_provider) disable_key_inheritance(cycle->old_cycle);
    return offered != NULL ? start_observing(cycle, offered) : NGX_OK;
}

ngx_int_t ngx_kms_provider_check(ngx_cycle_t *cycle) {
    ngx_array_t *loaded = keys;
    if (loaded == NULL) return NGX_OK;
    ngx_int_t result = ngx_kms_reload_check(cycle, loaded, observation, key_state);
    stop_observing(loaded);
    return result;
}

int ngx_kms_provider_has(const EVP_PKEY *key) {
    return find_interface(EVP_PKEY_get0_provider(key), KMS_WORKER) != NULL;
}

void ngx_kms_provider_start_worker(void) {
    if (worker != NULL && ngx_process != NGX_PROCESS_HELPER) worker->start();
}
