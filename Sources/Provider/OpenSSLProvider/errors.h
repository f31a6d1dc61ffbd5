/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_ERRORS_H
#define KMS_ERRORS_H

#include "provider.h"

/*
 * What OpenSSL calls a reason; error_reasons has the words. The sentence with cause and remedy comes with each error.
 */
enum error_reason {
    ERROR_MODULE = 1,
    ERROR_LOGIN,
    ERROR_KEY,
    ERROR_REFERENCE,
    ERROR_SIGNATURE,
    ERROR_SEARCH,
    ERROR_DECRYPTION,
    ERROR_ALGORITHM,
    ERROR_TOKEN,
    ERROR_KEY_ID,
};

extern const OSSL_ITEM error_reasons[];

/* Puts an error on the host's queue and returns 0, which is how OpenSSL's functions fail. */
#define raise_error(provider, reason, ...) \
    error_raise(provider, OPENSSL_FILE, OPENSSL_LINE, OPENSSL_FUNC, reason, __VA_ARGS__)

int error_raise(
    const struct provider *provider, const char *file, int line, const char *function, enum error_reason reason,
    const char *format, ...) __attribute__((format(printf, 6, 7)));

/*
 * Servers ask the queue whether a handshake went well, so what succeeds must leave nothing there: errors_mark begins,
 * and errors_drop forgets what came since, errors_keep does not.
 */
void errors_mark(const struct provider *provider);
void errors_drop(const struct provider *provider);
void errors_keep(const struct provider *provider);

#endif
