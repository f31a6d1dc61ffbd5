/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A job has a stack of 32 KB without a guard page, so neither the module nor libcurl may run on it: a thread of the
 * module does the work.
 *
 * The server may free the connection during the pause. Its job then never goes on. So whatever outlives the pause is
 * on the heap and counts who needs it. Our NGINX module cancels the job instead, so that nothing leaks.
 */
#include "paused_job.h"

#include <errno.h>
#include <openssl/async.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <poll.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "../Token/module.h"

/* One signature. The job needs it, and the module's thread. */
struct errand {
    atomic_int owners;
    /* The side that takes this releases it: the thread when it has a result, or the job when it gives up. */
    _Atomic(struct bell *) bell;
    atomic_int is_done;
    int is_handshake;
    struct signing_request request;
    struct signing_result result;
    /* The request's input, context and signature. */
    unsigned char buffers[];
};

/* Tells the server that a job can go on. The connection needs it as long as it lives, and so does each errand. */
struct bell {
    atomic_int owners;
    int descriptor;
    /* Of the job that is paused. */
    struct errand *errand;
};

/* MARK: Owners */

static void release_bell(struct bell *bell) {
    if (atomic_fetch_sub(&bell->owners, 1) > 1) return;
    close(bell->descriptor);
    OPENSSL_free(bell);
}

static void release_errand(struct errand *errand) {
    if (atomic_fetch_sub(&errand->owners, 1) > 1) return;
    key_release(errand->request.key);
    OPENSSL_free(errand);
}

static struct errand *new_errand(const struct signing_request *request, struct bell *bell) {
    size_t size = request->input_length + request->context_length + request->signature_size;
    struct errand *errand = OPENSSL_zalloc(sizeof *errand + size);
    if (errand == NULL) return NULL;
    atomic_init(&errand->owners, 2);
    atomic_fetch_add(&bell->owners, 1);
    atomic_init(&errand->bell, bell);
    errand->request = *request;
    errand->request.key = key_retain(request->key);
    unsigned char *input = errand->buffers, *context = input + request->input_length;
    if (request->input_length > 0) memcpy(input, request->input, request->input_length);
    if (request->context_length > 0) memcpy(context, request->context, request->context_length);
    errand->request.input = input;
    errand->request.context = context;
    errand->request.signature = context + request->context_length;
    return errand;
}

/* Ends the job's part in its signature, and cancels the signature if it has no result yet. */
static void leave_errand(struct bell *bell) {
    struct errand *errand = bell->errand;
    if (errand == NULL) return;
    bell->errand = NULL;
    /* The connection still owns the eventfd, and the job the work item, so neither count reaches zero here. */
    if (atomic_exchange(&errand->bell, NULL) != NULL) {
        atomic_fetch_sub(&bell->owners, 1);
        if (module_tasks()->cancel(errand)) atomic_fetch_sub(&errand->owners, 1);
    }
    release_errand(errand);
}

/* MARK: The connection */

/* By whose address OpenSSL knows our descriptor. */
static const char descriptor_name;

/* The server frees the connection. A job that is paused now never goes on, and does not release what it has. */
static void end_connection(ASYNC_WAIT_CTX *context, const void *name, OSSL_ASYNC_FD descriptor, void *data) {
    (void)context, (void)name, (void)descriptor;
    struct bell *bell = data;
    leave_errand(bell);
    release_bell(bell);
}

/* That of the connection's first signature, or a new one. NULL: no memory or no descriptor is left. */
static struct bell *find_bell(ASYNC_WAIT_CTX *context) {
    OSSL_ASYNC_FD descriptor;
    void *known;
    if (ASYNC_WAIT_CTX_get_fd(context, &descriptor_name, &descriptor, &known)) return known;
    struct bell *bell = OPENSSL_zalloc(sizeof *bell);
    if (bell == NULL) return NULL;
    atomic_init(&bell->owners, 1);
    bell->descriptor = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (bell->descriptor >= 0 &&
        ASYNC_WAIT_CTX_set_wait_fd(context, &descriptor_name, bell->descriptor, bell, end_connection)) {
        return bell;
    }
    if (bell->descriptor >= 0) close(bell->descriptor);
    OPENSSL_free(bell);
    return NULL;
}

/* MARK: The pause */

