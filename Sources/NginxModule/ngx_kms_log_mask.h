/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the `pin-value` of a key's URI out of the errors that NGINX logs while it reads its configuration. */
#ifndef NGX_KMS_LOG_MASK_H
#define NGX_KMS_LOG_MASK_H

#include <ngx_config.h>
#include <ngx_core.h>

/* It lasts until ngx_kms_log_mask_end, or until NGINX rejects the configuration. */
ngx_int_t ngx_kms_log_mask_begin(ngx_cycle_t *cycle);

void ngx_kms_log_mask_end(void);

#endif
