/* SPDX-License-Identifier: Apache-2.0 */
#include "ngx_kms_log_mask.h"

/* This log belongs to the previous cycle, which can outlive the module. */
static ngx_log_t *masked_log;

/* NGINX passes the end of the finished message, and the space that is left in its buffer. */
static u_char *mask(ngx_log_t *log, u_char *end, size_t space) {
    static const char name[] = "pin-value=";
    const size_t length = sizeof name - 1;
    u_char *text = end + space - NGX_MAX_ERROR_STR;
    while ((text = ngx_strlcasestrn(text, end, (u_char *)name, length - 1)) != NULL) {
        for (text += length; text < end && *text != ';' && *text != '&' && *text != '"'; text++) *text = '*';
    }
    return end;
}

static void on_cleanup(void *unused) { ngx_kms_log_mask_end(); }

ngx_int_t ngx_kms_log_mask_begin(ngx_cycle_t *cycle) {
    if (cycle->log->handler != NULL) return NGX_OK;
    ngx_pool_cleanup_t *cleanup = ngx_pool_cleanup_add(cycle->pool, 0);
    if (cleanup == NULL) return NGX_ERROR;
    cleanup->handler = on_cleanup;
    masked_log = cycle->log;
    masked_log->handler = mask;
    return NGX_OK;
}

void ngx_kms_log_mask_end(void) {
    if (masked_log != NULL) masked_log->handler = NULL;
    masked_log = NULL;
}
