/* SPDX-License-Identifier: Apache-2.0 */
/* Keys by their name in the KMS, wherever a program takes the address of one: `kms:NAME`. */
#include <openssl/core_names.h>
#include <openssl/core_object.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/params.h>
#include <openssl/store.h>
#include <openssl/x509.h>
#include <string.h>

#include "../errors.h"
#include "../host_version.h"
#include "../key.h"
#include "../public_key.h"
#include "store.h"

static const char scheme[] = "kms:";

struct address {
    const struct provider *provider;
    int is_loaded;
    /* An OSSL_STORE_INFO_ type, or 0: then the public key follows the private key, as BIND needs it. */
    int expected;
    struct key *next;
    int is_invalid;
    struct key_name name;
};

static void *open_address(void *provider, const char *uri) {
    if (strncmp(uri, scheme, strlen(scheme)) != 0 || uri[strlen(scheme)] == '\0') {
        raise_error(provider, ERROR_KEY, "the key name is missing; write kms:NAME");
        return NULL;
    }
    struct address *address = OPENSSL_zalloc(sizeof *address);
    if (address == NULL) return NULL;
    address->provider = provider;
    address->name.label = OPENSSL_strdup(uri + strlen(scheme));
    if (address->name.label != NULL) return address;
    OPENSSL_free(address);
    return NULL;
}

static struct key *public_key_of(struct key *key) {
    struct key *copy = key_new(key->provider, key->kind);
    if (copy == NULL) return NULL;
    if (EVP_PKEY_up_ref(key->public_half)) copy->public_half = key->public_half;
    copy->pair = key_retain(key);
    return copy;
}

static int hand_over_certificate(struct key *key, OSSL_CALLBACK *callback, void *argument) {
    int type = OSSL_OBJECT_CERT;
    size_t length = 0;
    unsigned char *der = token_certificate(key->provider, &key->private_half, key->public_half, &length);
    const OSSL_PARAM found[] = {
        OSSL_PARAM_int(OSSL_OBJECT_PARAM_TYPE, &type), OSSL_PARAM_octet_string(OSSL_OBJECT_PARAM_DATA, der, length),
        OSSL_PARAM_END};
    int result = der != NULL && callback(found, argument);
    if (der == NULL) {
        raise_error(key->provider, ERROR_KEY, "the key has no certificate; import one, or use the setting certificates");
    }
    OPENSSL_free(der);
    key_release(key);
    return result;
}

/* Gives OpenSSL what a key file would contain. */
static int hand_over_encoded(const struct key *key, OSSL_CALLBACK *callback, void *argument) {
    int type = OSSL_OBJECT_PKEY;
    size_t length = 0;
    unsigned char *der = NULL;
    if (key->is_private) {
        der = reference_write(&key->name, key->public_half, &length);
    } else {
        length = (size_t)i2d_PUBKEY(key->public_half, &der);
    }
    const char *kind = key_kinds[key->kind].name;
    const OSSL_PARAM found[] = {
        OSSL_PARAM_int(OSSL_OBJECT_PARAM_TYPE, &type),
        OSSL_PARAM_utf8_string(OSSL_OBJECT_PARAM_DATA_TYPE, (char *)kind, strlen(kind)),
        OSSL_PARAM_octet_string(OSSL_OBJECT_PARAM_DATA, der, length), OSSL_PARAM_END};
    int result = der != NULL && callback(found, argument);
    OPENSSL_free(der);
    return result;
}

/* OpenSSL before 3.0.4 refuses a store's key if the default provider has the same algorithm (openssl#17531). */
static int hand_over_key(struct key *key, OSSL_CALLBACK *callback, void *argument) {
    int result = key_hand_over(key_retain(key), callback, argument);
    if (!result && host_version_precedes_3_0(4)) result = hand_over_encoded(key, callback, argument);
    key_release(key);
    return result;
}

