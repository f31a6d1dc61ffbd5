/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_TCP_H
#define NGX_KMS_TCP_H

#include <ngx_config.h>
#include <ngx_core.h>

/* Takes over the handshake with a client or an upstream, from inside NGINX's first call of ngx_ssl_handshake(). */
void ngx_kms_tcp_adopt(ngx_connection_t *c);

#endif
