/* SPDX-License-Identifier: Apache-2.0 */
/* The forms are known here, and not only in the module, because they also matter when the module does not start. */
#define _GNU_SOURCE
#include "uri_pin.h"

#include <fcntl.h>
#include <openssl/crypto.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "key_name.h"

/* API keys, JWTs and AppRole's two IDs are longer than this. */
enum { MAX_PASSWORD = 64 };

static int has_prefix(const char *text, const char *prefix) { return strncmp(text, prefix, strlen(prefix)) == 0; }

static int is_kms_credential(const char *pin) {
    /* The tokens of OpenBao and Vault, and AWS's access keys. */
    static const char *const prefixes[] = {"s.", "b.", "hvs.", "hvb.", "AKIA", "ASIA"};
    enum { MIN_TOKEN = 26 };
    if (has_prefix(pin, "file:/") || has_prefix(pin, "env:") || strcmp(pin, "configured") == 0) return 1;
    size_t length = strcspn(pin, "\r\n");
    for (size_t index = 0; index < sizeof prefixes / sizeof *prefixes; index++) {
        if (length >= MIN_TOKEN && has_prefix(pin, prefixes[index])) return 1;
    }
    return strlen(pin) > MAX_PASSWORD + strlen("\r\n");
}

/* Only a regular file is read: the content of a pipe would be lost to the token that needs it. */
static char *read_pin(const char *source) {
    const char *path = has_prefix(source, "file:") ? source + strlen("file:") : source;
    struct stat about;
    if (stat(path, &about) != 0 || !S_ISREG(about.st_mode)) return NULL;
    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0) return NULL;
    enum { MAX_PIN = 8192 };
    char *start = OPENSSL_zalloc(MAX_PIN + 1);
    if (start != NULL && read(file, start, MAX_PIN) <= 0) start[0] = '\0';
    close(file);
    return start;
}

static void clear_text(char *text) {
    if (text != NULL) OPENSSL_clear_free(text, strlen(text));
}

static int take_attribute(const char *attribute, size_t length, struct uri_pin *pin) {
    int is_value = has_prefix(attribute, "pin-value=");
    if (!is_value && !has_prefix(attribute, "pin-source=")) return 1;
    char *text = key_name_attribute_text(attribute, length);
    if (text == NULL) return 0;
    if (pin->kind != URI_WITH_KMS_CREDENTIAL) {
        clear_text(pin->content);
        pin->content = is_value ? OPENSSL_strdup(text) : read_pin(text);
        int is_credential = pin->content != NULL && is_kms_credential(pin->content);
        pin->kind = is_credential ? URI_WITH_KMS_CREDENTIAL : URI_WITH_PASSWORD;
    }
    clear_text(is_value ? pin->value : text);
    if (is_value) pin->value = text;
    return 1;
}

int uri_pin_split(const char *uri, struct uri_pin *pin) {
    *pin = (struct uri_pin){.rest = OPENSSL_zalloc(strlen(uri) + 1)};
    if (pin->rest == NULL) return 0;
    char *end = stpcpy(pin->rest, "pkcs11:");
    int is_query = 0;
    int has_query = 0;
    for (const char *attribute = uri + strlen("pkcs11:"); *attribute != '\0';) {
        size_t length = strcspn(attribute, ";?&");
        if (!take_attribute(attribute, length, pin)) {
            uri_pin_clear(pin);
            return 0;
        }
        if (length > 0 && !has_prefix(attribute, "pin-value=")) {
            if (is_query) {
                *end++ = has_query ? '&' : '?';
            } else if (end > pin->rest + strlen("pkcs11:")) {
                *end++ = ';';
            }
            has_query = is_query;
            end = mempcpy(end, attribute, length);
        }
        attribute += length;
        if (*attribute == '?') is_query = 1;
        if (*attribute != '\0') attribute++;
    }
    return 1;
}

void uri_pin_clear(struct uri_pin *pin) {
    clear_text(pin->value);
    clear_text(pin->content);
    OPENSSL_free(pin->rest);
    *pin = (struct uri_pin){0};
}
