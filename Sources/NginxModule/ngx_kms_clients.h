/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_CLIENTS_H
#define NGX_KMS_CLIENTS_H

#include <ngx_config.h>
#include <ngx_core.h>

/* The paused handshakes of a worker, grouped by client address. */

typedef struct ngx_kms_client_s ngx_kms_client_t;

/* The entry of one handshake. */
typedef struct {
    /* NULL while the handshake is not listed. */
    ngx_kms_client_t *client;
    ngx_queue_t in_client, in_worker;
    ngx_msec_t since;
} ngx_kms_waiter_t;

/* Lists a handshake, and returns the niceness for its signature. Without memory, it stays unlisted. */
ngx_uint_t ngx_kms_clients_add(ngx_kms_waiter_t *waiter, const ngx_connection_t *c);

/* Does nothing if the handshake is not listed. */
void ngx_kms_clients_remove(ngx_kms_waiter_t *waiter);

/* The number of listed handshakes. The next two functions need at least one. */
ngx_uint_t ngx_kms_clients_waiting(void);

ngx_msec_t ngx_kms_clients_longest_wait(void);

/* The newest handshake of the address that has the most. It is the least likely to have cost a signature. */
ngx_kms_waiter_t *ngx_kms_clients_first_to_refuse(void);

#endif
