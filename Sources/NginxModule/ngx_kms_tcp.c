/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Drives TCP handshakes in place of NGINX's event handler, so that each call of ngx_ssl_handshake() runs in a job.
 *
 * NGINX's first call finds nothing to read. Its caller sets the timer and c->ssl->handler, and returns to the loop. A
 * posted event then replaces the event handlers of the connection, and makes the call again.
 */
#include "ngx_kms_tcp.h"

#include "ngx_kms_handshake.h"

static void finish(ngx_connection_t *c) { c->ssl->handler(c); }

/* A peer that has closed its side cannot complete the handshake. worker_shutdown_timeout sets c->close. */
static void abort_if_ended(ngx_kms_handshake_t *handshake) {
    ngx_connection_t *c = handshake->connection;
    if (!c->read->pending_eof && !c->read->timedout && !c->write->timedout && !c->close) return;
    if (c->read->pending_eof) ngx_connection_error(c, 0, "peer closed connection in SSL handshake");
    ngx_kms_handshake_abort(handshake);
}

static void on_socket_event(ngx_event_t *event);

static void advance(ngx_kms_handshake_t *handshake) {
    ngx_connection_t *c = handshake->connection;
    ngx_int_t result = ngx_kms_handshake_run(handshake);
    if (result != NGX_BUSY) ngx_kms_handshake_reveal(handshake);
    if (result == NGX_BUSY || (result == NGX_AGAIN && !c->read->timedout)) {
        c->read->handler = on_socket_event;
        c->write->handler = on_socket_event;
        if (result == NGX_BUSY) abort_if_ended(handshake);
    } else {
        finish(c);
    }
}

/* No socket event is lost in a pause: the resumed handshake reads and writes until it gets EAGAIN. */
static void on_socket_event(ngx_event_t *event) {
    ngx_kms_handshake_t *handshake = ngx_kms_handshake_find(event->data);
    if (handshake->job.paused != NULL) {
        abort_if_ended(handshake);
    } else if (event->timedout) {
        finish(handshake->connection);
    } else {
        advance(handshake);
    }
}

static long refuse_reads(
    BIO *bio, int operation, const char *data, size_t length, int argi, long argl, int result, size_t *processed) {
    if (operation != BIO_CB_READ) return result;
    BIO_set_retry_read(bio);
    return -1;
}

static void on_resume(ngx_event_t *event) {
    ngx_kms_handshake_t *handshake = event->data;
    BIO_set_callback_ex(SSL_get_rbio(handshake->ssl), NULL);
    advance(handshake);
}

void ngx_kms_tcp_adopt(ngx_connection_t *c) {
    /* The placeholder exists only in a pause, so NGINX never enters a handshake through it. */
    static const ngx_kms_transport_t tcp = {.step = ngx_ssl_handshake, .resume = on_resume, .close = finish};
    ngx_kms_handshake_t *handshake = ngx_kms_handshake_create(c, &tcp);
    if (handshake == NULL) return;
    BIO_set_callback_ex(SSL_get_rbio(handshake->ssl), refuse_reads);
    ngx_post_event(&handshake->resume, &ngx_posted_events);
}
