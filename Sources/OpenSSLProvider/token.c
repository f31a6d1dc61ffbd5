/* SPDX-License-Identifier: Apache-2.0 */
#include "token.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/x509.h>
#include <string.h>

#include "credential.h"
#include "errors.h"
#include "module.h"

enum { MOST_SLOTS = 64, MOST_OF_ONE_NAME = 64 };

/* What is looked for. */
struct wanted {
    const struct key_name *name;
    EVP_PKEY *public_half;
};

/* MARK: Login */

static int has_credential_of_its_own(CK_FUNCTION_LIST *functions, CK_SLOT_ID slot) {
    CK_TOKEN_INFO info;
    return functions->C_GetTokenInfo(slot, &info) == CKR_OK && (info.flags & CKF_PROTECTED_AUTHENTICATION_PATH) != 0;
}

static int explain_login(const struct provider *provider, CK_RV result) {
    switch (result) {
        case CKR_PIN_INCORRECT:
        case CKR_PIN_LEN_RANGE:
            return raise_error(
                provider, ERROR_LOGIN,
                "the KMS does not accept the API key; correct CLOUDHSM_PIN, or api_key in the module's configuration");
        case CKR_PIN_LOCKED:
            return raise_error(
                provider, ERROR_LOGIN, "the KMS makes this app wait after wrong API keys; correct CLOUDHSM_PIN");
        default:
            return raise_error(
                provider, ERROR_LOGIN,
                "the KMS cannot be reached or is not trusted (0x%lx); `kmsctl doctor` finds the cause", result);
    }
}

/*
 * CLOUDHSM_PIN is for the first slot of the module's configuration, also while that has no token: no other KMS may get
 * it. The other slots, and the first without it, have an API key there.
 */
static int log_in(
    const struct provider *provider, CK_FUNCTION_LIST *functions, CK_SLOT_ID slot, CK_SESSION_HANDLE session) {
    enum { FIRST_SLOT = 1 };
    const char *pin = slot == FIRST_SLOT ? credential(provider) : "";
    if (pin == NULL) return 0;
    if (pin[0] == '\0' && !has_credential_of_its_own(functions, slot)) {
        return raise_error(
            provider, ERROR_LOGIN,
            "there is no API key; set CLOUDHSM_PIN (NGINX: also write `env CLOUDHSM_PIN;`), or api_key in the module's"
            " configuration");
    }
    CK_RV result = functions->C_Login(session, CKU_USER, pin[0] == '\0' ? NULL : (CK_BYTE *)pin, strlen(pin));
    return result == CKR_OK || result == CKR_USER_ALREADY_LOGGED_IN || explain_login(provider, result);
}

/* MARK: Search */

static int is_named(const struct key_name *name) { return name->label != NULL || name->id != NULL; }

/* Private keys with one or two further attributes. */
static CK_ULONG find_objects(
    CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session, const CK_ATTRIBUTE *attributes, CK_ULONG attribute_count,
    CK_OBJECT_HANDLE *objects, CK_ULONG most, CK_RV *result) {
    CK_OBJECT_CLASS private_key = CKO_PRIVATE_KEY;
    CK_ATTRIBUTE template[3] = {{CKA_CLASS, &private_key, sizeof private_key}};
    memcpy(template + 1, attributes, attribute_count * sizeof *attributes);
    CK_ULONG count = 0;
    *result = functions->C_FindObjectsInit(session, template, 1 + attribute_count);
    if (*result != CKR_OK) return 0;
    *result = functions->C_FindObjects(session, objects, most, &count);
    functions->C_FindObjectsFinal(session);
    return *result == CKR_OK ? count : 0;
}

static EVP_PKEY *read_public_half(
    const struct provider *provider, CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object) {
    CK_ATTRIBUTE info = {CKA_PUBLIC_KEY_INFO, NULL, 0};
    if (functions->C_GetAttributeValue(session, object, &info, 1) != CKR_OK) return NULL;
    if (info.ulValueLen == 0 || info.ulValueLen > 1 << 16) return NULL;
    info.pValue = OPENSSL_malloc(info.ulValueLen);
    if (info.pValue == NULL) return NULL;
    EVP_PKEY *key = NULL;
    if (functions->C_GetAttributeValue(session, object, &info, 1) == CKR_OK) {
        const unsigned char *der = info.pValue;
        key = d2i_PUBKEY_ex(NULL, &der, (long)info.ulValueLen, provider->library, NULL);
    }
    OPENSSL_free(info.pValue);
    return key;
}

