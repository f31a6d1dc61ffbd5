/* SPDX-License-Identifier: Apache-2.0 */
/*
 * OpenSSL's signature operations with a key of the KMS. Beside each of them runs a verification of the default
 * provider with the same public half: it checks and keeps the settings, names the algorithm for requests and
 * certificates, and verifies when that is what the host wants.
 */
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/params.h>
#include <openssl/rsa.h>
#include <string.h>

#include "../errors.h"
#include "mechanism.h"

/* Names and numbers of newer OpenSSL versions, so that a build with the headers of 3.0 works with them. */
#ifndef OSSL_FUNC_SIGNATURE_SIGN_MESSAGE_INIT
#define OSSL_FUNC_SIGNATURE_SIGN_MESSAGE_INIT 27
#define OSSL_FUNC_SIGNATURE_VERIFY_MESSAGE_INIT 30
#endif
#define CONTEXT_STRING "context-string"

struct operation {
    const struct provider *provider;
    struct key *key;
    EVP_PKEY_CTX *settings;
    /* Owns `settings` in operations with a digest; NULL in others. */
    EVP_MD_CTX *verification;
    /* Of the message that is being signed. */
    EVP_MD_CTX *digest;
    /* A copy of the context string, because `settings` does not return it. */
    unsigned char *context;
    size_t context_length;
    int is_signing;
};

static void *new_operation(void *provider, const char *properties) {
    (void)properties;
    struct operation *operation = OPENSSL_zalloc(sizeof *operation);
    if (operation != NULL) operation->provider = provider;
    return operation;
}

static void end_settings(struct operation *operation) {
    if (operation->verification == NULL) EVP_PKEY_CTX_free(operation->settings);
    EVP_MD_CTX_free(operation->verification);
    operation->settings = NULL;
    operation->verification = NULL;
}

static void free_operation(void *data) {
    struct operation *operation = data;
    if (operation == NULL) return;
    end_settings(operation);
    EVP_MD_CTX_free(operation->digest);
    key_release(operation->key);
    OPENSSL_free(operation->context);
    OPENSSL_free(operation);
}

static int copy_verification(struct operation *operation, const EVP_MD_CTX *original) {
    operation->verification = EVP_MD_CTX_new();
    if (operation->verification == NULL || !EVP_MD_CTX_copy_ex(operation->verification, original)) return 0;
    operation->settings = EVP_MD_CTX_get_pkey_ctx(operation->verification);
    return 1;
}

static int store_context(struct operation *operation, const void *context, size_t length) {
    unsigned char *copy = length > 0 ? OPENSSL_memdup(context, length) : NULL;
    if (length > 0 && copy == NULL) return 0;
    OPENSSL_free(operation->context);
    operation->context = copy;
    operation->context_length = length;
    return 1;
}

static void *duplicate(void *data) {
    const struct operation *operation = data;
    struct operation *copy = new_operation((void *)operation->provider, NULL);
    if (copy == NULL) return NULL;
    if (operation->key != NULL) copy->key = key_retain(operation->key);
    copy->is_signing = operation->is_signing;
    int is_done = 1;
    if (operation->verification != NULL) {
        is_done = copy_verification(copy, operation->verification);
    } else if (operation->settings != NULL) {
        copy->settings = EVP_PKEY_CTX_dup(operation->settings);
        is_done = copy->settings != NULL;
    }
    if (is_done && operation->digest != NULL) {
        copy->digest = EVP_MD_CTX_new();
        is_done = copy->digest != NULL && EVP_MD_CTX_copy_ex(copy->digest, operation->digest);
    }
    if (is_done && store_context(copy, operation->context, operation->context_length)) return copy;
    free_operation(copy);
    return NULL;
}

/* MARK: Settings */

static int takes_context(const struct operation *operation) {
    return operation != NULL && operation->key != NULL && key_kinds[operation->key->kind].takes_context;
}

static int has_value(const OSSL_PARAM *parameter, int expected) {
    int value;
    return OSSL_PARAM_get_int(parameter, &value) && value == expected;
}

