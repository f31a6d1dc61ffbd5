/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The state file beside the PID file tells `nginx -t` which keys the running NGINX has. It is a series of digests: first
 * that of kms-pkcs11.conf, which doctor also reads. Then `access` for each key that the KMS showed, and `key` for a
 * missing one, which no other app can break.
 */
#include "ngx_kms_state.h"

#include "kms_key_observer.h"

enum { MAX_STATE_SIZE = KMS_DIGEST_SIZE << 20 };

static const char *pid_path(const ngx_cycle_t *cycle) {
    return (char *)((ngx_core_conf_t *)ngx_get_conf(cycle->conf_ctx, ngx_core_module))->pid.data;
}

/* Without memory, the result is the empty path, which no file has. */
static const char *state_path(ngx_cycle_t *cycle) {
    u_char *path = ngx_pnalloc(cycle->pool, ngx_strlen(pid_path(cycle)) + sizeof ".kms");
    if (path == NULL) return "";
    ngx_sprintf(path, "%s.kms%Z", pid_path(cycle));
    return (char *)path;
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

int ngx_kms_is_nginx_running(ngx_cycle_t *cycle) {
    if (!ngx_is_init_cycle(cycle->old_cycle) || ngx_inherited) return 1;
    ngx_str_t text = read_file(cycle->pool, pid_path(cycle), NGX_INT64_LEN + 2);
    while (text.len > 0 && (text.data[text.len - 1] == LF || text.data[text.len - 1] == CR)) text.len--;
    ngx_int_t pid = ngx_atoi(text.data, text.len);
    /* A restarted container can have its old PID file, and the same PID. */
    return pid > 0 && pid <= INT_MAX && pid != ngx_pid && (kill(pid, 0) == 0 || ngx_errno == NGX_EPERM);
}

static int compare_digests(const void *first, const void *second) { return memcmp(first, second, KMS_DIGEST_SIZE); }

ngx_str_t ngx_kms_state_read(ngx_cycle_t *cycle) {
    ngx_str_t state = read_file(cycle->pool, state_path(cycle), MAX_STATE_SIZE);
    if (state.len > 0) qsort(state.data, state.len / KMS_DIGEST_SIZE, KMS_DIGEST_SIZE, compare_digests);
    return state;
}

int ngx_kms_state_contains(ngx_str_t state, const u_char *digest) {
    return state.len > 0 && bsearch(digest, state.data, state.len / KMS_DIGEST_SIZE, KMS_DIGEST_SIZE, compare_digests);
}

/* A missing or partial file only makes the next check stricter. */
void ngx_kms_state_write(ngx_cycle_t *cycle, const u_char *settings, const ngx_array_t *keys) {
    const char *path = state_path(cycle);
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
            NGX_LOG_WARN, cycle->log, ngx_errno, "kms_pause: cannot write \"%s\", so a missing key will fail reloads",
            path);
    }
    if (file != -1) close(file);
}
