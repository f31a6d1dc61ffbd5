/* SPDX-License-Identifier: Apache-2.0 */
#include "errors.h"

#include <stdarg.h>

const OSSL_ITEM error_reasons[] = {
    {ERROR_MODULE, "the PKCS#11 module cannot be used"},
    {ERROR_LOGIN, "login to the KMS failed"},
    {ERROR_KEY, "no such key in the KMS"},
    {ERROR_REFERENCE, "unusable key reference"},
    {ERROR_SIGNATURE, "the KMS did not sign"},
    {ERROR_SEARCH, "the search for the key in the KMS failed"},
    {ERROR_DECRYPTION, "a key in the KMS cannot decrypt"},
    {ERROR_ALGORITHM, "OpenSSL lacks the key's algorithm"},
    {ERROR_TOKEN, "no such token in the PKCS#11 module"},
    {ERROR_KEY_ID, "invalid key ID"},
    {0, NULL},
};

int error_raise(
    const struct provider *provider, const char *file, int line, const char *function, enum error_reason reason,
    const char *format, ...) {
    va_list arguments;
    va_start(arguments, format);
    provider->new_error(provider->core);
    provider->set_error_place(provider->core, file, line, function);
    provider->set_error(provider->core, reason, format, arguments);
    va_end(arguments);
    return 0;
}

void errors_mark(const struct provider *provider) { provider->set_error_mark(provider->core); }

void errors_drop(const struct provider *provider) { provider->pop_error_to_mark(provider->core); }

void errors_keep(const struct provider *provider) { provider->clear_error_mark(provider->core); }
