/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_JOB_H
#define NGX_KMS_JOB_H

#include <ngx_config.h>
#include <ngx_core.h>

#include <openssl/async.h>

/* Advances a handshake as far as its input allows, like ngx_ssl_handshake(). */
typedef ngx_int_t (*ngx_kms_step_pt)(ngx_connection_t *c);

/* One step of a handshake inside an OpenSSL job, which a provider can pause. All zero between two steps. */
typedef struct {
    ASYNC_JOB *paused;
    ASYNC_WAIT_CTX *wait;
    u_char *stack;
    /* The niceness with which the next signature starts. */
    ngx_uint_t niceness;
    /* The job has paused before a signature. */
    unsigned is_ready : 1;
    /* Our provider has paused the job. */
    unsigned is_ours : 1;
    /* The signature fails as soon as the job resumes. */
    unsigned is_cancelled : 1;
} ngx_kms_job_t;

/*
 * Starts the step, or resumes the paused one. Returns NGX_BUSY if it pauses. Otherwise returns the result of the step,
 * or NGX_ERROR if there is no memory for a job.
 */
ngx_int_t ngx_kms_job_run(ngx_kms_job_t *job, ngx_kms_step_pt step, ngx_connection_t *c);

/* The descriptor that becomes readable when the paused job can resume; -1 unless there is exactly one. */
int ngx_kms_job_notifier(const ngx_kms_job_t *job);

/* Frees the stack and the notifier. A job that is still paused leaks. */
void ngx_kms_job_release(ngx_kms_job_t *job);

#endif
