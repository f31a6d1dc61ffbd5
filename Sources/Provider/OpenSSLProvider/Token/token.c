/* SPDX-License-Identifier: Apache-2.0 */
#include "token.h"

#include <openssl/async.h>
#include <openssl/x509.h>
#include <string.h>

#include "module.h"
#include "observer.h"
#include "../public_key.h"
#include "token_choice.h"
#include "token_login.h"
#include "token_search.h"

/* The arguments and results of one lookup. */
struct lookup {
    const struct provider *provider;
    CK_FUNCTION_LIST *functions;
    const struct key_name *name;
    EVP_PKEY **public_half;
    struct token_key *key;
    /* NULL if the lookup must not be postponed. */
    const struct kms_loading *loading;
    int is_for_signature;
};

static const struct token_status success = {TOKEN_OK, CKR_OK};

/* Asks the module whether the lookup can wait for the first signature. If so, the public half is set. */
static int postpone(const struct lookup *lookup, CK_SLOT_ID slot) {
    const struct key_name *name = lookup->name;
    if (lookup->loading == NULL || name->means_any_version || (name->label == NULL && name->id == NULL)) return 0;
    /* On the heap, because lookups also run on small stacks. */
    enum { MAX_PUBLIC_KEY = 8192 };
    CK_BYTE *found = OPENSSL_malloc(MAX_PUBLIC_KEY);
    if (found == NULL) return 0;
    struct kms_key_load load = {
        .label = name->label,
        .id = name->id,
        .id_length = name->id_length,
        .public_key = name->public_key,
        .public_key_length = name->public_key_length,
        .flags = name->is_for_engine ? KMS_LOAD_LATEST : 0,
        .found = found,
        .found_length = MAX_PUBLIC_KEY};
    int can_postpone = lookup->loading->can_postpone(slot, &load);
    if (can_postpone && *lookup->public_half == NULL) {
        *lookup->public_half = public_key_read(lookup->provider->library, found, load.found_length);
    }
    OPENSSL_free(found);
    if (!can_postpone || *lookup->public_half == NULL) return 0;
    atomic_store(&lookup->key->slot, slot);
    return 1;
}

static struct token_status find_in_slot(const struct lookup *lookup, CK_SLOT_ID slot, CK_ULONG position) {
    CK_FUNCTION_LIST *functions = lookup->functions;
    CK_SESSION_HANDLE session;
    CK_RV code = functions->C_OpenSession(slot, CKF_SERIAL_SESSION, NULL, NULL, &session);
    if (code != CKR_OK) return (struct token_status){TOKEN_MODULE_FAILED, code};
    struct token_status login = token_login(functions, slot, session, lookup->name);
    if (login.kind != TOKEN_OK) {
        functions->C_CloseSession(session);
        return login;
    }
    CK_OBJECT_HANDLE object;
    struct token_status search =
        token_search(lookup->provider, functions, session, lookup->name, lookup->public_half, &object);
    token_keep_login(functions, position, session);
    if (search.kind != TOKEN_OK) return search;
    atomic_store(&lookup->key->slot, slot);
    atomic_store(&lookup->key->object, object);
    return success;
}

/* During an outage, a signature can do without the lookup if the slot has a fallback. */
static int use_placeholder(const struct lookup *lookup, CK_SLOT_ID slot) {
    const struct kms_loading *loading = module_loading();
    if (!lookup->is_for_signature || loading == NULL || atomic_load(&lookup->key->is_refused)) return 0;
    unsigned char *der = NULL;
    int length = i2d_PUBKEY(*lookup->public_half, &der);
    if (length <= 0) return 0;
    struct kms_key_load key = {
        .label = lookup->name->label,
        .id = lookup->name->id,
        .id_length = lookup->name->id_length,
        .public_key = der,
        .public_key_length = (CK_ULONG)length};
    CK_OBJECT_HANDLE object = loading->get_placeholder(slot, &key);
    OPENSSL_free(der);
    if (object == CK_INVALID_HANDLE) return 0;
    atomic_store(&lookup->key->slot, slot);
    atomic_store(&lookup->key->object, object);
    return 1;
}

static struct token_status find_or_postpone(const struct lookup *lookup, CK_SLOT_ID slot, CK_ULONG position) {
    CK_RV code = observer_refresh(slot, position);
    if (code != CKR_OK) return (struct token_status){TOKEN_LOGIN_FAILED, code};
    if (postpone(lookup, slot) || use_placeholder(lookup, slot)) return success;
    struct token_status status = find_in_slot(lookup, slot, position);
    if (status.code != CKR_DEVICE_ERROR) return status;
    return postpone(lookup, slot) || use_placeholder(lookup, slot) ? success : status;
}

static CK_RV list_slots(CK_FUNCTION_LIST *functions, CK_SLOT_ID *slots, CK_ULONG *count) {
    CK_RV code = functions->C_GetSlotList(CK_TRUE, slots, count);
    if (code != CKR_CRYPTOKI_NOT_INITIALIZED) return code;
    /* Another user of the module in this process has called C_Finalize. */
    code = module_initialise(functions);
    return code == CKR_OK ? functions->C_GetSlotList(CK_TRUE, slots, count) : code;
}

