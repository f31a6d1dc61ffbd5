/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_MISSING_KEYS_H
#define NGX_KMS_MISSING_KEYS_H

#include <ngx_config.h>
#include <ngx_core.h>

#include "kms_key_observer.h"

/* Copies a key into an ngx_array_t of `struct kms_observed_key`. */
kms_key_observer ngx_kms_missing_keys_collect;

/* Logs each missing key. Returns NGX_ERROR if the configuration could break a site of the running NGINX. */
ngx_int_t ngx_kms_missing_keys_check(
    ngx_cycle_t *cycle, const ngx_array_t *keys, const struct kms_key_observation *provider);

#endif
