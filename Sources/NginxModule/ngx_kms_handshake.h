/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_HANDSHAKE_H
#define NGX_KMS_HANDSHAKE_H

#include <ngx_config.h>
#include <ngx_core.h>

/* Prepares the event loop of a worker for paused handshakes. */
ngx_int_t ngx_kms_handshake_init(ngx_cycle_t *cycle);

/*
 * Takes over a server handshake from inside NGINX's first call of ngx_ssl_handshake(). Does nothing before
 * ngx_kms_handshake_init(), or without memory: the handshake then blocks.
 */
void ngx_kms_handshake_adopt(ngx_connection_t *c);

#endif
