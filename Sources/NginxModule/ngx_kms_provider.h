/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_PROVIDER_H
#define NGX_KMS_PROVIDER_H

#include <ngx_config.h>
#include <ngx_core.h>

/* Loads the provider, before NGINX reads its keys. A missing provider is only a warning. */
ngx_int_t ngx_kms_provider_load(ngx_cycle_t *cycle);

/* Checks the keys that the configuration has loaded. NGX_ERROR rejects the configuration. */
ngx_int_t ngx_kms_provider_check(ngx_cycle_t *cycle);

/* The level for warnings about the configuration. A reload has only the error log, which hides `warn` by default. */
#define NGX_KMS_LOG_WARN ((ngx_uint_t)(ngx_use_stderr ? NGX_LOG_WARN : NGX_LOG_ERR))

/* Lets a new worker connect to the KMS before its first handshake. */
void ngx_kms_provider_start_worker(void);

/* Whether this key is one of our provider. */
int ngx_kms_provider_has(const EVP_PKEY *key);

#endif
