/* SPDX-License-Identifier: Apache-2.0 */
#include "signing.h"

#include <errno.h>
#include <openssl/async.h>
#include <sys/resource.h>

#include "../errors.h"
#include "../Token/module.h"
#include "paused_job.h"

static CK_RV sign_in(
    CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session, const struct signing_request *request,
    struct signing_result *result) {
    CK_MECHANISM mechanism = {request->mechanism, NULL, 0};
    CK_SIGN_ADDITIONAL_CONTEXT context = {CKH_HEDGE_PREFERRED, (CK_BYTE *)request->context, request->context_length};
    if (request->mechanism == CKM_RSA_PKCS_PSS) {
        mechanism.pParameter = (void *)&request->pss;
        mechanism.ulParameterLen = sizeof request->pss;
    } else if (request->context_length > 0) {
        mechanism.pParameter = &context;
        mechanism.ulParameterLen = sizeof context;
    }
    CK_ULONG length = request->signature_size;
    CK_RV code = functions->C_SignInit(session, &mechanism, atomic_load(&request->key->private_half.object));
    if (code == CKR_OK) {
        code =
            functions->C_Sign(session, (CK_BYTE *)request->input, request->input_length, request->signature, &length);
    }
    result->length = code == CKR_OK ? length : 0;
    return code;
}

/* Each signature under way has a session of its own, so threads sign side by side. */
static CK_RV sign(CK_FUNCTION_LIST *functions, const struct signing_request *request, struct signing_result *result) {
    struct token_key *key = &request->key->private_half;
    CK_SESSION_HANDLE session = atomic_exchange(&key->idle, CK_INVALID_HANDLE);
    CK_RV code = CKR_SESSION_HANDLE_INVALID;
    if (session != CK_INVALID_HANDLE) code = sign_in(functions, session, request, result);
    /* There was none, or somebody else in the process has closed all. */
    if (code == CKR_SESSION_HANDLE_INVALID) {
        code = functions->C_OpenSession(atomic_load(&key->slot), CKF_SERIAL_SESSION, NULL, NULL, &session);
        if (code != CKR_OK) return code;
        code = sign_in(functions, session, request, result);
    }
    if (code == CKR_OK) session = atomic_exchange(&key->idle, session);
    if (session != CK_INVALID_HANDLE) functions->C_CloseSession(session);
    return code;
}

/* What a call returns when somebody else in the process has ended our login, or a placeholder has expired. */
static int is_forgotten(CK_RV code) {
    return code == CKR_CRYPTOKI_NOT_INITIALIZED || code == CKR_USER_NOT_LOGGED_IN || code == CKR_KEY_HANDLE_INVALID ||
        code == CKR_OBJECT_HANDLE_INVALID;
}

static CK_RV sign_logged_in(const struct signing_request *request, struct signing_result *result) {
    struct key *key = request->key;
    CK_FUNCTION_LIST *functions = module_functions(key->provider);
    if (functions == NULL) return CKR_CRYPTOKI_NOT_INITIALIZED;
    int is_postponed = atomic_load(&key->private_half.object) == CK_INVALID_HANDLE;
    CK_RV code = is_postponed ? CKR_KEY_HANDLE_INVALID : sign(functions, request, result);
    if (!is_forgotten(code)) return code;
    /* A placeholder can expire during the signature, and a listing can be outdated. Each needs a second lookup. */
    for (int lookups = 1;; lookups++) {
        struct token_status lookup =
            token_find(key->provider, functions, &key->name, key->public_half, &key->private_half);
        /* A failed search does not show that the key is gone. */
        if (is_postponed || code == CKR_OBJECT_HANDLE_INVALID || lookup.kind == TOKEN_SEARCH_FAILED)
            result->lookup = lookup;
        if (lookup.kind != TOKEN_OK) return code;
        code = sign(functions, request, result);
        int is_outdated = code == CKR_OBJECT_HANDLE_INVALID || (is_postponed && code == CKR_KEY_HANDLE_INVALID);
        if (!is_outdated || lookups == 2) return code;
    }
}

void signing_wait(const struct signing_request *request, struct signing_result *result) {
    const struct provider *provider = request->key->provider;
    /* What the module leaves on the queue matters only when there is no signature. */
    errors_mark(provider);
    result->code = sign_logged_in(request, result);
    (result->code == CKR_OK ? errors_drop : errors_keep)(provider);
}

void signing_perform(const struct signing_request *request, struct signing_result *result) {
    if (ASYNC_get_current_job() != NULL) {
        paused_job_sign(request, result);
    } else {
        signing_wait(request, result);
    }
}

static int explain_open_files(const struct provider *provider, int error) {
    struct rlimit limit;
    if (error == ENFILE || getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return raise_error(
            provider, ERROR_SIGNATURE, "the system has reached its limit of open files; raise fs.file-max");
    }
    return raise_error(
        provider, ERROR_SIGNATURE,
        "the process has reached its limit of %llu open files; raise RLIMIT_NOFILE (NGINX: worker_rlimit_nofile)",
        (unsigned long long)limit.rlim_cur);
}

int signing_explain(const struct signing_request *request, const struct signing_result *result) {
    const struct provider *provider = request->key->provider;
    if (result->lookup.kind != TOKEN_OK) return token_status_explain(provider, &request->key->name, result->lookup);
    if (result->system_error == EMFILE || result->system_error == ENFILE) {
        return explain_open_files(provider, result->system_error);
    }
    switch (result->code) {
        case CKR_BUFFER_TOO_SMALL:
            return raise_error(provider, ERROR_SIGNATURE, "the program's buffer is too small for the signature");
        case CKR_KEY_FUNCTION_NOT_PERMITTED:
            return raise_error(
                provider, ERROR_SIGNATURE,
                "signing is not permitted: the key needs the operation SIGN or an approval, or is not enabled and"
                " active; the module's log says which");
        case CKR_FUNCTION_REJECTED: return raise_error(provider, ERROR_SIGNATURE, "the signature was not approved");
        case CKR_KEY_HANDLE_INVALID:
            return raise_error(
                provider, ERROR_SIGNATURE, "the key is no longer available; `kmsctl key list` shows the keys");
        case CKR_USER_NOT_LOGGED_IN:
        case CKR_PIN_INCORRECT:
            return raise_error(provider, ERROR_SIGNATURE, "the KMS no longer accepts the API key");
        case CKR_KMS_TOO_MANY_TASKS:
            return raise_error(
                provider, ERROR_SIGNATURE,
                "too many signatures are waiting for the KMS (limits of a slot: 256 in progress, 4096 queued, 3 s"
                " in the queue, and its settings); `kmsctl doctor` measures how long one takes");
        case CKR_FUNCTION_CANCELED: return raise_error(provider, ERROR_SIGNATURE, "the server cancelled the signature");
        case CKR_FUNCTION_NOT_SUPPORTED:
            return raise_error(
                provider, ERROR_MODULE,
                "the PKCS#11 module is older than kms_openssl.so, and cannot sign without blocking the server;"
                " install the same version of both");
        default:
            return raise_error(
                provider, ERROR_SIGNATURE,
                "the module returned 0x%lx; its log says why, and `kmsctl doctor` tests each step",
                result->code);
    }
}
