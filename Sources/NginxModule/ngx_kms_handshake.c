/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs the steps of a handshake in jobs, for any transport.
 *
 * 1. The provider pauses the job before the signature. NGINX gets a placeholder for the SSL object.
 * 2. The job resumes with its batch. The provider starts the signature, and pauses the job again.
 * 3. The provider's notifier fires, and the job finishes.
 *
 * NGINX may close the connection at any time. It then frees the placeholder, which cancels the signature.
 */
#include "ngx_kms_handshake.h"

#include <poll.h>
#include <sys/epoll.h>

#include "ngx_kms_batch.h"
#include "ngx_kms_placeholder.h"
#include "ngx_kms_shedding.h"

/* The index of the handshake in the ex_data of an SSL object. */
static int ssl_index = -1;

/* The epoll set of all notifiers. NGINX watches only this descriptor, so a notifier takes no worker connection. */
static int notifiers = -1;

/* MARK: Notifiers */

static int watch_notifier(ngx_kms_handshake_t *handshake) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = handshake};
    handshake->is_watched = epoll_ctl(notifiers, EPOLL_CTL_ADD, ngx_kms_job_notifier(&handshake->job), &event) == 0;
    return handshake->is_watched;
}

/* After this call, no event resumes the handshake, and it is not refused. */
static void stop_waiting(ngx_kms_handshake_t *handshake) {
    if (handshake->is_watched) epoll_ctl(notifiers, EPOLL_CTL_DEL, ngx_kms_job_notifier(&handshake->job), NULL);
    handshake->is_watched = 0;
    if (handshake->resume.posted) {
        ngx_delete_posted_event(&handshake->resume);
    }
    ngx_kms_clients_remove(&handshake->waiter);
}

/*
 * Level-triggered: notifiers beyond one batch fire again after NGINX has served its other events. The handshakes
 * resume from posted events, because one of them can close another.
 */
static void on_notifiers(ngx_event_t *event) {
    struct epoll_event ready[32];
    int count = epoll_wait(notifiers, ready, sizeof ready / sizeof ready[0], 0);
    for (int i = 0; i < count; i++) {
        ngx_kms_handshake_t *handshake = ready[i].data.ptr;
        stop_waiting(handshake);
        ngx_post_event(&handshake->resume, &ngx_posted_events);
    }
}

/* MARK: Pausing */

/* Compares names, because the numbers of the states differ between OpenSSL 3.0 and 3.5 under one soname. */
static int is_signing(const SSL *ssl) {
    const char *state = SSL_state_string_long(ssl);
    return ngx_strstr(state, "write server certificate verify") || ngx_strstr(state, "write key exchange") ||
        ngx_strstr(state, "write certificate verify");
}

/*
 * Only the handshake's own signature returns to the event loop. If a script signs in a callback, the worker waits:
 * other connections must not enter the script's interpreter meanwhile. It also waits for another provider's signature,
 * which it could not cancel.
 */
static int can_pause(const ngx_kms_handshake_t *handshake) {
    return handshake->job.is_ours && is_signing(handshake->ssl);
}

/* NGINX's callbacks find the real SSL object during the step. */
static ngx_int_t run_job(ngx_kms_handshake_t *handshake) {
    ngx_connection_t *c = handshake->connection;
    c->ssl->connection = handshake->ssl;
    ngx_int_t result = ngx_kms_job_run(&handshake->job, handshake->transport->step, c);
    if (handshake->placeholder != NULL) c->ssl->connection = handshake->placeholder;
    return result;
}

ngx_int_t ngx_kms_handshake_run(ngx_kms_handshake_t *handshake) {
    ngx_kms_job_t *job = &handshake->job;
    ngx_int_t result;
    while ((result = run_job(handshake)) == NGX_BUSY) {
        int pauses = can_pause(handshake) && ngx_kms_handshake_hide(handshake);
        if (pauses && job->is_ready) {
            job->niceness = ngx_kms_clients_add(&handshake->waiter, handshake->connection);
            ngx_kms_batch_add(&handshake->resume);
            ngx_kms_shed_later();
            return NGX_BUSY;
        }
        if (pauses && watch_notifier(handshake)) return NGX_BUSY;
        ngx_kms_batch_flush();
        struct pollfd notifier = {.fd = ngx_kms_job_notifier(job), .events = POLLIN};
        if (!job->is_ready) poll(&notifier, 1, notifier.fd == -1 ? 1 : -1);
    }
    stop_waiting(handshake);
    return result;
}

/* MARK: Cancelling */

