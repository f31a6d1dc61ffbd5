/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_JOB_STATUS_H
#define KMS_JOB_STATUS_H

/*
 * The NGINX module and the provider talk through the status of a job's wait context. They can have different versions,
 * so these numbers never change.
 */
enum {
    /* The provider has paused before the signature, without a notifier. */
    KMS_JOB_READY = 0x6B6D7302,
    /* The module starts a job with this status. The provider then pauses before the signature. */
    KMS_JOB_CANCELLABLE,
    /* The module resumes a job with this status to make its signature fail immediately. */
    KMS_JOB_CANCELLED,
    /* The module resumes a ready job with this status, plus the niceness of its signature (kms_tasks.h). */
    KMS_JOB_NICE = 0x6B6E0000,
    KMS_JOB_MAX_NICENESS = 0xFFFF,
};

/* The provider parameter of this name is an octet pointer to a `struct kms_batching`. */
#define KMS_BATCHING "kms-batching-1"

struct kms_batching {
    /* As `hold` in kms_tasks.h. */
    void (*hold)(int holds);
};

/* The provider parameter of this name is an octet pointer to a `struct kms_worker`. */
#define KMS_WORKER "kms-worker-1"

struct kms_worker {
    /* As `keep_ready` in kms_tasks.h. */
    void (*start)(void);
};

/* The provider's parameter that points to a `struct kms_nginx_engine`. */
#define KMS_NGINX_ENGINE "kms-nginx-engine-1"

struct kms_nginx_engine {
    /* Registers the engine `pkcs11`, unless openssl.cnf has loaded one. */
    void (*offer)(void);
};

#endif
