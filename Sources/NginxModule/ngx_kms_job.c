/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An OpenSSL job has a stack of 32 KiB without a guard page. A handshake that loads a key needs 40 KiB, and scripts can
 * need more. So the job switches to a stack of this module before it calls NGINX.
 */
#include "ngx_kms_job.h"

#include <malloc.h>
#include <sys/mman.h>
#include <ucontext.h>

#include <ngx_event.h>

#include "kms_job_status.h"
#include "ngx_kms_placeholder.h"

/* Only the pages that a handshake touches take memory. */
enum { STACK_BYTES = 1024 * 1024, GUARD_BYTES = 64 * 1024, MAX_IDLE_STACKS = 256 };

static u_char *idle_stacks[MAX_IDLE_STACKS];
static ngx_uint_t idle_count;

/* More concurrent jobs than this are a burst. Its memory is freed when there has been none for some seconds. */
enum { BURST_JOBS = 32, BURST_MILLISECONDS = 10000 };

static ngx_uint_t job_count;
static ngx_msec_t last_burst;

static u_char *allocate_stack(void) {
    if (idle_count > 0) return idle_stacks[--idle_count];
    size_t size = GUARD_BYTES + STACK_BYTES;
    u_char *region = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (region == MAP_FAILED) return NULL;
    if (mprotect(region, GUARD_BYTES, PROT_NONE) != 0) {
        munmap(region, size);
        return NULL;
    }
    return region + GUARD_BYTES;
}

static void free_stack(u_char *stack) {
    if (idle_count < MAX_IDLE_STACKS) {
        idle_stacks[idle_count++] = stack;
    } else {
        munmap(stack - GUARD_BYTES, GUARD_BYTES + STACK_BYTES);
    }
}

/* OpenSSL keeps each finished job for reuse, and can free them only together, while none is paused. */
static void free_burst_memory(ngx_event_t *timer) {
    if (job_count > 0 || ngx_current_msec - last_burst < BURST_MILLISECONDS) {
        ngx_add_timer(timer, 1000);
        return;
    }
    while (idle_count > 0) munmap(idle_stacks[--idle_count] - GUARD_BYTES, GUARD_BYTES + STACK_BYTES);
    ngx_kms_placeholder_free_idle();
    ASYNC_cleanup_thread();
    ASYNC_init_thread(0, 0);
    malloc_trim(0);
}

static void count_job(void) {
    /* NGINX's debug log takes the data of a timer for a connection. */
    static ngx_connection_t none = {.fd = -1};
    static ngx_event_t timer = {.data = &none, .handler = free_burst_memory, .cancelable = 1};
    if (++job_count <= BURST_JOBS) return;
    last_burst = ngx_current_msec;
    timer.log = ngx_cycle->log;
    if (!timer.timer_set) ngx_add_timer(&timer, BURST_MILLISECONDS);
}

/* OpenSSL copies this for the job. */
typedef struct {
    ngx_kms_step_pt step;
    ngx_connection_t *connection;
    u_char *stack;
    int result;
} call_t;

/* The argument of call_nginx: makecontext() can pass only integers. A worker has one thread that runs handshakes. */
static call_t *next_call;

static void call_nginx(void) {
    call_t *call = next_call;
    call->result = (int)call->step(call->connection);
}

/* A pause saves the stack pointer wherever it is, so the job can also pause on the other stack. */
static int job_main(void *argument) {
    call_t *call = argument;
    ucontext_t job_context, nginx_context;
    if (getcontext(&nginx_context) != 0) return NGX_ERROR;
    nginx_context.uc_stack.ss_sp = call->stack;
    nginx_context.uc_stack.ss_size = STACK_BYTES;
    nginx_context.uc_link = &job_context;
    makecontext(&nginx_context, call_nginx, 0);
    next_call = call;
    return swapcontext(&job_context, &nginx_context) == 0 ? call->result : NGX_ERROR;
}

static int status_for_provider(const ngx_kms_job_t *job) {
    if (job->is_cancelled) return KMS_JOB_CANCELLED;
    return job->is_ready ? KMS_JOB_NICE + (int)ngx_min(job->niceness, KMS_JOB_MAX_NICENESS) : KMS_JOB_CANCELLABLE;
}

ngx_int_t ngx_kms_job_run(ngx_kms_job_t *job, ngx_kms_step_pt step, ngx_connection_t *c) {
    if (job->paused != NULL) {
        /* The error queue belongs to the thread. An error of another connection would fail this handshake. */
        ERR_clear_error();
    } else {
        job->wait = ASYNC_WAIT_CTX_new();
        job->stack = allocate_stack();
        if (job->stack != NULL) count_job();
    }
    int status = ASYNC_ERR, result = NGX_ERROR;
    if (job->wait != NULL && job->stack != NULL) {
        call_t call = {step, c, job->stack, NGX_ERROR};
        ASYNC_WAIT_CTX_set_status(job->wait, status_for_provider(job));
        status = ASYNC_start_job(&job->paused, job->wait, &result, job_main, &call, sizeof call);
    }
    if (status == ASYNC_PAUSE) {
        unsigned was_ready = job->is_ready;
        job->is_ready = ASYNC_WAIT_CTX_get_status(job->wait) == KMS_JOB_READY;
        job->is_ours = was_ready || job->is_ready;
        return NGX_BUSY;
    }
    ngx_kms_job_release(job);
    if (status == ASYNC_FINISH) return result;
    ngx_ssl_error(NGX_LOG_ALERT, c->log, 0, "kms_pause: no memory for a handshake's async job");
    return NGX_ERROR;
}

int ngx_kms_job_notifier(const ngx_kms_job_t *job) {
    OSSL_ASYNC_FD notifier = -1;
    size_t count = 0;
    if (ASYNC_WAIT_CTX_get_all_fds(job->wait, NULL, &count) && count == 1) {
        ASYNC_WAIT_CTX_get_all_fds(job->wait, &notifier, &count);
    }
    return notifier;
}

void ngx_kms_job_release(ngx_kms_job_t *job) {
    ASYNC_WAIT_CTX_free(job->wait);
    if (job->stack != NULL) {
        free_stack(job->stack);
        job_count -= 1;
    }
    ngx_memzero(job, sizeof *job);
}