/* Whether the KMS signs as the parameter says. Ignoring it would give another signature than the program asked for. */
static int is_supported(const struct operation *operation, const OSSL_PARAM *parameter) {
    const char *name = parameter->key;
    if (strcmp(name, CONTEXT_STRING) == 0) return takes_context(operation);
    if (strcmp(name, "deterministic") == 0 || strcmp(name, "mu") == 0) return has_value(parameter, 0);
    if (strcmp(name, "message-encoding") == 0) return has_value(parameter, 1);
    return strcmp(name, "instance") != 0 && strcmp(name, "nonce-type") != 0 && strcmp(name, "test-entropy") != 0;
}

/* A verification runs in the default provider, so it has no such limits. */
static int refuse_unsupported(const struct operation *operation, const OSSL_PARAM parameters[]) {
    for (const OSSL_PARAM *parameter = parameters; operation->is_signing && parameter->key != NULL; parameter++) {
        if (is_supported(operation, parameter)) continue;
        raise_error(operation->provider, ERROR_SIGNATURE, "the KMS does not support \"%s\"; omit it", parameter->key);
        return 1;
    }
    return 0;
}

/* The default provider has checked the parameter's type and length. */
static int read_context(struct operation *operation, const OSSL_PARAM parameters[]) {
    const OSSL_PARAM *context = OSSL_PARAM_locate_const(parameters, CONTEXT_STRING);
    return context == NULL || store_context(operation, context->data, context->data_size);
}

/* As in the default provider, an operation that is initialised again keeps its context string. */
static int restore_context(const struct operation *operation) {
    const OSSL_PARAM parameters[] = {
        OSSL_PARAM_octet_string(CONTEXT_STRING, operation->context, operation->context_length), OSSL_PARAM_END};
    return operation->context_length == 0 || EVP_PKEY_CTX_set_params(operation->settings, parameters) > 0;
}

/*
 * A KMS signs PSS with a salt as long as the digest. So that is the default, as it is OpenSSL's own since 3.1, and not
 * the longest salt. A verification keeps OpenSSL's default, which accepts any salt.
 */
static int choose_salt(struct operation *operation, const OSSL_PARAM parameters[]) {
    int padding = 0, salt = RSA_PSS_SALTLEN_DIGEST;
    if (OSSL_PARAM_locate_const(parameters, OSSL_SIGNATURE_PARAM_PAD_MODE) == NULL) return 1;
    if (OSSL_PARAM_locate_const(parameters, OSSL_SIGNATURE_PARAM_PSS_SALTLEN) != NULL) return 1;
    /* OpenSSL's functions for these two would search their tables first. */
    OSSL_PARAM asked[] = {OSSL_PARAM_int(OSSL_SIGNATURE_PARAM_PAD_MODE, &padding), OSSL_PARAM_END};
    const OSSL_PARAM told[] = {OSSL_PARAM_int(OSSL_SIGNATURE_PARAM_PSS_SALTLEN, &salt), OSSL_PARAM_END};
    if (EVP_PKEY_CTX_get_params(operation->settings, asked) <= 0) return 0;
    return padding != RSA_PKCS1_PSS_PADDING || EVP_PKEY_CTX_set_params(operation->settings, told) > 0;
}

static int set_parameters(void *data, const OSSL_PARAM parameters[]) {
    struct operation *operation = data;
    if (parameters == NULL || parameters[0].key == NULL) return 1;
    if (operation->settings == NULL || refuse_unsupported(operation, parameters)) return 0;
    if (EVP_PKEY_CTX_set_params(operation->settings, parameters) <= 0) return 0;
    if (takes_context(operation)) return read_context(operation, parameters);
    return !operation->is_signing || operation->key->kind != KEY_RSA || choose_salt(operation, parameters);
}

static int get_parameters(void *data, OSSL_PARAM parameters[]) {
    const struct operation *operation = data;
    return operation->settings != NULL && EVP_PKEY_CTX_get_params(operation->settings, parameters) > 0;
}

