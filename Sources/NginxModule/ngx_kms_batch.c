/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A busy worker starts its signatures in batches. The task thread then wakes up once, and sends them in one request.
 *
 * A batch stays open only while each pass of the event loop finds a new handshake. The worker never sleeps meanwhile:
 * an event in ngx_posted_next_events sets the timeout of epoll_wait() to zero.
 */
#include "ngx_kms_batch.h"

enum { MAX_SIGNATURES = 16, MAX_MILLISECONDS = 5 };

const struct kms_batching *ngx_kms_batching;

static ngx_queue_t events = {&events, &events};
static ngx_uint_t count, expects_more;
static ngx_msec_t opened;

static void on_next_pass(ngx_event_t *event) {
    if (expects_more && count < MAX_SIGNATURES && ngx_current_msec - opened < MAX_MILLISECONDS) {
        expects_more = 0;
        ngx_post_event(event, &ngx_posted_next_events);
        return;
    }
    count = 0;
    if (ngx_kms_batching != NULL) ngx_kms_batching->hold(1);
    ngx_event_process_posted((ngx_cycle_t *)ngx_cycle, &events);
    ngx_kms_batch_flush();
}

void ngx_kms_batch_flush(void) {
    if (ngx_kms_batching != NULL) ngx_kms_batching->hold(0);
}

void ngx_kms_batch_add(ngx_event_t *event) {
    static ngx_event_t next_pass = {.handler = on_next_pass};
    ngx_post_event(event, &events);
    if (count++ > 0) return;
    expects_more = 0;
    opened = ngx_current_msec;
    next_pass.log = ngx_cycle->log;
    ngx_post_event(&next_pass, &ngx_posted_next_events);
}

void ngx_kms_batch_expect(void) { expects_more = 1; }
