/* SPDX-License-Identifier: Apache-2.0 */
/*
 * NGINX logs a key's directive after any error, also if the key has loaded and does not match its certificate. It also
 * loads an inherited directive once for each server. So a mask ends in a number, by which we find its PIN again.
 */
#define _GNU_SOURCE
#include "pin_mask.h"

#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The PINs of this process's configurations, as the URIs spell them. A mask's number is the index. */
static char **pins;
static size_t count;

/* Returns the PIN that these characters mask, or NULL. */
static const char *find_masked(const char *value, size_t length) {
    size_t stars = strspn(value, "*");
    if (stars == 0 || stars >= length || stars + strspn(value + stars, "0123456789") != length) return NULL;
    size_t index = strtoul(value + stars, NULL, 10);
    return index < count && strlen(pins[index]) == length ? pins[index] : NULL;
}

/* Returns the PIN's index, or `count` if memory is short. */
static size_t remember(const char *value, size_t length) {
    for (size_t index = 0; index < count; index++) {
        if (strlen(pins[index]) == length && CRYPTO_memcmp(pins[index], value, length) == 0) return index;
    }
    char **grown = realloc(pins, (count + 1) * sizeof *pins);
    if (grown == NULL) return count;
    pins = grown;
    pins[count] = strndup(value, length);
    return pins[count] != NULL ? count++ : count;
}

/* A PIN that is too short for its number is no secret, and stays. */
static int mask(char *value, size_t length) {
    size_t index = remember(value, length);
    char number[24];
    size_t digits = (size_t)snprintf(number, sizeof number, "%zu", index);
    if (digits < length) {
        memset(value, '*', length - digits);
        memcpy(value + length - digits, number, digits);
    }
    return index < count;
}

char *pin_mask_take(char *key_id) {
    static const char name[] = "pin-value=";
    char *copy = OPENSSL_strdup(key_id);
    int is_complete = copy != NULL;
    for (char *value = strcasestr(key_id, name); value != NULL; value = strcasestr(value, name)) {
        value += strlen(name);
        size_t length = strcspn(value, ";?&");
        const char *pin = find_masked(value, length);
        if (pin != NULL && copy != NULL) memcpy(copy + (value - key_id), pin, length);
        if (pin == NULL && !mask(value, length)) is_complete = 0;
    }
    if (is_complete) return copy;
    pin_mask_free(copy);
    return NULL;
}

void pin_mask_free(char *key_id) {
    if (key_id != NULL) OPENSSL_clear_free(key_id, strlen(key_id));
}
