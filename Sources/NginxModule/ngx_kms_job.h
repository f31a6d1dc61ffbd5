/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_JOB_H
#define NGX_KMS_JOB_H

#include <ngx_config.h>
#include <ngx_core.h>

#include <openssl/async.h>

/* One call of ngx_ssl_handshake() inside an OpenSSL job, which a provider can pause. All zero between two calls. */
typedef struct {
    ASYNC_JOB *paused;
    ASYNC_WAIT_CTX *wait;
    u_char *stack;
} ngx_kms_job_t;

/*
 * Starts the call, or resumes the paused one. Returns NGX_DECLINED if it pauses before a signature, and NGX_BUSY if it
 * pauses during one. Otherwise returns the result of ngx_ssl_handshake(), or NGX_ERROR if there is no memory for a job.
 */
ngx_int_t ngx_kms_job_run(ngx_kms_job_t *job, ngx_connection_t *c);

/* The descriptor that becomes readable when the paused job can resume; -1 unless there is exactly one. */
int ngx_kms_job_notifier(const ngx_kms_job_t *job);

/* Frees the stack and the notifier. OpenSSL cannot cancel a job, so one that is still paused leaks. */
void ngx_kms_job_release(ngx_kms_job_t *job);

#endif
