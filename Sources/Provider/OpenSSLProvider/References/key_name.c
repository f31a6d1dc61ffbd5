/* SPDX-License-Identifier: Apache-2.0 */
#include "key_name.h"

#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

void key_name_clear(struct key_name *name) {
    OPENSSL_free(name->token);
    for (enum token_trait trait = 0; trait < TRAIT_COUNT; trait++) OPENSSL_free(name->traits[trait]);
    OPENSSL_free(name->label);
    OPENSSL_free(name->id);
    OPENSSL_free(name->public_key);
    if (name->pin != NULL) OPENSSL_clear_free(name->pin, strlen(name->pin));
    *name = (struct key_name){0};
}

int key_name_selects_token(const struct key_name *name) {
    for (enum token_trait trait = 0; trait < TRAIT_COUNT; trait++) {
        if (name->traits[trait] != NULL) return 1;
    }
    return name->token != NULL || name->slot != 0;
}

/* Reads a slot ID, and moves `*text` past it. The module's slot IDs begin at 1, and 0 also means the first slot. */
static int take_slot(const char **text, struct key_name *name) {
    size_t digits = strspn(*text, "0123456789");
    if (digits == 0 || digits > 9 || name->slot != 0) return 0;
    name->slot = strtoul(*text, NULL, 10);
    if (name->slot == 0) name->slot = 1;
    *text += digits;
    return 1;
}

/* MARK: URIs */

static const char scheme[] = "pkcs11:";

int key_name_is_uri(const char *text) { return strncasecmp(text, scheme, strlen(scheme)) == 0; }

/* A value with its %XX replaced, and a zero byte behind it. NULL: it is wrong, or memory is short. */
static unsigned char *decode(const char *text, size_t length, size_t *decoded_length) {
    unsigned char *decoded = OPENSSL_malloc(length + 1);
    size_t count = 0;
    for (size_t index = 0; decoded != NULL && index < length; index++) {
        unsigned char byte = (unsigned char)text[index];
        if (byte == '%') {
            int high = length - index > 2 ? OPENSSL_hexchar2int((unsigned char)text[index + 1]) : -1;
            int low = high >= 0 ? OPENSSL_hexchar2int((unsigned char)text[index + 2]) : -1;
            if (low < 0) {
                OPENSSL_clear_free(decoded, count);
                return NULL;
            }
            byte = (unsigned char)(high << 4 | low);
            index += 2;
        }
        decoded[count++] = byte;
    }
    if (decoded != NULL) decoded[count] = 0;
    *decoded_length = count;
    return decoded;
}

static int has_name(const char *attribute, size_t length, const char *name) {
    return length >= strlen(name) && memcmp(attribute, name, strlen(name)) == 0;
}

/* Sets a text that is not set yet to the value of an attribute, after a prefix. */
static int take_text(const char *attribute, size_t length, const char *prefix, char **text) {
    if (*text != NULL) return 0;
    const char *value = (const char *)memchr(attribute, '=', length) + 1;
    size_t count = 0;
    char *decoded = (char *)decode(value, length - (size_t)(value - attribute), &count);
    size_t size = strlen(prefix) + count + 1;
    /* A zero byte would make it another key's name. */
    if (decoded != NULL && strlen(decoded) == count) *text = OPENSSL_malloc(size);
    if (*text != NULL) snprintf(*text, size, "%s%s", prefix, decoded);
    OPENSSL_clear_free(decoded, count);
    return *text != NULL;
}

char *key_name_attribute_text(const char *attribute, size_t length) {
    char *text = NULL;
    take_text(attribute, length, "", &text);
    return text;
}

static int take_public_key(const char *attribute, size_t length, struct key_name *name) {
    char *base64 = NULL;
    if (name->public_key != NULL || length > INT_MAX || !take_text(attribute, length, "", &base64)) return 0;
    size_t count = strlen(base64);
    name->public_key = OPENSSL_malloc(count);
    int size = name->public_key != NULL ? EVP_DecodeBlock(name->public_key, (unsigned char *)base64, (int)count) : -1;
    /* EVP_DecodeBlock counts the padding as bytes. */
    while (size > 0 && count > 0 && base64[--count] == '=') size--;
    OPENSSL_free(base64);
    name->public_key_length = size > 0 ? (size_t)size : 0;
    return size > 0;
}

