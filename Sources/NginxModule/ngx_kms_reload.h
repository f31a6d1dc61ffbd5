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

/* Logs each missing key. Returns NGX_ERROR if the configuration could break a site of the running NGINX. */
ngx_int_t ngx_kms_reload_check(ngx_cycle_t *cycle, ngx_array_t *keys, const struct kms_key_observation *provider);

/* Records the checked keys as those of the running NGINX, once nothing can reject the configuration. */
void ngx_kms_reload_commit(ngx_cycle_t *cycle);

#endif
