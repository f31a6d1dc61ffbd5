/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_SIGNING_H
#define KMS_SIGNING_H

#include "../key.h"

/*
 * All that the KMS needs to know for one signature. A request and its result name nothing of OpenSSL's operation that
 * waits for them, so any thread can do the work.
 */
struct signing_request {
    /* Belongs to the caller, as do `input`, `context` and `signature`. */
    struct key *key;
    CK_MECHANISM_TYPE mechanism;
    /* For CKM_RSA_PKCS_PSS only. */
    CK_RSA_PKCS_PSS_PARAMS pss;
    const unsigned char *input;
    size_t input_length;
    /* Empty unless the kind of key takes a context string. */
    const unsigned char *context;
    size_t context_length;
    /* Receives the signature in the token's form, which is not DER for ECDSA. */
    unsigned char *signature;
    size_t signature_size;
};

struct signing_result {
    CK_RV code;
    /* Why a postponed lookup of the key failed. */
    struct token_status lookup;
    /* The errno of a failed eventfd(). */
    int system_error;
    /* The length of the signature; 0 after a failure. */
    size_t length;
};

/*
 * Asks the KMS. Any number of threads may do so at once.
 *
 * Inside an OpenSSL job it pauses the job, and the server goes on with other connections. So no mark may be on the
 * error queue, which belongs to the thread and not to the job.
 */
void signing_perform(const struct signing_request *request, struct signing_result *result);

/* The same for who may wait, with enough stack for the module. */
void signing_wait(const struct signing_request *request, struct signing_result *result);

/* Puts the cause and its remedy on the error queue; returns 0. */
int signing_explain(const struct signing_request *request, const struct signing_result *result);

#endif