/* Like libp11, the engine loads the private key that belongs to a certificate or a public key. */
static int has_usable_type(const char *attribute, size_t length, const struct key_name *name) {
    char *type = key_name_attribute_text(attribute, length);
    int is_usable = type != NULL &&
        (strcmp(type, "private") == 0 ||
         (name->is_for_engine && (strcmp(type, "public") == 0 || strcmp(type, "cert") == 0)));
    OPENSSL_free(type);
    return is_usable;
}

static int take_slot_attribute(const char *attribute, size_t length, struct key_name *name) {
    char *text = key_name_attribute_text(attribute, length);
    const char *rest = text;
    int is_taken = text != NULL && take_slot(&rest, name) && *rest == '\0';
    OPENSSL_free(text);
    return is_taken;
}

/* The module reads the file of a PIN itself. */
static int take_pin(const char *attribute, size_t length, struct key_name *name) {
    if (!name->is_for_engine || strchr(attribute, '=') == attribute + length - 1) return 1;
    int is_path = has_name(attribute, length, "pin-source=") && !has_name(attribute, length, "pin-source=file:");
    return take_text(attribute, length, is_path ? "file:" : "", &name->pin);
}

/* An unknown attribute is an error, because it may be a misspelled restriction (RFC 7512, section 2.5). */
static int take(const char *attribute, size_t length, struct key_name *name) {
    static const char *const traits[TRAIT_COUNT] = {
        [TRAIT_SERIAL] = "serial=",
        [TRAIT_MODEL] = "model=",
        [TRAIT_MANUFACTURER] = "manufacturer=",
        [TRAIT_SLOT_DESCRIPTION] = "slot-description=",
        [TRAIT_SLOT_MANUFACTURER] = "slot-manufacturer=",
        [TRAIT_LIBRARY_DESCRIPTION] = "library-description=",
        [TRAIT_LIBRARY_MANUFACTURER] = "library-manufacturer=",
        [TRAIT_LIBRARY_VERSION] = "library-version="};
    if (length == 0) return 1;
    if (has_name(attribute, length, "id=")) {
        if (name->id != NULL) return 0;
        return length == 3 || (name->id = decode(attribute + 3, length - 3, &name->id_length)) != NULL;
    }
    if (has_name(attribute, length, "token=")) return take_text(attribute, length, "", &name->token);
    if (has_name(attribute, length, "object=")) return take_text(attribute, length, "", &name->label);
    if (has_name(attribute, length, "slot-id=")) return take_slot_attribute(attribute, length, name);
    if (has_name(attribute, length, "x-public-key=")) return take_public_key(attribute, length, name);
    if (has_name(attribute, length, "type=") || has_name(attribute, length, "object-type=")) {
        return has_usable_type(attribute, length, name);
    }
    if (has_name(attribute, length, "pin-value=") || has_name(attribute, length, "pin-source=")) {
        return take_pin(attribute, length, name);
    }
    for (enum token_trait trait = 0; trait < TRAIT_COUNT; trait++) {
        if (has_name(attribute, length, traits[trait])) return take_text(attribute, length, "", &name->traits[trait]);
    }
    return 0;
}

/* As in libp11, each attribute can stand in the path or in the query. */
static int parse_uri(const char *uri, size_t length, struct key_name *name) {
    if (length < strlen(scheme) || !key_name_is_uri(uri)) return 0;
    for (size_t start = strlen(scheme), end = start; start < length; start = ++end) {
        while (end < length && uri[end] != ';' && uri[end] != '?' && uri[end] != '&') end++;
        if (!take(uri + start, end - start, name)) return 0;
    }
    return 1;
}