/* Writes the positions of the slots that the name selects, and returns their number. */
static CK_ULONG choose_slots(const struct lookup *lookup, const CK_SLOT_ID *slots, CK_ULONG count, CK_BYTE *positions) {
    CK_ULONG chosen = 0;
    for (CK_ULONG position = 0; position < count; position++) {
        if (token_is_chosen(lookup->functions, slots, count, slots[position], lookup->name)) {
            positions[chosen++] = (CK_BYTE)position;
        }
    }
    return chosen;
}

/* A slot's failure is reported only if no other slot has the key. */
static struct token_status find(const struct lookup *lookup) {
    const struct key_name *name = lookup->name;
    CK_SLOT_ID slots[MAX_SLOTS];
    CK_BYTE positions[MAX_SLOTS];
    CK_ULONG count = MAX_SLOTS;
    CK_RV code = list_slots(lookup->functions, slots, &count);
    if (code != CKR_OK) return (struct token_status){TOKEN_MODULE_FAILED, code};
    CK_ULONG chosen = choose_slots(lookup, slots, count, positions);
    if (chosen > 1 && name->label == NULL && name->id == NULL && *lookup->public_half == NULL) {
        return (struct token_status){TOKEN_SEVERAL_KEYS, CKR_OK};
    }
    struct token_status result = {count > 0 ? TOKEN_NO_SLOT : TOKEN_NO_ENDPOINT, CKR_OK};
    /* The slots that were searched move to the start of the list. */
    CK_ULONG searched = 0;
    for (; searched < chosen && result.kind != TOKEN_OK; searched++) {
        slots[searched] = slots[positions[searched]];
        struct token_status status = find_or_postpone(lookup, slots[searched], positions[searched]);
        if (status.kind == TOKEN_OK || result.kind == TOKEN_NO_SLOT || result.kind == TOKEN_NO_KEY) result = status;
    }
    if (result.code != CKR_DEVICE_ERROR) atomic_store(&lookup->key->is_refused, result.kind != TOKEN_OK);
    if (lookup->loading == NULL) return result;
    return observer_report(lookup->provider, name, *lookup->public_half, slots, searched, result);
}

int token_load(
    const struct provider *provider, const struct key_name *name, EVP_PKEY **public_half, struct token_key *key) {
    struct lookup lookup = {provider, module_functions(provider), name, public_half, key, NULL, 0};
    if (lookup.functions == NULL) return 0;
    if (ASYNC_get_current_job() != NULL) {
        /* A server loads this key during a handshake. A lookup would block it here, but not with the signature. */
        if (name->public_key != NULL) return 1;
    } else if (name->label != NULL || name->id != NULL || name->is_for_engine) {
        lookup.loading = module_loading();
    }
    struct token_status status = find(&lookup);
    return status.kind == TOKEN_OK || token_status_explain(provider, name, status);
}

struct token_status token_find(
    const struct provider *provider, CK_FUNCTION_LIST *functions, const struct key_name *name, EVP_PKEY *public_half,
    struct token_key *key) {
    return find(&(struct lookup){provider, functions, name, &public_half, key, NULL, 1});
}

char *token_label(const struct provider *provider, const struct token_key *key) {
    CK_FUNCTION_LIST *functions = module_functions(provider);
    CK_SESSION_HANDLE session;
    if (functions == NULL ||
        functions->C_OpenSession(atomic_load(&key->slot), CKF_SERIAL_SESSION, NULL, NULL, &session) != CKR_OK) {
        return NULL;
    }
    char text[1024];
    CK_ATTRIBUTE label = {CKA_LABEL, text, sizeof text};
    CK_RV code = functions->C_GetAttributeValue(session, atomic_load(&key->object), &label, 1);
    functions->C_CloseSession(session);
    return code == CKR_OK && label.ulValueLen > 0 ? OPENSSL_strndup(text, label.ulValueLen) : NULL;
}

CK_RV token_test_decryption(
    const struct provider *provider, const struct key_name *name, EVP_PKEY *public_half, struct token_key *key,
    CK_MECHANISM *mechanism) {
    CK_FUNCTION_LIST *functions = module_functions(provider);
    if (functions == NULL) return CKR_CRYPTOKI_NOT_INITIALIZED;
    struct token_status status = find(&(struct lookup){provider, functions, name, &public_half, key, NULL, 0});
    if (status.kind != TOKEN_OK) {
        token_status_explain(provider, name, status);
        return CKR_KEY_HANDLE_INVALID;
    }
    CK_SESSION_HANDLE session;
    CK_RV code = functions->C_OpenSession(atomic_load(&key->slot), CKF_SERIAL_SESSION, NULL, NULL, &session);
    if (code != CKR_OK) return code;
    code = functions->C_DecryptInit(session, mechanism, atomic_load(&key->object));
    functions->C_CloseSession(session);
    return code;
}

void token_release(const struct provider *provider, struct token_key *key) {
    CK_SESSION_HANDLE idle = atomic_load(&key->idle);
    if (idle == CK_INVALID_HANDLE || openssl_has_ended()) return;
    CK_FUNCTION_LIST *functions = module_functions(provider);
    if (functions != NULL) functions->C_CloseSession(idle);
}