static const OSSL_PARAM *settable(void *operation, void *provider) {
    (void)provider;
    static const OSSL_PARAM with_context[] = {
        OSSL_PARAM_octet_string(CONTEXT_STRING, NULL, 0), OSSL_PARAM_int("deterministic", NULL),
        OSSL_PARAM_int("mu", NULL), OSSL_PARAM_int("message-encoding", NULL), OSSL_PARAM_END};
    if (takes_context(operation)) return with_context;
    static const OSSL_PARAM parameters[] = {
        OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_DIGEST, NULL, 0),
        OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_PROPERTIES, NULL, 0),
        OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_PAD_MODE, NULL, 0),
        OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_PSS_SALTLEN, NULL, 0),
        OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_MGF1_DIGEST, NULL, 0),
        OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_MGF1_PROPERTIES, NULL, 0),
        OSSL_PARAM_END};
    return parameters;
}

static const OSSL_PARAM *gettable(void *operation, void *provider) {
    (void)operation, (void)provider;
    static const OSSL_PARAM parameters[] = {
        OSSL_PARAM_octet_string(OSSL_SIGNATURE_PARAM_ALGORITHM_ID, NULL, 0),
        OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_DIGEST, NULL, 0),
        OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_PAD_MODE, NULL, 0),
        OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_PSS_SALTLEN, NULL, 0),
        OSSL_PARAM_utf8_string(OSSL_SIGNATURE_PARAM_MGF1_DIGEST, NULL, 0),
        OSSL_PARAM_END};
    return parameters;
}

/* MARK: Beginning */

enum purpose { SIGN, VERIFY, RECOVER };

/* Without a key the operation goes on with the one that it has. */
static int take_key(struct operation *operation, enum purpose purpose, void *key) {
    operation->is_signing = purpose == SIGN;
    if (key != NULL) {
        key_release(operation->key);
        operation->key = key_retain(key);
        key_settle(key);
    }
    end_settings(operation);
    return operation->key != NULL && operation->key->public_half != NULL;
}

static int begin(struct operation *operation, enum purpose purpose, void *key, const OSSL_PARAM parameters[]) {
    if (!take_key(operation, purpose, key)) return 0;
    operation->settings =
        EVP_PKEY_CTX_new_from_pkey(operation->provider->library, operation->key->public_half, NULL);
    int (*init)(EVP_PKEY_CTX *) = purpose == RECOVER ? EVP_PKEY_verify_recover_init : EVP_PKEY_verify_init;
    return operation->settings != NULL && init(operation->settings) > 0 && set_parameters(operation, parameters);
}

/* Returns what the operation is a copy of, or NULL. */
static const struct pattern *begin_with_digest(
    struct operation *operation, enum purpose purpose, const char *name, void *key, const OSSL_PARAM parameters[]) {
    if (!take_key(operation, purpose, key)) return NULL;
    const struct pattern *pattern =
        patterns_find(&operation->key->patterns, operation->provider->library, operation->key->public_half, name);
    int is_done =
        pattern != NULL && copy_verification(operation, pattern->verification) && restore_context(operation) &&
        set_parameters(operation, parameters);
    return is_done ? pattern : NULL;
}

static int can_sign(const struct operation *operation) {
    if (operation->key->is_private) return 1;
    if (operation->key->is_placeholder) {
        return raise_error(
            operation->provider, ERROR_REFERENCE,
            "the key file is an HSM's fake PEM file, and OpenSSL has read it as a real key; list our provider after"
            " `default`, under the name kms");
    }
    return raise_error(operation->provider, ERROR_SIGNATURE, "this is a public key, which cannot sign");
}

/* MARK: Signing */

static int sign_init(void *data, void *key, const OSSL_PARAM parameters[]) {
    return begin(data, SIGN, key, parameters) && can_sign(data);
}

static int sign(
    void *data, unsigned char *signature, size_t *length, size_t size, const unsigned char *input,
    size_t input_length) {
    struct operation *operation = data;
    int most = EVP_PKEY_get_size(operation->key->public_half);
    if (most <= 0) return 0;
    if (signature == NULL) {
        *length = (size_t)most;
        return 1;
    }
    struct signing_request request = {
        .key = operation->key,
        .input = input,
        .input_length = input_length,
        .context = operation->context,
        .context_length = operation->context_length,
        .signature = signature,
        .signature_size = size < (size_t)most ? size : (size_t)most};
    return mechanism_sign(request, operation->settings, length);
}

