/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_RELOAD_H
#define NGX_KMS_RELOAD_H

#include <ngx_config.h>
#include <ngx_core.h>

#include "kms_key_observer.h"

/* Forgets the previous configuration, before NGINX reads a new one. */
void ngx_kms_reload_begin(void);

/* Copies a key into an ngx_array_t of `struct kms_observed_key`. */
kms_key_observer ngx_kms_reload_collect;
kms_key_withdrawal ngx_kms_reload_withdraw;

/*
 * Logs each key that is missing or cannot sign. Returns NGX_ERROR if the settings could break a site of the running
 * NGINX, or if `nginx -t` finds such a key while NGINX is stopped. `key_state` can be NULL.
 */
ngx_int_t ngx_kms_reload_check(
    ngx_cycle_t *cycle, ngx_array_t *keys, const struct kms_key_observation *provider,
    const struct kms_key_state *key_state);

/* Records the checked keys as those of the running NGINX, once nothing can reject the configuration. */
void ngx_kms_reload_commit(ngx_cycle_t *cycle);

#endif