static int load(
    void *data, OSSL_CALLBACK *callback, void *argument, OSSL_PASSPHRASE_CALLBACK *passphrase,
    void *passphrase_argument) {
    (void)passphrase, (void)passphrase_argument;
    struct address *address = data;
    struct key *next = address->next;
    address->next = NULL;
    if (next != NULL) return hand_over_key(next, callback, argument);
    address->is_loaded = 1;
    if (address->is_invalid) {
        /* The key ID can contain a PIN, so the message does not repeat it. */
        return raise_error(
            address->provider, ERROR_KEY_ID,
            "the engine's key ID is invalid; write label_NAME, id_HEX, slot_1-label_NAME or a pkcs11: URI, as"
            " `kmsctl key show NAME` prints it; each attribute of a URI must be spelled as in RFC 7512, and occur"
            " once");
    }
    struct reference reference = {.name = address->name};
    address->name = (struct key_name){0};
    if (reference.name.public_key != NULL) {
        reference.public_half =
            public_key_read(address->provider->library, reference.name.public_key, reference.name.public_key_length);
    }
    if (reference.name.public_key != NULL && reference.public_half == NULL) {
        reference_clear(&reference);
        return raise_error(address->provider, ERROR_KEY_ID, "the URI's x-public-key is not a public key; omit it");
    }
    struct key *key = key_find(address->provider, &reference);
    if (key == NULL) return 0;
    if (address->expected == OSSL_STORE_INFO_CERT) return hand_over_certificate(key, callback, argument);
    /* OpenSSL skips an object that it does not expect. */
    if (address->expected == 0 || address->expected == OSSL_STORE_INFO_PUBKEY) address->next = public_key_of(key);
    return hand_over_key(key, callback, argument);
}

static int is_at_end(void *data) {
    const struct address *address = data;
    return address->is_loaded && address->next == NULL;
}

static int close_address(void *data) {
    struct address *address = data;
    if (address->next != NULL) key_release(address->next);
    key_name_clear(&address->name);
    OPENSSL_free(address);
    return 1;
}

static const OSSL_PARAM *settable(void *provider) {
    (void)provider;
    static const OSSL_PARAM parameters[] = {
        OSSL_PARAM_utf8_string(STORE_ENGINE_KEY, NULL, 0), OSSL_PARAM_utf8_string(STORE_ENGINE_PIN, NULL, 0),
        OSSL_PARAM_int(OSSL_STORE_PARAM_EXPECT, NULL), OSSL_PARAM_END};
    return parameters;
}

static const char *text_of(const OSSL_PARAM parameters[], const char *name) {
    const OSSL_PARAM *parameter = OSSL_PARAM_locate_const(parameters, name);
    const char *text = NULL;
    return parameter != NULL && OSSL_PARAM_get_utf8_string_ptr(parameter, &text) ? text : NULL;
}

/* A PIN in the key's URI takes precedence over the engine's. */
static int set_parameters(void *address, const OSSL_PARAM parameters[]) {
    struct key_name *name = &((struct address *)address)->name;
    const char *key_id = text_of(parameters, STORE_ENGINE_KEY), *pin = text_of(parameters, STORE_ENGINE_PIN);
    const OSSL_PARAM *expected = OSSL_PARAM_locate_const(parameters, OSSL_STORE_PARAM_EXPECT);
    if (expected != NULL && !OSSL_PARAM_get_int(expected, &((struct address *)address)->expected)) return 0;
    if (key_id == NULL) return 1;
    key_name_clear(name);
    ((struct address *)address)->is_invalid = !key_name_parse_for_engine(key_id, name);
    if (((struct address *)address)->is_invalid || name->pin != NULL || pin == NULL || pin[0] == '\0') return 1;
    name->pin = OPENSSL_strdup(pin);
    return name->pin != NULL;
}

const OSSL_DISPATCH key_store[] = {
    DISPATCH(OSSL_FUNC_STORE_OPEN, open_address),
    DISPATCH(OSSL_FUNC_STORE_LOAD, load),
    DISPATCH(OSSL_FUNC_STORE_EOF, is_at_end),
    DISPATCH(OSSL_FUNC_STORE_CLOSE, close_address),
    DISPATCH(OSSL_FUNC_STORE_SETTABLE_CTX_PARAMS, settable),
    DISPATCH(OSSL_FUNC_STORE_SET_CTX_PARAMS, set_parameters),
    DISPATCH_END};