/* One request, however many keys the KMS has. */
static CK_OBJECT_HANDLE find_by_name(
    const struct provider *provider, CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session, struct wanted *wanted,
    CK_RV *result) {
    CK_OBJECT_HANDLE objects[MOST_OF_ONE_NAME];
    const struct key_name *name = wanted->name;
    CK_ATTRIBUTE attributes[2];
    CK_ULONG count = 0;
    if (name->label != NULL) attributes[count++] = (CK_ATTRIBUTE){CKA_LABEL, name->label, strlen(name->label)};
    if (name->id != NULL) attributes[count++] = (CK_ATTRIBUTE){CKA_ID, name->id, name->id_length};
    count = find_objects(functions, session, attributes, count, objects, MOST_OF_ONE_NAME, result);
    for (CK_ULONG index = 0; index < count; index++) {
        EVP_PKEY *key = read_public_half(provider, functions, session, objects[index]);
        if (key == NULL) continue;
        if (wanted->public_half == NULL) {
            wanted->public_half = key;
            return objects[index];
        }
        int is_wanted = EVP_PKEY_eq(key, wanted->public_half) == 1;
        EVP_PKEY_free(key);
        if (is_wanted) return objects[index];
    }
    return CK_INVALID_HANDLE;
}

/*
 * The module lists all keys for this. RSA goes by the modulus, as not every KMS writes the rest of the structure
 * alike.
 */
static CK_OBJECT_HANDLE find_by_public_half(
    CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session, EVP_PKEY *public_half, CK_RV *result) {
    CK_OBJECT_HANDLE object = CK_INVALID_HANDLE;
    unsigned char *value = NULL;
    CK_ATTRIBUTE attribute = {CKA_PUBLIC_KEY_INFO, NULL, 0};
    BIGNUM *modulus = NULL;
    int length = -1;
    if (EVP_PKEY_get_bn_param(public_half, OSSL_PKEY_PARAM_RSA_N, &modulus)) {
        attribute.type = CKA_MODULUS;
        value = OPENSSL_malloc((size_t)BN_num_bytes(modulus));
        if (value != NULL) length = BN_bn2bin(modulus, value);
    } else {
        length = i2d_PUBKEY(public_half, &value);
    }
    BN_free(modulus);
    if (length > 0) {
        attribute.pValue = value;
        attribute.ulValueLen = (CK_ULONG)length;
        if (find_objects(functions, session, &attribute, 1, &object, 1, result) == 0) object = CK_INVALID_HANDLE;
    } else {
        *result = CKR_HOST_MEMORY;
    }
    OPENSSL_free(value);
    return object;
}

enum search_result { NOT_FOUND, FOUND, FAILED };

/* Labels are padded with spaces. */
static int is_token(CK_FUNCTION_LIST *functions, CK_SLOT_ID slot, const char *label) {
    CK_TOKEN_INFO info;
    size_t length = strlen(label);
    if (length > sizeof info.label || functions->C_GetTokenInfo(slot, &info) != CKR_OK) return 0;
    if (memcmp(info.label, label, length) != 0) return 0;
    while (length < sizeof info.label && info.label[length] == ' ') length++;
    return length == sizeof info.label;
}

/* Leaves the session open in `key` when the slot has the key. */
static enum search_result find_in_slot(
    const struct provider *provider, CK_FUNCTION_LIST *functions, CK_SLOT_ID slot, struct wanted *wanted,
    struct token_key *key) {
    CK_SESSION_HANDLE session;
    CK_RV result = functions->C_OpenSession(slot, CKF_SERIAL_SESSION, NULL, NULL, &session);
    if (result != CKR_OK) {
        raise_error(provider, ERROR_MODULE, "C_OpenSession returned 0x%lx", result);
        return FAILED;
    }
    CK_OBJECT_HANDLE object = CK_INVALID_HANDLE;
    int is_logged_in = log_in(provider, functions, slot, session);
    if (is_logged_in && is_named(wanted->name)) {
        object = find_by_name(provider, functions, session, wanted, &result);
    }
    if (is_logged_in && object == CK_INVALID_HANDLE && result == CKR_OK && wanted->public_half != NULL) {
        object = find_by_public_half(functions, session, wanted->public_half, &result);
    }
    if (object != CK_INVALID_HANDLE) {
        key->slot = slot;
        atomic_store(&key->object, object);
        atomic_store(&key->session, session);
        return FOUND;
    }
    functions->C_CloseSession(session);
    if (result != CKR_OK) explain_login(provider, result);
    return is_logged_in && result == CKR_OK ? NOT_FOUND : FAILED;
}

