/* SPDX-License-Identifier: Apache-2.0 */
/* Load shedding: paused handshakes may use a worker's connections only while other sites do not need them. */
#include "ngx_kms_shedding.h"

#include "ngx_kms_handshake.h"

enum { STALL_MILLISECONDS = 1000, RECOVERY_MILLISECONDS = 10000, CHECK_MILLISECONDS = 50 };

/* A stall is remembered for a while, because all old handshakes can time out together. */
static int has_stalled(void) {
    static ngx_msec_t until;
    if (ngx_kms_clients_longest_wait() > STALL_MILLISECONDS) until = ngx_current_msec + RECOVERY_MILLISECONDS;
    return ngx_current_msec < until;
}

/*
 * The reserve is an eighth of the connections, because NGINX starts to close idle ones at a sixteenth. It is smaller
 * if few handshakes are paused: they are then not the cause. Idle connections make room for a burst, but not for a KMS
 * that has stalled.
 */
static int lacks_connections(void) {
    ngx_uint_t reserve = ngx_min(ngx_cycle->connection_n / 8, ngx_kms_clients_waiting());
    if (reserve == 0) return 0;
    return ngx_cycle->free_connection_n + (has_stalled() ? 0 : ngx_cycle->reusable_connections_n) < reserve;
}

static void log_once_per_second(const ngx_connection_t *c) {
    static time_t logged;
    if (logged == ngx_time()) return;
    logged = ngx_time();
    ngx_log_error(
        NGX_LOG_ERR, c->log, 0,
        "kms_pause: refusing handshakes, because %ui of %ui worker_connections are waiting for the KMS"
        " (run `kmsctl doctor`, or raise worker_connections)",
        ngx_kms_clients_waiting(), ngx_cycle->connection_n);
}

void ngx_kms_shed(void) {
    while (lacks_connections()) {
        ngx_kms_handshake_t *handshake = ngx_queue_data(ngx_kms_clients_first_to_refuse(), ngx_kms_handshake_t, waiter);
        log_once_per_second(handshake->connection);
        ngx_kms_handshake_abort(handshake);
    }
}

static void on_timer(ngx_event_t *event) {
    ngx_kms_shed();
    if (ngx_kms_clients_waiting() > 0) ngx_kms_shed_later();
}

void ngx_kms_shed_later(void) {
    /* NGINX's debug log takes the data of a timer for a connection. */
    static ngx_connection_t none = {.fd = -1};
    static ngx_event_t timer = {.data = &none, .handler = on_timer, .cancelable = 1};
    timer.log = ngx_cycle->log;
    if (!timer.timer_set) ngx_add_timer(&timer, CHECK_MILLISECONDS);
    if (lacks_connections()) {
        ngx_post_event(&timer, &ngx_posted_events);
    }
}
