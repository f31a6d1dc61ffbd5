/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_PLACEHOLDER_H
#define NGX_KMS_PLACEHOLDER_H

#include <ngx_config.h>
#include <ngx_core.h>

/*
 * A placeholder is an SSL object that takes the place of the real one in c->ssl->connection. It reports what NGINX does
 * with it, so NGINX can neither enter nor free a paused handshake.
 */
typedef struct {
    /* NGINX has called SSL_do_handshake(). That call reports SSL_ERROR_WANT_READ, or fails if this returns 0. */
    int (*on_handshake)(void *owner);
    /* NGINX's QUIC compatibility layer has written a part of a TLS record. */
    void (*on_input)(void *owner, const char *data, int length);
    /* NGINX has called SSL_free(). The connection is still valid. */
    void (*on_free)(void *owner);
} ngx_kms_placeholder_callbacks_t;

ngx_int_t ngx_kms_placeholder_init(const ngx_kms_placeholder_callbacks_t *callbacks);

/* Returns NULL without memory. */
SSL *ngx_kms_placeholder_take(ngx_connection_t *c, void *owner);

void *ngx_kms_placeholder_owner(const SSL *placeholder);

/* Keeps a placeholder, which must not have failed, for reuse. This is also safe inside its on_handshake. */
void ngx_kms_placeholder_release(SSL *placeholder);

/* Call this only from the event loop. */
void ngx_kms_placeholder_free_idle(void);

#endif
