/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_STATE_H
#define NGX_KMS_STATE_H

#include <ngx_config.h>
#include <ngx_core.h>

int ngx_kms_is_nginx_running(ngx_cycle_t *cycle);

/* The digests that the last master has written. The result is empty if there are none. */
ngx_str_t ngx_kms_state_read(ngx_cycle_t *cycle);

int ngx_kms_state_contains(ngx_str_t state, const u_char *digest);

/* Replaces the file. `keys` has elements of `struct kms_observed_key`. */
void ngx_kms_state_write(ngx_cycle_t *cycle, const u_char *settings, const ngx_array_t *keys);

#endif