/* Publishes the result, and ends the thread's part in the signature. */
static void finish(struct errand *errand) {
    atomic_store(&errand->is_done, 1);
    struct bell *bell = atomic_exchange(&errand->bell, NULL);
    if (bell != NULL) {
        eventfd_write(bell->descriptor, 1);
        release_bell(bell);
    }
    release_errand(errand);
}

/* Runs on the module's thread. */
static void run(void *data) {
    struct errand *errand = data;
    if (errand->is_handshake && module_tasks()->version.minor >= 4) module_tasks()->note_handshake();
    if (atomic_load(&errand->bell) != NULL) signing_wait(&errand->request, &errand->result);
    /* The job says itself what went wrong: the error queue is that of this thread. */
    ERR_clear_error();
    finish(errand);
}

static int is_cancelled(ASYNC_WAIT_CTX *context) { return ASYNC_WAIT_CTX_get_status(context) == KMS_JOB_CANCELLED; }

/*
 * Pauses at least once, also when the result is there already: HAProxy must get to know the descriptor before the
 * connection ends.
 *
 * Servers also go on with a job when the client has sent something. And where OpenSSL forbids pauses, ASYNC_pause_job
 * returns at once; after so many returns this thread waits a little for the result.
 */
static void pause_job(ASYNC_WAIT_CTX *context, const struct bell *bell) {
    enum { MOST_RETURNS = 1000 };
    struct pollfd answer = {.fd = bell->descriptor, .events = POLLIN};
    int returns = 0;
    eventfd_t rings;
    do {
        if (++returns > MOST_RETURNS) poll(&answer, 1, 1);
        ASYNC_pause_job();
        if (is_cancelled(context)) return;
    } while (eventfd_read(answer.fd, &rings) != 0 || !atomic_load(&bell->errand->is_done));
}

/* Whether the job is a handshake of our NGINX module. Nothing tells what another program's job signs. */
static int is_nginx_handshake(ASYNC_WAIT_CTX *context) {
    return ASYNC_WAIT_CTX_get_status(context) == KMS_JOB_CANCELLABLE;
}

/* Pauses until our NGINX module starts this signature's batch. Returns the niceness. */
static CK_ULONG wait_for_batch(ASYNC_WAIT_CTX *context) {
    ASYNC_WAIT_CTX_set_status(context, KMS_JOB_READY);
    ASYNC_pause_job();
    int status = ASYNC_WAIT_CTX_get_status(context);
    return (status & ~KMS_JOB_MAX_NICENESS) == KMS_JOB_NICE ? status & KMS_JOB_MAX_NICENESS : 0;
}

static void hold(int holds) {
    const struct kms_tasks *tasks = module_tasks();
    if (tasks != NULL) tasks->hold(holds != 0);
}

const struct kms_batching paused_job_batching = {hold};

static void start_worker(void) {
    const struct kms_tasks *tasks = module_tasks();
    if (tasks != NULL) tasks->keep_ready();
}

const struct kms_worker paused_job_worker = {start_worker};

void paused_job_sign(const struct signing_request *request, struct signing_result *result) {
    const struct kms_tasks *tasks = module_tasks();
    if (tasks == NULL) {
        result->code = CKR_FUNCTION_NOT_SUPPORTED;
        return;
    }
    ASYNC_WAIT_CTX *context = ASYNC_get_wait_ctx(ASYNC_get_current_job());
    int is_handshake = is_nginx_handshake(context);
    CK_ULONG niceness = is_handshake ? wait_for_batch(context) : 0;
    result->code = CKR_FUNCTION_CANCELED;
    if (is_cancelled(context)) return;
    struct bell *bell = find_bell(context);
    struct errand *errand = bell != NULL ? new_errand(request, bell) : NULL;
    if (errand == NULL) {
        result->code = CKR_HOST_MEMORY;
        result->system_error = bell == NULL ? errno : 0;
        return;
    }
    errand->is_handshake = is_handshake;
    bell->errand = errand;
    /* The result belongs to the task from here on; it may be there before this call returns. */
    CK_RV refusal = tasks->begin_in_slot(run, errand, niceness, atomic_load(&request->key->private_half.slot));
    if (refusal != CKR_OK) {
        errand->result.code = refusal;
        finish(errand);
    }
    pause_job(context, bell);
    if (!is_cancelled(context)) {
        *result = bell->errand->result;
        memcpy(request->signature, bell->errand->request.signature, result->length);
    }
    leave_errand(bell);
}