static int digest_sign_init(void *data, const char *name, void *key, const OSSL_PARAM parameters[]) {
    struct operation *operation = data;
    const struct pattern *pattern = begin_with_digest(operation, SIGN, name, key, parameters);
    if (pattern == NULL || !can_sign(operation)) return 0;
    if (operation->digest == NULL) operation->digest = EVP_MD_CTX_new();
    return operation->digest != NULL && EVP_DigestInit_ex2(operation->digest, pattern->digest, NULL);
}

static int digest_sign_update(void *data, const unsigned char *message, size_t length) {
    const struct operation *operation = data;
    return operation->digest != NULL && EVP_DigestUpdate(operation->digest, message, length);
}

static int digest_sign_final(void *data, unsigned char *signature, size_t *length, size_t size) {
    const struct operation *operation = data;
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned digest_length = 0;
    if (signature != NULL &&
        (operation->digest == NULL || !EVP_DigestFinal_ex(operation->digest, digest, &digest_length))) {
        return 0;
    }
    return sign(data, signature, length, size, digest, digest_length);
}

/* Spares OpenSSL a copy of the operation for each handshake. */
static int digest_sign(
    void *data, unsigned char *signature, size_t *length, size_t size, const unsigned char *message,
    size_t message_length) {
    if (signature != NULL && !digest_sign_update(data, message, message_length)) return 0;
    return digest_sign_final(data, signature, length, size);
}

/* For keys that sign whole messages. */
static int message_sign_init(void *data, const char *name, void *key, const OSSL_PARAM parameters[]) {
    return begin_with_digest(data, SIGN, name, key, parameters) != NULL && can_sign(data);
}

/* MARK: Verification */

static int verify_init(void *data, void *key, const OSSL_PARAM parameters[]) {
    return begin(data, VERIFY, key, parameters);
}

static int verify(
    void *data, const unsigned char *signature, size_t length, const unsigned char *input, size_t input_length) {
    const struct operation *operation = data;
    return EVP_PKEY_verify(operation->settings, signature, length, input, input_length) > 0;
}

static int recover_init(void *data, void *key, const OSSL_PARAM parameters[]) {
    return begin(data, RECOVER, key, parameters);
}

static int recover(
    void *data, unsigned char *output, size_t *length, size_t size, const unsigned char *signature,
    size_t signature_length) {
    const struct operation *operation = data;
    *length = size;
    return EVP_PKEY_verify_recover(operation->settings, output, length, signature, signature_length) > 0;
}

static int digest_verify_init(void *data, const char *name, void *key, const OSSL_PARAM parameters[]) {
    return begin_with_digest(data, VERIFY, name, key, parameters) != NULL;
}

static int digest_verify_update(void *data, const unsigned char *message, size_t length) {
    const struct operation *operation = data;
    return EVP_DigestVerifyUpdate(operation->verification, message, length) > 0;
}

static int digest_verify_final(void *data, const unsigned char *signature, size_t length) {
    const struct operation *operation = data;
    return EVP_DigestVerifyFinal(operation->verification, signature, length) > 0;
}

static int message_verify(
    void *data, const unsigned char *signature, size_t length, const unsigned char *message, size_t message_length) {
    const struct operation *operation = data;
    return EVP_DigestVerify(operation->verification, signature, length, message, message_length) > 0;
}

#define OPERATION \
    DISPATCH(OSSL_FUNC_SIGNATURE_NEWCTX, new_operation), DISPATCH(OSSL_FUNC_SIGNATURE_FREECTX, free_operation), \
        DISPATCH(OSSL_FUNC_SIGNATURE_DUPCTX, duplicate), DISPATCH(OSSL_FUNC_SIGNATURE_SET_CTX_PARAMS, set_parameters), \
        DISPATCH(OSSL_FUNC_SIGNATURE_SETTABLE_CTX_PARAMS, settable), \
        DISPATCH(OSSL_FUNC_SIGNATURE_GET_CTX_PARAMS, get_parameters), \
        DISPATCH(OSSL_FUNC_SIGNATURE_GETTABLE_CTX_PARAMS, gettable)