/* Lets the job fail, without a log entry. Jobs do not nest, so this cannot work inside another handshake. */
static void cancel(ngx_kms_handshake_t *handshake) {
    static ngx_log_t no_log;
    ngx_connection_t *c = handshake->connection;
    stop_waiting(handshake);
    if (ASYNC_get_current_job() == NULL) {
        ngx_log_t *log = c->log;
        c->log = &no_log;
        handshake->job.is_cancelled = 1;
        run_job(handshake);
        ERR_clear_error();
        c->log = log;
    }
    if (handshake->job.paused == NULL) return;
    /* NGINX itself never closes a connection here, but a third-party module can. */
    ngx_log_error(NGX_LOG_ALERT, ngx_cycle->log, 0, "kms_pause: a connection was closed during its signature");
    ngx_kms_job_release(&handshake->job);
}

void ngx_kms_handshake_abort(ngx_kms_handshake_t *handshake) {
    cancel(handshake);
    ngx_kms_handshake_reveal(handshake);
    handshake->transport->close(handshake->connection);
}

/* MARK: The placeholder */

int ngx_kms_handshake_hide(ngx_kms_handshake_t *handshake) {
    ngx_connection_t *c = handshake->connection;
    if (handshake->placeholder == NULL) handshake->placeholder = ngx_kms_placeholder_take(c, handshake);
    if (handshake->placeholder != NULL) c->ssl->connection = handshake->placeholder;
    return handshake->placeholder != NULL;
}

void ngx_kms_handshake_reveal(ngx_kms_handshake_t *handshake) {
    if (handshake->placeholder != NULL) ngx_kms_placeholder_release(handshake->placeholder);
    handshake->placeholder = NULL;
    handshake->connection->ssl->connection = handshake->ssl;
}

static int on_placeholder_handshake(void *owner) {
    ngx_kms_handshake_t *handshake = owner;
    return !handshake->has_bad_input && (handshake->job.paused != NULL || handshake->transport->enter(handshake));
}

/* A client has nothing to send before the server's Finished. Nothing would read such input, so it could fill memory. */
static void on_placeholder_input(void *owner, const char *data, int length) {
    ngx_kms_handshake_t *handshake = owner;
    if (handshake->job.paused != NULL || BIO_write(SSL_get_rbio(handshake->ssl), data, length) != length) {
        handshake->has_bad_input = 1;
    }
}

static void on_placeholder_free(void *owner) {
    ngx_kms_handshake_t *handshake = owner;
    handshake->placeholder = NULL;
    cancel(handshake);
    SSL_free(handshake->ssl);
}

/* MARK: Lifetime */

static void on_ssl_free(void *ssl, void *handshake, CRYPTO_EX_DATA *data, int index, long argl, void *argp) {
    if (handshake == NULL) return;
    stop_waiting(handshake);
    ngx_free(handshake);
}

ngx_kms_handshake_t *ngx_kms_handshake_create(ngx_connection_t *c, const ngx_kms_transport_t *transport) {
    ngx_kms_handshake_t *handshake = notifiers != -1 ? ngx_calloc(sizeof *handshake, c->log) : NULL;
    if (handshake == NULL || !SSL_set_ex_data(c->ssl->connection, ssl_index, handshake)) {
        ngx_free(handshake);
        return NULL;
    }
    handshake->transport = transport;
    handshake->connection = c;
    handshake->ssl = c->ssl->connection;
    handshake->resume = (ngx_event_t){.data = handshake, .handler = transport->resume, .log = ngx_cycle->log};
    ngx_kms_batch_expect();
    return handshake;
}

ngx_kms_handshake_t *ngx_kms_handshake_find(const ngx_connection_t *c) {
    ngx_kms_handshake_t *handshake = SSL_get_ex_data(c->ssl->connection, ssl_index);
    return handshake != NULL ? handshake : ngx_kms_placeholder_owner(c->ssl->connection);
}

ngx_int_t ngx_kms_handshake_init(ngx_cycle_t *cycle) {
    static const ngx_kms_placeholder_callbacks_t callbacks = {
        on_placeholder_handshake, on_placeholder_input, on_placeholder_free};
    static ngx_connection_t connection;
    static ngx_event_t read_event, write_event;
    ssl_index = SSL_get_ex_new_index(0, NULL, NULL, NULL, on_ssl_free);
    if (ssl_index == -1 || ngx_kms_placeholder_init(&callbacks) != NGX_OK) {
        ngx_ssl_error(NGX_LOG_EMERG, cycle->log, 0, "kms_pause: cannot prepare OpenSSL for paused handshakes");
        return NGX_ERROR;
    }
    notifiers = epoll_create1(EPOLL_CLOEXEC);
    if (notifiers == -1) {
        ngx_log_error(NGX_LOG_EMERG, cycle->log, ngx_errno, "kms_pause: epoll_create1() failed");
        return NGX_ERROR;
    }
    connection.fd = notifiers;
    connection.read = &read_event;
    connection.write = &write_event;
    connection.log = read_event.log = cycle->log;
    read_event.data = &connection;
    read_event.handler = on_notifiers;
    return ngx_add_event(&read_event, NGX_READ_EVENT, NGX_LEVEL_EVENT);
}