static int explain_missing_key(const struct provider *provider, const struct key_name *name) {
    if (!is_named(name)) {
        return raise_error(
            provider, ERROR_KEY,
            "the app sees no private key with the public half that the key file names; import the key, or let key and"
            " app share a group");
    }
    return raise_error(
        provider, ERROR_KEY,
        "the app sees no private key \"%s\"; `kmsctl key list` shows the names, and key and app must share a group",
        name->label != NULL ? name->label : "with this id");
}

static int list_slots(
    const struct provider *provider, CK_FUNCTION_LIST *functions, CK_SLOT_ID *slots, CK_ULONG *count) {
    CK_RV result = functions->C_GetSlotList(CK_TRUE, slots, count);
    if (result == CKR_CRYPTOKI_NOT_INITIALIZED) {
        if (!module_initialise(provider, functions)) return 0;
        result = functions->C_GetSlotList(CK_TRUE, slots, count);
    }
    if (result != CKR_OK) return raise_error(provider, ERROR_MODULE, "C_GetSlotList returned 0x%lx", result);
    if (*count > 0) return 1;
    return raise_error(
        provider, ERROR_MODULE,
        "the module does not know the address of the KMS; set api_endpoint in /etc/kms-pkcs11/kms-pkcs11.conf, or"
        " FORTANIX_API_ENDPOINT");
}

int token_find(
    const struct provider *provider, const struct key_name *name, EVP_PKEY **public_half, struct token_key *key) {
    CK_FUNCTION_LIST *functions = module_functions(provider);
    CK_SLOT_ID slots[MOST_SLOTS];
    CK_ULONG count = MOST_SLOTS;
    if (functions == NULL || !list_slots(provider, functions, slots, &count)) return 0;
    struct wanted wanted = {name, *public_half};
    enum search_result worst = NOT_FOUND;
    int has_token = 0;
    /* A slot that fails says why, which nobody needs to know when another one has the key. */
    errors_mark(provider);
    for (CK_ULONG index = 0; index < count; index++) {
        if (name->token != NULL && !is_token(functions, slots[index], name->token)) continue;
        has_token = 1;
        enum search_result result = find_in_slot(provider, functions, slots[index], &wanted, key);
        if (result == FOUND) {
            errors_drop(provider);
            *public_half = wanted.public_half;
            return 1;
        }
        if (result == FAILED) worst = FAILED;
    }
    errors_keep(provider);
    if (!has_token) {
        return raise_error(
            provider, ERROR_KEY,
            "no slot of the module has the label \"%.64s\"; write the key file anew with `kmsctl key reference NAME`",
            name->token);
    }
    return worst == FAILED ? 0 : explain_missing_key(provider, name);
}

int token_renew(
    const struct provider *provider, const struct key_name *name, EVP_PKEY *public_half, struct token_key *key) {
    struct token_key found = {0};
    if (!token_find(provider, name, &public_half, &found)) return 0;
    atomic_store(&key->object, atomic_load(&found.object));
    /* Of two threads that do this at once, the later one closes what the earlier one opened. */
    found.session = atomic_exchange(&key->session, atomic_load(&found.session));
    token_release(provider, &found);
    return 1;
}

void token_release(const struct provider *provider, struct token_key *key) {
    CK_FUNCTION_LIST *functions = module_functions(provider);
    if (functions == NULL) return;
    CK_SESSION_HANDLE idle = atomic_load(&key->idle);
    if (idle != CK_INVALID_HANDLE) functions->C_CloseSession(idle);
    functions->C_CloseSession(atomic_load(&key->session));
}
