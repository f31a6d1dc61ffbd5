/* SPDX-License-Identifier: Apache-2.0 */
#include "credential.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "errors.h"

static const char variable[] = "CLOUDHSM_PIN";

/* Kept as long as the process lives, as the environment itself was: a worker may have to log in again. */
static _Atomic(char *) remembered;

void credential_remember(void) {
    const char *value = getenv(variable);
    if (value == NULL || value[0] == '\0' || atomic_load(&remembered) != NULL) return;
    char *copy = strdup(value);
    char *nothing = NULL;
    if (copy != NULL && !atomic_compare_exchange_strong(&remembered, &nothing, copy)) free(copy);
}

static int has_prefix(const char *text, const char *prefix) { return strncmp(text, prefix, strlen(prefix)) == 0; }

const char *credential(const struct provider *provider) {
    const char *value = getenv(variable);
    if (value == NULL || value[0] == '\0') value = atomic_load(&remembered);
    if (value == NULL) return "";
    if (strchr(value, ':') == NULL || has_prefix(value, "file:") || has_prefix(value, "env:")) return value;
    raise_error(
        provider, ERROR_LOGIN,
        "%s holds user:password of an HSM; set it to the API key of an app (`kmsctl app show-key APP`) or to"
        " file:/path/of/the/key, which also takes credentials of OpenBao and AWS",
        variable);
    return NULL;
}
