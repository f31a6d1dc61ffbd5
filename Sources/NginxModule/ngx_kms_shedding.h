/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_SHEDDING_H
#define NGX_KMS_SHEDDING_H

#include <ngx_config.h>
#include <ngx_core.h>

/* Refuses paused handshakes until the worker has enough connections. It must not run inside a handshake. */
void ngx_kms_shed(void);

/* Reports a new paused handshake. ngx_kms_shed() then runs periodically, until none is left. */
void ngx_kms_shed_later(void);

#endif
