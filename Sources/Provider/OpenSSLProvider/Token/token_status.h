/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_TOKEN_STATUS_H
#define KMS_TOKEN_STATUS_H

#include "../../../../Include/pkcs11.h"
#include "../References/key_name.h"
#include "../provider.h"

/* The result of a key lookup. It is a value, because a lookup can run on another thread than its caller. */
struct token_status {
    enum {
        TOKEN_OK,
        TOKEN_NO_KEY,
        /* The name has no label and no ID, and matches several keys or tokens. */
        TOKEN_SEVERAL_KEYS,
        /* No slot has the attributes in the key's name. */
        TOKEN_NO_SLOT,
        TOKEN_NO_ENDPOINT,
        TOKEN_NO_PIN,
        /* CLOUDHSM_PIN has the form user:password. */
        TOKEN_HSM_PIN,
        /* C_Login returned `code`. */
        TOKEN_LOGIN_FAILED,
        /* The login succeeded, and the search returned `code`. */
        TOKEN_SEARCH_FAILED,
        /* A function that needs no KMS returned `code`. */
        TOKEN_MODULE_FAILED,
        /* The key exists, but the running OpenSSL lacks its algorithm. `code` is the index in key_kinds. */
        TOKEN_NO_ALGORITHM,
    } kind;
    CK_RV code;
};

/* Puts the cause of a failed lookup and its remedy on the error queue; returns 0. */
int token_status_explain(const struct provider *provider, const struct key_name *name, struct token_status status);

#endif