static int finish(int is_valid, struct key_name *name) {
    if (!is_valid) key_name_clear(name);
    return is_valid;
}

int key_name_parse(const char *uri, size_t length, struct key_name *name) {
    *name = (struct key_name){0};
    return finish(parse_uri(uri, length, name) && (name->label != NULL || name->id != NULL), name);
}

static size_t length_of(const char *text) { return text != NULL ? strlen(text) : 0; }

/* Appends an attribute unless its value is NULL, and returns the new end. A byte takes up to three characters. */
static char *put(char *end, const char *prefix, const void *value, size_t length) {
    if (value == NULL) return end;
    end = stpcpy(end, prefix);
    for (const unsigned char *byte = value; length > 0; byte++, length--) {
        int is_plain = (*byte >= '0' && *byte <= '9') || ((*byte | 0x20) >= 'a' && (*byte | 0x20) <= 'z');
        end += snprintf(end, 4, is_plain || *byte == '-' || *byte == '.' || *byte == '_' ? "%c" : "%%%02X", *byte);
    }
    return end;
}

char *key_name_uri(const struct key_name *name, const unsigned char *public_key, size_t length) {
    enum { ROOM_FOR_PREFIXES = 64 };
    size_t base64_length = (length + 2) / 3 * 4;
    size_t values = length_of(name->token) + length_of(name->label) + name->id_length + base64_length;
    unsigned char *base64 = length <= INT_MAX ? OPENSSL_malloc(base64_length + 1) : NULL;
    char *uri = base64 != NULL ? OPENSSL_malloc(ROOM_FOR_PREFIXES + 3 * values) : NULL;
    if (uri != NULL) {
        EVP_EncodeBlock(base64, public_key, (int)length);
        char *end = stpcpy(uri, "pkcs11:type=private");
        end = put(end, ";token=", name->token, length_of(name->token));
        end = put(end, ";object=", name->label, length_of(name->label));
        end = put(end, ";id=", name->id, name->id_length);
        put(end, "?x-public-key=", base64, base64_length);
    }
    OPENSSL_free(base64);
    return uri;
}

/* MARK: libp11's other forms */

/* Moves `*text` past the prefix if it has it. */
static int skip(const char **text, const char *prefix) {
    if (strncmp(*text, prefix, strlen(prefix)) != 0) return 0;
    *text += strlen(prefix);
    return 1;
}

/* As in libp11, a last single digit is a byte of its own. No digits mean any key. */
static int take_hexadecimal_id(const char *text, struct key_name *name) {
    size_t digits = strlen(text);
    if (strspn(text, "0123456789abcdefABCDEF") != digits) return 0;
    if (digits == 0) return 1;
    name->id_length = (digits + 1) / 2;
    name->id = OPENSSL_zalloc(name->id_length);
    for (size_t index = 0; name->id != NULL && index < digits; index++) {
        unsigned char *byte = &name->id[index / 2];
        *byte = (unsigned char)(*byte << 4 | OPENSSL_hexchar2int((unsigned char)text[index]));
    }
    return name->id != NULL;
}

static int parse_libp11(const char *text, struct key_name *name) {
    if (key_name_is_uri(text)) return parse_uri(text, strlen(text), name);
    int has_slot = skip(&text, "slot_");
    if (has_slot && !take_slot(&text, name)) return 0;
    if (has_slot && !skip(&text, "-")) return text[0] == '\0';
    if (skip(&text, "label_")) return text[0] != '\0' && (name->label = OPENSSL_strdup(text)) != NULL;
    if (skip(&text, "id_")) return take_hexadecimal_id(text, name);
    if (has_slot || text[0] == '\0') return 0;
    if (strchr(text, ':') != NULL && !(take_slot(&text, name) && skip(&text, ":"))) return 0;
    return take_hexadecimal_id(text, name);
}

int key_name_parse_for_engine(const char *text, struct key_name *name) {
    *name = (struct key_name){.is_for_engine = 1};
    return finish(parse_libp11(text, name), name);
}
