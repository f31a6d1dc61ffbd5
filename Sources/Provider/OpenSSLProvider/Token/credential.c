/* SPDX-License-Identifier: Apache-2.0 */
#include "credential.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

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

const char *credential(void) {
    const char *value = getenv(variable);
    if (value == NULL || value[0] == '\0') value = atomic_load(&remembered);
    return value != NULL ? value : "";
}
