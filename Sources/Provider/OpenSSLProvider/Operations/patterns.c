/* SPDX-License-Identifier: Apache-2.0 */
#include "patterns.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <string.h>
#include <strings.h>

static void free_pattern(struct pattern *pattern) {
    EVP_MD_CTX_free(pattern->verification);
    EVP_MD_free(pattern->digest);
    OPENSSL_free(pattern);
}

static int fill(struct pattern *pattern, OSSL_LIB_CTX *library, EVP_PKEY *public_half, const char *name) {
    EVP_PKEY_CTX *settings = NULL;
    char chosen[64] = "";
    OSSL_PARAM wanted[] = {OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_DIGEST, chosen, sizeof chosen), OSSL_PARAM_END};
    pattern->verification = EVP_MD_CTX_new();
    if (pattern->verification == NULL ||
        EVP_DigestVerifyInit_ex(pattern->verification, &settings, name, library, NULL, public_half, NULL) <= 0 ||
        EVP_PKEY_CTX_get_params(settings, wanted) <= 0) {
        return 0;
    }
    if (chosen[0] == '\0') return 1;
    pattern->digest = EVP_MD_fetch(library, chosen, NULL);
    return pattern->digest != NULL;
}

const struct pattern *patterns_find(
    struct patterns *patterns, OSSL_LIB_CTX *library, EVP_PKEY *public_half, const char *name) {
    const char *text = name != NULL ? name : "";
    for (const struct pattern *known = atomic_load(&patterns->first); known != NULL; known = known->next) {
        if (strcasecmp(known->name, text) == 0) return known;
    }
    struct pattern *made = OPENSSL_zalloc(sizeof *made + strlen(text) + 1);
    if (made == NULL) return NULL;
    memcpy(made->name, text, strlen(text));
    if (!fill(made, library, public_half, text[0] != '\0' ? text : NULL)) {
        free_pattern(made);
        return NULL;
    }
    /* No lock, which a forked child could find taken. */
    while (!atomic_compare_exchange_weak(&patterns->first, &made->next, made)) {}
    return made;
}

void patterns_clear(struct patterns *patterns) {
    for (struct pattern *pattern = atomic_exchange(&patterns->first, NULL), *next; pattern != NULL; pattern = next) {
        next = pattern->next;
        free_pattern(pattern);
    }
}
