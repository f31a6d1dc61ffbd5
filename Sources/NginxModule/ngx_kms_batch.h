/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_BATCH_H
#define NGX_KMS_BATCH_H

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_event.h>

#include "kms_job_status.h"

/* NULL if the provider lacks the interface. */
extern const struct kms_batching *ngx_kms_batching;

/* Posts an event that starts a signature. It runs together with the other events of its batch. */
void ngx_kms_batch_add(ngx_event_t *event);

/* Reports a new handshake, so that the open batch can wait for its signature. */
void ngx_kms_batch_expect(void);

/* Sends the signatures that the current batch has started. The worker must call this before it waits for one. */
void ngx_kms_batch_flush(void);

#endif
