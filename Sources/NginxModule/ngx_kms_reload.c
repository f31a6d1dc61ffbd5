/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides whether NGINX accepts a configuration with keys that the KMS does not show, or denies to the app.
 *
 * A KMS gives the same response for a deleted key and for the wrong app. Only the running configuration tells them
 * apart: if it has the same key with the same app, the site fails already, and a reload breaks nothing.
 */
#include "ngx_kms_reload.h"

#include "ngx_kms_provider.h"
#include "ngx_kms_state.h"

/* What the last check has accepted. NGINX can still reject that cycle, for example if a port is in use. */
static struct {
    const ngx_array_t *keys;
    u_char settings[KMS_DIGEST_SIZE];
} accepted;

static void *duplicate(ngx_pool_t *pool, const void *bytes, size_t length) {
    return ngx_pstrdup(pool, &(ngx_str_t){length, (u_char *)bytes});
}

int ngx_kms_reload_collect(void *data, const struct kms_observed_key *key) {
    ngx_array_t *keys = data;
    struct kms_observed_key copy = *key;
    copy.label = duplicate(keys->pool, key->label, strlen(key->label) + 1);
    copy.slot_label = duplicate(keys->pool, key->slot_label, strlen(key->slot_label) + 1);
    copy.public_key = duplicate(keys->pool, key->public_key, key->public_key_length);
    int is_copied = copy.label != NULL && copy.slot_label != NULL && copy.public_key != NULL;
    struct kms_observed_key *added = is_copied ? ngx_array_push(keys) : NULL;
    if (added != NULL) *added = copy;
    return added != NULL;
}

void ngx_kms_reload_withdraw(void *data, const unsigned char *digest) {
    ngx_array_t *keys = data;
    struct kms_observed_key *key = keys->elts;
    for (ngx_uint_t index = keys->nelts; index-- > 0;) {
        if (memcmp(key[index].key, digest, KMS_DIGEST_SIZE) != 0) continue;
        key[index] = key[--keys->nelts];
        return;
    }
}

static int compare_keys(const void *left, const void *right) {
    const struct kms_observed_key *first = left, *second = right;
    if (first->is_missing != second->is_missing) return first->is_missing ? -1 : 1;
    return memcmp(first->access, second->access, KMS_DIGEST_SIZE);
}

/* NGINX loads a key once for each server that has it. */
static void remove_duplicates(ngx_array_t *keys) {
    struct kms_observed_key *key = keys->elts;
    qsort(key, keys->nelts, sizeof *key, compare_keys);
    ngx_uint_t count = 0;
    for (ngx_uint_t index = 0; index < keys->nelts; index++) {
        if (count == 0 || compare_keys(&key[count - 1], &key[index]) != 0) key[count++] = key[index];
    }
    keys->nelts = count;
}

/* systemd runs `nginx -t` as a step of the start, and tells each such process its own PID. */
static int is_part_of_start(void) {
    const char *pid = getenv("SYSTEMD_EXEC_PID");
    return !ngx_test_config || (pid != NULL && ngx_atoi((u_char *)pid, strlen(pid)) == ngx_pid);
}

/* With NGINX stopped, a key that cannot sign fails a test, but must not keep the other sites from starting. */
static ngx_int_t check_stopped(
    ngx_cycle_t *cycle, const struct kms_observed_key *key, const struct kms_key_observation *provider,
    const struct kms_key_state *key_state) {
    /* kmsctl asks only whether NGINX would start, and tests the keys itself. */
    if (ngx_process == NGX_PROCESS_SIGNALLER || getenv("KMS_NGINX_START_TEST") != NULL) return NGX_OK;
    int is_unusable = key_state != NULL && key_state->is_unusable(key);
    if (!is_unusable && !(ngx_test_config && provider->is_denied(key))) return NGX_OK;
    int is_start = is_part_of_start();
    ngx_uint_t level = is_start ? NGX_KMS_LOG_WARN : NGX_LOG_EMERG;
    ngx_log_error(
        level, cycle->log, 0,
        "kms_pause: the KMS does not let slot \"%s\" sign with the key \"%s\", so its handshakes fail; %s",
        key->slot_label, key->label,
        is_unusable ? "the key must be enabled and active, and have the operation SIGN"
                    : "use the right credential, or give it the permission to sign");
    return is_start ? NGX_OK : NGX_ERROR;
}

ngx_int_t ngx_kms_reload_check(
    ngx_cycle_t *cycle, ngx_array_t *keys, const struct kms_key_observation *provider,
    const struct kms_key_state *key_state) {
    remove_duplicates(keys);
    int is_running = ngx_kms_is_nginx_running(cycle);
    ngx_str_t state = ngx_kms_state_read(cycle);
    int is_master = !ngx_test_config && ngx_process != NGX_PROCESS_SIGNALLER;

    u_char current[KMS_DIGEST_SIZE];
    int has_settings = keys->nelts > 0 && provider->get_settings(accepted.settings, current);
    int is_new_master = is_master && ngx_is_init_cycle(cycle->old_cycle);
    if (has_settings && is_running && !is_new_master && state.len > 0 && !ngx_kms_state_contains(state, current)) {
        ngx_log_error(
            NGX_KMS_LOG_WARN, cycle->log, 0,
            "kms_pause: kms-pkcs11.conf has changed since NGINX started, and a reload does not apply it; restart NGINX");
    }

    ngx_int_t result = NGX_OK;
    const struct kms_observed_key *key = keys->elts;
    for (ngx_uint_t index = 0; index < keys->nelts; index++, key++) {
        int is_accepted =
            !is_running || ngx_kms_state_contains(state, key->access) || ngx_kms_state_contains(state, key->key);
        if (!key->is_missing && !is_running) {
            if (check_stopped(cycle, key, provider, key_state) != NGX_OK) result = NGX_ERROR;
            continue;
        }
        if (!key->is_missing) {
            if (is_accepted || !provider->is_denied(key)) continue;
            ngx_log_error(
                NGX_LOG_EMERG, cycle->log, 0,
                "kms_pause: the KMS does not let slot \"%s\" sign with the key \"%s\"; use the right credential, or"
                " give it the permission to sign",
                key->slot_label, key->label);
            return NGX_ERROR;
        }
        ngx_uint_t level = is_accepted ? NGX_KMS_LOG_WARN : NGX_LOG_EMERG;
        ngx_log_error(
            level, cycle->log, 0,
            "kms_pause: the KMS does not show the key \"%s\" to slot \"%s\"%s, or remove the site;"
            " `kmsctl doctor --key-file FILE` finds the cause",
            key->label, key->slot_label,
            is_accepted ? "; handshakes that need it fail until it is back; restore the key or the app's access"
                        : ", and the key reference, the app or the slot's settings differ from those of the running"
                          " NGINX; undo that change, give the app access to the key");
        if (!is_accepted) result = NGX_ERROR;
    }
    if (result == NGX_OK && is_master) accepted.keys = keys;
    return result;
}

void ngx_kms_reload_begin(void) { ngx_memzero(&accepted, sizeof accepted); }

void ngx_kms_reload_commit(ngx_cycle_t *cycle) {
    if (accepted.keys != NULL) ngx_kms_state_write(cycle, accepted.settings, accepted.keys);
}
