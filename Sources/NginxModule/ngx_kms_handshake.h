/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_HANDSHAKE_H
#define NGX_KMS_HANDSHAKE_H

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_event.h>

#include "ngx_kms_clients.h"
#include "ngx_kms_job.h"

typedef struct ngx_kms_handshake_s ngx_kms_handshake_t;

/* The operations that differ between TCP and QUIC. */
typedef struct {
    ngx_kms_step_pt step;
    /* Continues a paused handshake. The event's data is the handshake. */
    ngx_event_handler_pt resume;
    /* Runs the handshake when NGINX calls the placeholder outside a pause. Returns 0 if it fails. */
    int (*enter)(ngx_kms_handshake_t *handshake);
    /* Makes NGINX close a connection whose handshake has failed. */
    ngx_connection_handler_pt close;
} ngx_kms_transport_t;

/* It lives as long as its SSL object. The connection's pool would not do: in `stream`, it outlives an upstream. */
struct ngx_kms_handshake_s {
    const ngx_kms_transport_t *transport;
    ngx_connection_t *connection;
    SSL *ssl, *placeholder;
    ngx_event_t resume;
    ngx_kms_job_t job;
    ngx_kms_waiter_t waiter;
    unsigned is_watched : 1;
    unsigned has_bad_input : 1;
};

/* Prepares the event loop of a worker for paused handshakes. */
ngx_int_t ngx_kms_handshake_init(ngx_cycle_t *cycle);

/* Returns NULL before ngx_kms_handshake_init(), or without memory. NGINX then runs the handshake, which blocks. */
ngx_kms_handshake_t *ngx_kms_handshake_create(ngx_connection_t *c, const ngx_kms_transport_t *transport);

/* The handshake that was created for this connection. */
ngx_kms_handshake_t *ngx_kms_handshake_find(const ngx_connection_t *c);

/* Gives NGINX a placeholder instead of the SSL object. Returns 0 without memory. */
int ngx_kms_handshake_hide(ngx_kms_handshake_t *handshake);

/* Gives NGINX the SSL object back. */
void ngx_kms_handshake_reveal(ngx_kms_handshake_t *handshake);

/* Starts or resumes a step, and returns its result. NGX_BUSY means that it is paused, and the SSL object is hidden. */
ngx_int_t ngx_kms_handshake_run(ngx_kms_handshake_t *handshake);

/* Cancels the signature of a paused handshake, and closes its connection. */
void ngx_kms_handshake_abort(ngx_kms_handshake_t *handshake);

#endif
