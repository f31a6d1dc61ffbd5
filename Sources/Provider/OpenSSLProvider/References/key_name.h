/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_KEY_NAME_H
#define KMS_KEY_NAME_H

#include <stddef.h>

/* The attributes of a URI that select a token, apart from its label and slot ID. */
enum token_trait {
    TRAIT_SERIAL,
    TRAIT_MODEL,
    TRAIT_MANUFACTURER,
    TRAIT_SLOT_DESCRIPTION,
    TRAIT_SLOT_MANUFACTURER,
    TRAIT_LIBRARY_DESCRIPTION,
    TRAIT_LIBRARY_MANUFACTURER,
    TRAIT_LIBRARY_VERSION,
    TRAIT_COUNT
};

/* How a program names a private key. What it leaves out is NULL or 0. */
struct key_name {
    char *token;
    char *traits[TRAIT_COUNT];
    unsigned long slot;
    char *label;
    unsigned char *id;
    size_t id_length;
    /* The DER SubjectPublicKeyInfo that a key reference carries. */
    unsigned char *public_key;
    size_t public_key_length;
    /* The name was given to the engine. Only such a name has a PIN, or can name only a token. */
    int is_for_engine;
    char *pin;
    /* The label also means the keys that had it before a rotation. */
    int means_any_version;
};

/* Whether the name has an attribute that selects a token. */
int key_name_selects_token(const struct key_name *name);

int key_name_is_uri(const char *text);

/*
 * Parses the URI of a key reference (RFC 7512). Returns 0 when the text is no such URI, names no private key, or memory
 * is short.
 */
int key_name_parse(const char *uri, size_t length, struct key_name *name);

/*
 * Parses a key ID of libp11's engine: label_NAME, id_HEX, HEX, SLOT:HEX, slot_SLOT-label_NAME, slot_SLOT-id_HEX, or a
 * URI, which can have pin-value or pin-source. Each can omit the key. Returns 0 for invalid text, or without memory.
 */
int key_name_parse_for_engine(const char *text, struct key_name *name);

/*
 * The URI of a key reference with this DER public key. It never has a PIN. The result is for OPENSSL_free; NULL: out of
 * memory.
 */
char *key_name_uri(const struct key_name *name, const unsigned char *public_key, size_t length);

/* The decoded value of a URI's attribute `name=value`, for OPENSSL_clear_free. NULL: it is no text, or memory is short. */
char *key_name_attribute_text(const char *attribute, size_t length);

void key_name_clear(struct key_name *name);

#endif
