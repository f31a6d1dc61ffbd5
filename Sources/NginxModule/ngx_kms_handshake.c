/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Drives server handshakes in place of NGINX's event handler, so that each call of ngx_ssl_handshake() runs in a job.
 *
 * 1. NGINX's first call finds nothing to read. Its caller sets the timer and c->ssl->handler, and returns to the loop.
 * 2. A posted event replaces the event handlers of the connection and makes the call again, in a job.
 * 3. The provider pauses the job before the signature. Socket events and timeouts wait until the job has finished.
 * 4. The job resumes with its batch. The provider starts the signature, and pauses the job again.
 * 5. The provider's notifier fires, the job finishes, and c->ssl->handler gets the result.
 */
#include "ngx_kms_handshake.h"

#include <ngx_event.h>
#include <poll.h>
#include <sys/epoll.h>

#include "ngx_kms_batch.h"
#include "ngx_kms_job.h"

/* Lives in the pool of its connection. */
typedef struct {
    ngx_connection_t *connection;
    /* Posted to start the job, and to start its signature. */
    ngx_event_t start;
    ngx_kms_job_t job;
} handshake_t;

/* The index of handshake_t in the ex_data of an SSL object. */
static int ssl_index = -1;

/* The epoll set of all notifiers. NGINX watches only this descriptor, so a notifier takes no worker connection. */
static int notifiers = -1;

/* MARK: Pausing */

/* Compares names, because the numbers of the states differ between OpenSSL 3.0 and 3.5 under one soname. */
static int is_signing(const ngx_connection_t *c) {
    const char *state = SSL_state_string_long(c->ssl->connection);
    return ngx_strstr(state, "write server certificate verify") || ngx_strstr(state, "write key exchange");
}

static int watch_notifier(handshake_t *handshake, int operation) {
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = handshake};
    return epoll_ctl(notifiers, operation, ngx_kms_job_notifier(&handshake->job), &event) == 0;
}

/*
 * Only the handshake's own signature returns to the event loop. If a script signs in a callback, the worker waits
 * here: other connections must not enter the script's interpreter meanwhile.
 */
static ngx_int_t run_job(handshake_t *handshake) {
    ngx_connection_t *c = handshake->connection;
    for (;;) {
        ngx_int_t result = ngx_kms_job_run(&handshake->job, c);
        if (result == NGX_DECLINED) {
            if (!is_signing(c)) continue;
            ngx_kms_batch_add(&handshake->start);
            return NGX_BUSY;
        }
        if (result != NGX_BUSY || (is_signing(c) && watch_notifier(handshake, EPOLL_CTL_ADD))) return result;
        struct pollfd notifier = {.fd = ngx_kms_job_notifier(&handshake->job), .events = POLLIN};
        poll(&notifier, 1, notifier.fd == -1 ? 1 : -1);
    }
}

/* MARK: Events */

static void on_socket_event(ngx_event_t *event);

static void advance(handshake_t *handshake) {
    ngx_connection_t *c = handshake->connection;
    ngx_int_t result = run_job(handshake);
    if (result == NGX_BUSY || (result == NGX_AGAIN && !c->read->timedout)) {
        c->read->handler = on_socket_event;
        c->write->handler = on_socket_event;
    } else {
        c->ssl->handler(c);
    }
}

/*
 * OpenSSL cannot cancel a job, so a paused connection stays open until the signature succeeds or fails. No socket event
 * is lost: the resumed handshake reads and writes until it gets EAGAIN.
 */
static void on_socket_event(ngx_event_t *event) {
    ngx_connection_t *c = event->data;
    handshake_t *handshake = SSL_get_ex_data(c->ssl->connection, ssl_index);
    if (handshake->job.paused != NULL) {
        /* A worker that is shutting down exits when it has no timer left. */
        if (event->timedout && !event->timer_set) ngx_add_timer(event, 60000);
        return;
    }
    if (event->timedout) {
        c->ssl->handler(c);
        return;
    }
    advance(handshake);
}

/* Level-triggered: notifiers beyond one batch fire again after NGINX has served its other events. */
static void on_notifiers(ngx_event_t *event) {
    struct epoll_event ready[32];
    int count = epoll_wait(notifiers, ready, sizeof ready / sizeof ready[0], 0);
    for (int i = 0; i < count; i++) {
        watch_notifier(ready[i].data.ptr, EPOLL_CTL_DEL);
        advance(ready[i].data.ptr);
    }
}

ngx_int_t ngx_kms_handshake_init(ngx_cycle_t *cycle) {
    static ngx_connection_t connection;
    static ngx_event_t read_event, write_event;
    ssl_index = SSL_get_ex_new_index(0, NULL, NULL, NULL, NULL);
    notifiers = ssl_index == -1 ? -1 : epoll_create1(EPOLL_CLOEXEC);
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

/* MARK: Adoption */

static long refuse_reads(
    BIO *bio, int operation, const char *data, size_t length, int argi, long argl, int result, size_t *processed) {
    if (operation != BIO_CB_READ) return result;
    BIO_set_retry_read(bio);
    return -1;
}

static void on_start(ngx_event_t *event) {
    handshake_t *handshake = event->data;
    BIO_set_callback_ex(SSL_get_rbio(handshake->connection->ssl->connection), NULL);
    advance(handshake);
}

static void on_close(void *data) {
    handshake_t *handshake = data;
    if (handshake->start.posted) {
        ngx_delete_posted_event(&handshake->start);
    }
    if (handshake->job.paused == NULL) return;
    /* NGINX itself never closes a connection here, but a third-party module can. */
    ngx_log_error(NGX_LOG_ALERT, ngx_cycle->log, 0, "kms_pause: a connection was closed during its signature");
    watch_notifier(handshake, EPOLL_CTL_DEL);
    ngx_kms_job_release(&handshake->job);
}

void ngx_kms_handshake_adopt(ngx_connection_t *c) {
    if (notifiers == -1) return;
    ngx_pool_cleanup_t *cleanup = ngx_pool_cleanup_add(c->pool, sizeof(handshake_t));
    if (cleanup == NULL || !SSL_set_ex_data(c->ssl->connection, ssl_index, cleanup->data)) return;
    handshake_t *handshake = cleanup->data;
    ngx_memzero(handshake, sizeof *handshake);
    handshake->connection = c;
    handshake->start.data = handshake;
    handshake->start.handler = on_start;
    handshake->start.log = c->log;
    cleanup->handler = on_close;
    BIO_set_callback_ex(SSL_get_rbio(c->ssl->connection), refuse_reads);
    ngx_post_event(&handshake->start, &ngx_posted_events);
    ngx_kms_batch_expect();
}