#define WITH_DIGEST \
    DISPATCH(OSSL_FUNC_SIGNATURE_SIGN_INIT, sign_init), DISPATCH(OSSL_FUNC_SIGNATURE_SIGN, sign), \
        DISPATCH(OSSL_FUNC_SIGNATURE_DIGEST_SIGN_INIT, digest_sign_init), \
        DISPATCH(OSSL_FUNC_SIGNATURE_DIGEST_SIGN_UPDATE, digest_sign_update), \
        DISPATCH(OSSL_FUNC_SIGNATURE_DIGEST_SIGN_FINAL, digest_sign_final), \
        DISPATCH(OSSL_FUNC_SIGNATURE_DIGEST_SIGN, digest_sign), \
        DISPATCH(OSSL_FUNC_SIGNATURE_VERIFY_INIT, verify_init), DISPATCH(OSSL_FUNC_SIGNATURE_VERIFY, verify), \
        DISPATCH(OSSL_FUNC_SIGNATURE_DIGEST_VERIFY_INIT, digest_verify_init), \
        DISPATCH(OSSL_FUNC_SIGNATURE_DIGEST_VERIFY_UPDATE, digest_verify_update), \
        DISPATCH(OSSL_FUNC_SIGNATURE_DIGEST_VERIFY_FINAL, digest_verify_final)

const OSSL_DISPATCH rsa_signature[] = {
    OPERATION, WITH_DIGEST, DISPATCH(OSSL_FUNC_SIGNATURE_VERIFY_RECOVER_INIT, recover_init),
    DISPATCH(OSSL_FUNC_SIGNATURE_VERIFY_RECOVER, recover), DISPATCH_END};
const OSSL_DISPATCH ecdsa_signature[] = {OPERATION, WITH_DIGEST, DISPATCH_END};

/* EVP_PKEY_sign_message_init and its twin, since OpenSSL 3.4. */
static int sign_message_init(void *data, void *key, const OSSL_PARAM parameters[]) {
    return message_sign_init(data, NULL, key, parameters);
}

static int verify_message_init(void *data, void *key, const OSSL_PARAM parameters[]) {
    return digest_verify_init(data, NULL, key, parameters);
}

/* An older OpenSSL 3 rejects a table that has `sign` or `verify` without this. */
static int refuse_digest(void *data, void *key, const OSSL_PARAM parameters[]) {
    (void)key, (void)parameters;
    const struct operation *operation = data;
    return raise_error(operation->provider, ERROR_SIGNATURE, "this key signs the whole message, not its digest");
}

const OSSL_DISPATCH message_signature[] = {
    OPERATION,
    DISPATCH(OSSL_FUNC_SIGNATURE_DIGEST_SIGN_INIT, message_sign_init),
    DISPATCH(OSSL_FUNC_SIGNATURE_DIGEST_SIGN, sign),
    DISPATCH(OSSL_FUNC_SIGNATURE_DIGEST_VERIFY_INIT, digest_verify_init),
    DISPATCH(OSSL_FUNC_SIGNATURE_DIGEST_VERIFY, message_verify),
    DISPATCH(OSSL_FUNC_SIGNATURE_SIGN_MESSAGE_INIT, sign_message_init),
    DISPATCH(OSSL_FUNC_SIGNATURE_SIGN_INIT, refuse_digest),
    DISPATCH(OSSL_FUNC_SIGNATURE_SIGN, sign),
    DISPATCH(OSSL_FUNC_SIGNATURE_VERIFY_MESSAGE_INIT, verify_message_init),
    DISPATCH(OSSL_FUNC_SIGNATURE_VERIFY_INIT, refuse_digest),
    DISPATCH(OSSL_FUNC_SIGNATURE_VERIFY, message_verify),
    DISPATCH_END};
