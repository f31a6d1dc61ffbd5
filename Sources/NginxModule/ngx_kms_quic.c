/* SPDX-License-Identifier: Apache-2.0 */
/*
 * NGINX runs a QUIC handshake in the middle of a packet, which lies in a static buffer. So the job cannot contain
 * NGINX's code. Instead, NGINX holds a placeholder until the server's Finished, and each call of the placeholder runs
 * the real handshake in a job. If that pauses, NGINX finishes its packet as if more data were needed. When the job
 * resumes, NGINX's own callbacks queue and send the frames.
 *
 * This works with NGINX's compatibility layer and with the QUIC interface of OpenSSL 3.5. It uses none of NGINX's
 * private QUIC structures, whose layout depends on the build.
 */
#include "ngx_kms_quic.h"

#include "ngx_kms_handshake.h"

/* Weak, because NGINX can be built without QUIC. */
void ngx_quic_close_connection(ngx_connection_t *c, ngx_int_t rc) __attribute__((weak));

/* MARK: The handshake */

/*
 * With ssl_early_data, OpenSSL 3.5 returns 1 after the server's Finished. NGINX itself completes the handshake.
 * NGX_DECLINED means that a callback has suspended the handshake, as a certificate script does when it yields.
 */
static ngx_int_t step(ngx_connection_t *c) {
    switch (SSL_get_error(c->ssl->connection, SSL_do_handshake(c->ssl->connection))) {
        case SSL_ERROR_NONE:
        case SSL_ERROR_WANT_READ: return NGX_AGAIN;
        case SSL_ERROR_SSL:
        case SSL_ERROR_SYSCALL:
        case SSL_ERROR_ZERO_RETURN: return NGX_ERROR;
        default: return NGX_DECLINED;
    }
}

static void close_connection(ngx_connection_t *c) { ngx_quic_close_connection(c, NGX_ERROR); }

static int advance(ngx_kms_handshake_t *handshake) {
    int was_paused = handshake->job.paused != NULL;
    ngx_int_t result = ngx_kms_handshake_run(handshake);
    /* NGINX can reclaim a reusable connection from inside another job, where this one could not be cancelled. */
    if (was_paused != (result == NGX_BUSY)) ngx_reusable_connection(handshake->connection, was_paused);
    /* After a partial ClientHello or a HelloRetryRequest, the signature is still to come. */
    u_char unused;
    int has_signed = result == NGX_AGAIN && SSL_get_finished(handshake->ssl, &unused, 0) > 0;
    /* The script needs the SSL object, and resumes the handshake itself. Its signature then blocks the worker. */
    int has_yielded = result == NGX_DECLINED;
    if (has_signed || has_yielded) ngx_kms_handshake_reveal(handshake);
    return result != NGX_ERROR;
}

static void on_resume(ngx_event_t *event) {
    ngx_kms_handshake_t *handshake = event->data;
    if (advance(handshake)) return;
    ngx_ssl_error(NGX_LOG_ERR, handshake->connection->log, 0, "SSL_do_handshake() failed");
    close_connection(handshake->connection);
}

/* MARK: Clients that leave */

static ngx_event_handler_pt nginx_input;

/*
 * After a CONNECTION_CLOSE, NGINX posts the connection's close event. Among the events that a packet can post, only
 * this one has a long timer: the handshake timeout.
 */
static int has_posted_close(const ngx_connection_t *c) {
    for (ngx_queue_t *link = ngx_posted_events.prev; link != &ngx_posted_events; link = link->prev) {
        ngx_event_t *event = ngx_queue_data(link, ngx_event_t, queue);
        if (event->data != c) break;
        if (event->timer_set && (ngx_msec_int_t)(event->timer.key - ngx_current_msec) > 1000) return 1;
    }
    return 0;
}

/* NGINX would drain a closed connection for up to 3 seconds, in which its signature would start. */
static void on_input(ngx_event_t *event) {
    ngx_connection_t *c = event->data;
    nginx_input(event);
    if (c->destroyed) return;
    ngx_kms_handshake_t *handshake = ngx_kms_handshake_find(c);
    if (handshake->placeholder == NULL) {
        event->handler = nginx_input;
    } else if (handshake->job.paused != NULL && has_posted_close(c)) {
        ngx_kms_handshake_abort(handshake);
    }
}

/* MARK: Adoption */

/* The connection whose SSL object NGINX is about to create. The thread of the PKCS#11 module also creates BIOs. */
static _Thread_local ngx_connection_t *expected;
static int is_adopted;

/* No other callback runs between the creation of the SSL object and its first use. Both interfaces create a BIO. */
static void on_new_bio(void *bio, void *value, CRYPTO_EX_DATA *data, int index, long argl, void *argp) {
    static const ngx_kms_transport_t quic = {step, on_resume, advance, close_connection};
    ngx_connection_t *c = expected;
    if (c == NULL || c->ssl == NULL) return;
    expected = NULL;
    ngx_kms_handshake_t *handshake = ngx_kms_handshake_create(c, &quic);
    is_adopted = handshake != NULL && ngx_kms_handshake_hide(handshake);
}

void ngx_kms_quic_started(void) {
    static int has_warned;
    if (expected != NULL && !has_warned) {
        has_warned = 1;
        ngx_log_error(
            NGX_LOG_ERR, ngx_cycle->log, 0,
            "kms_pause: HTTP/3 handshakes block the worker, because the QUIC interface of this NGINX is not supported");
    }
    expected = NULL;
}

void ngx_kms_quic_accept(ngx_connection_t *c, ngx_connection_handler_pt nginx_accept) {
    static int bio_index = -1;
    if (ngx_quic_close_connection != NULL) {
        if (bio_index == -1) bio_index = BIO_get_ex_new_index(0, NULL, on_new_bio, NULL, NULL);
        expected = c;
    }
    is_adopted = 0;
    nginx_accept(c);
    expected = NULL;
    /* OpenResty resumes a script's handshake only if the connection has NGINX's own handler. */
    if (!is_adopted || c->destroyed || ngx_kms_handshake_find(c)->placeholder == NULL) return;
    nginx_input = c->read->handler;
    c->read->handler = on_input;
}
