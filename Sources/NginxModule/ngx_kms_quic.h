/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_QUIC_H
#define NGX_KMS_QUIC_H

#include <ngx_config.h>
#include <ngx_core.h>

/* Calls NGINX's handler for a new UDP connection. If that starts a QUIC handshake, this module takes it over. */
void ngx_kms_quic_accept(ngx_connection_t *c, ngx_connection_handler_pt nginx_accept);

/* Reports that the TLS handshake of a QUIC connection has started. After that, it cannot be taken over. */
void ngx_kms_quic_started(void);

#endif
