/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides whether NGINX accepts a configuration with keys that the KMS does not show, or denies to the app.
 *
 * A KMS gives the same response for a deleted key and for the wrong app. Only the running configuration tells them
 * apart: if it has the same key with the same app, the site fails already, and a reload breaks nothing. `nginx -t` is
 * another process, so the master lists its keys in a state file beside the PID file. That file is a series of digests:
 * first that of kms-pkcs11.conf, which doctor also reads. Then `access` for each key that the KMS showed, and `key` for
 * a missing one, which no other app can break.
 */
#include "ngx_kms_missing_keys.h"

#include "ngx_kms_provider.h"

enum { MAX_STATE_SIZE = KMS_DIGEST_SIZE << 20 };

static char *join(ngx_pool_t *pool, const void *text, const char *suffix) {
    u_char *result = ngx_pnalloc(pool, ngx_strlen(text) + ngx_strlen(suffix) + 1);
    if (result != NULL) ngx_sprintf(result, "%s%s%Z", text, suffix);
    return (char *)result;
}

int ngx_kms_missing_keys_collect(void *data, const struct kms_observed_key *key) {
    ngx_array_t *keys = data;
    const struct kms_observed_key *known = keys->elts;
    for (ngx_uint_t index = keys->nelts; index-- > 0;) {
        if (known[index].is_missing != key->is_missing) continue;
        if (ngx_memcmp(known[index].access, key->access, KMS_DIGEST_SIZE) == 0) return 1;
    }
    struct kms_observed_key copy = *key;
    copy.label = join(keys->pool, key->label, "");
    copy.slot_label = join(keys->pool, key->slot_label, "");
    copy.public_key = ngx_pstrdup(keys->pool, &(ngx_str_t){key->public_key_length, (u_char *)key->public_key});
    int is_copied = copy.label != NULL && copy.slot_label != NULL && copy.public_key != NULL;
    struct kms_observed_key *added = is_copied ? ngx_array_push(keys) : NULL;
    if (added != NULL) *added = copy;
    return added != NULL;
}

/* The result is empty unless the file is a readable regular file of at most `limit` bytes. */
static ngx_str_t read_file(ngx_pool_t *pool, const char *path, off_t limit) {
    ngx_str_t content = ngx_null_string;
    int file = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (file == -1) return content;
    struct stat status;
    if (fstat(file, &status) == 0 && S_ISREG(status.st_mode) && status.st_size <= limit) {
        content.data = ngx_pnalloc(pool, status.st_size);
        if (content.data != NULL && read(file, content.data, status.st_size) == status.st_size) {
            content.len = status.st_size;
        }
    }
    close(file);
    return content;
}

static int is_nginx_running(ngx_cycle_t *cycle, const char *pid_path) {
    if (!ngx_is_init_cycle(cycle->old_cycle) || ngx_inherited) return 1;
    ngx_str_t text = read_file(cycle->pool, pid_path, NGX_INT64_LEN + 2);
    while (text.len > 0 && (text.data[text.len - 1] == LF || text.data[text.len - 1] == CR)) text.len--;
    ngx_int_t pid = ngx_atoi(text.data, text.len);
    /* A restarted container can have its old PID file, and the same PID. */
    return pid > 0 && pid <= INT_MAX && pid != ngx_pid && (kill(pid, 0) == 0 || ngx_errno == NGX_EPERM);
}

static int contains(ngx_str_t state, const unsigned char *digest) {
    for (size_t offset = 0; offset + KMS_DIGEST_SIZE <= state.len; offset += KMS_DIGEST_SIZE) {
        if (ngx_memcmp(state.data + offset, digest, KMS_DIGEST_SIZE) == 0) return 1;
    }
    return 0;
}

/* A missing or partial file only makes the next check stricter. */
static void write_state(ngx_log_t *log, const char *path, const u_char *settings, const ngx_array_t *keys) {
    unlink(path);
    if (keys->nelts == 0) return;
    int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int is_written = file != -1 && write(file, settings, KMS_DIGEST_SIZE) == KMS_DIGEST_SIZE;
    const struct kms_observed_key *key = keys->elts;
    for (ngx_uint_t index = 0; is_written && index < keys->nelts; index++, key++) {
        is_written = write(file, key->is_missing ? key->key : key->access, KMS_DIGEST_SIZE) == KMS_DIGEST_SIZE;
    }
    if (!is_written) {
        ngx_log_error(
            NGX_LOG_WARN, log, ngx_errno, "kms_pause: cannot write \"%s\", so a missing key will fail reloads",
            path);
    }
    if (file != -1) close(file);
}

ngx_int_t ngx_kms_missing_keys_check(
    ngx_cycle_t *cycle, const ngx_array_t *keys, const struct kms_key_observation *provider) {
    const ngx_core_conf_t *core = (ngx_core_conf_t *)ngx_get_conf(cycle->conf_ctx, ngx_core_module);
    const char *path = join(cycle->pool, core->pid.data, ".kms");
    if (path == NULL) return NGX_ERROR;
    int is_running = is_nginx_running(cycle, (char *)core->pid.data);
    ngx_str_t state = read_file(cycle->pool, path, MAX_STATE_SIZE);
    int is_master = !ngx_test_config && ngx_process != NGX_PROCESS_SIGNALLER;

    u_char loaded[KMS_DIGEST_SIZE] = {0}, current[KMS_DIGEST_SIZE];
    int has_settings = keys->nelts > 0 && provider->get_settings(loaded, current);
    int is_new_master = is_master && ngx_is_init_cycle(cycle->old_cycle);
    if (has_settings && is_running && !is_new_master && state.len > 0 && !contains(state, current)) {
        ngx_log_error(
            NGX_KMS_LOG_WARN, cycle->log, 0,
            "kms_pause: kms-pkcs11.conf has changed since NGINX started, and a reload does not apply it; restart NGINX");
    }

    ngx_int_t result = NGX_OK;
    const struct kms_observed_key *key = keys->elts;
    for (ngx_uint_t index = 0; index < keys->nelts; index++, key++) {
        int is_accepted = !is_running || contains(state, key->access) || contains(state, key->key);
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
    if (result == NGX_OK && is_master) write_state(cycle->log, path, loaded, keys);
    return result;
}
