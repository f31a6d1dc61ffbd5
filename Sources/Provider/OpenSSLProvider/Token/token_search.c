/* SPDX-License-Identifier: Apache-2.0 */
#include "token_search.h"

#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <string.h>

#include "../public_key.h"
#include "module.h"

enum { MOST_OF_ONE_NAME = 64 };

/* Private keys with up to four further attributes. */
static CK_ULONG find_objects(
    CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session, const CK_ATTRIBUTE *attributes, CK_ULONG attribute_count,
    CK_OBJECT_HANDLE *objects, CK_ULONG most, CK_RV *result) {
    CK_OBJECT_CLASS private_key = CKO_PRIVATE_KEY;
    CK_ATTRIBUTE template[5] = {{CKA_CLASS, &private_key, sizeof private_key}};
    memcpy(template + 1, attributes, attribute_count * sizeof *attributes);
    CK_ULONG count = 0;
    *result = functions->C_FindObjectsInit(session, template, 1 + attribute_count);
    if (*result != CKR_OK) return 0;
    *result = functions->C_FindObjects(session, objects, most, &count);
    functions->C_FindObjectsFinal(session);
    return *result == CKR_OK ? count : 0;
}

static EVP_PKEY *read_public_half(
    const struct provider *provider, CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session, CK_OBJECT_HANDLE object,
    struct oid *unreadable) {
    CK_ATTRIBUTE info = {CKA_PUBLIC_KEY_INFO, NULL, 0};
    if (functions->C_GetAttributeValue(session, object, &info, 1) != CKR_OK) return NULL;
    if (info.ulValueLen == 0 || info.ulValueLen > 1 << 16) return NULL;
    info.pValue = OPENSSL_malloc(info.ulValueLen);
    if (info.pValue == NULL) return NULL;
    EVP_PKEY *key = NULL;
    if (functions->C_GetAttributeValue(session, object, &info, 1) == CKR_OK) {
        key = public_key_read(provider->library, info.pValue, info.ulValueLen);
        if (key == NULL) *unreadable = public_key_algorithm(info.pValue, info.ulValueLen);
    }
    OPENSSL_free(info.pValue);
    return key;
}

/* Writes up to three attributes, and returns their number. */
static CK_ULONG name_attributes(const struct key_name *name, CK_ATTRIBUTE *attributes) {
    CK_ULONG count = 0;
    if (name->label != NULL) attributes[count++] = (CK_ATTRIBUTE){CKA_LABEL, name->label, strlen(name->label)};
    if (name->id != NULL) attributes[count++] = (CK_ATTRIBUTE){CKA_ID, name->id, name->id_length};
    if (name->means_any_version) attributes[count++] = (CK_ATTRIBUTE){CKA_KMS_ANY_VERSION, NULL, 0};
    return count;
}

/* One request, however many keys the KMS has. */
static CK_OBJECT_HANDLE find_by_name(
    const struct provider *provider, CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session,
    const struct key_name *name, EVP_PKEY **public_half, struct oid *unreadable, CK_RV *result) {
    CK_OBJECT_HANDLE objects[MOST_OF_ONE_NAME];
    CK_ATTRIBUTE attributes[3];
    CK_ULONG count = name_attributes(name, attributes);
    count = find_objects(functions, session, attributes, count, objects, MOST_OF_ONE_NAME, result);
    for (CK_ULONG tried = 0; tried < count; tried++) {
        /* Of several keys with one ID, libp11 takes the last. The module orders those with one label for both. */
        CK_ULONG index = name->label != NULL ? tried : count - 1 - tried;
        EVP_PKEY *key = read_public_half(provider, functions, session, objects[index], unreadable);
        if (key == NULL) continue;
        if (*public_half == NULL) {
            *public_half = key;
            return objects[index];
        }
        int is_wanted = EVP_PKEY_eq(key, *public_half) == 1;
        EVP_PKEY_free(key);
        if (is_wanted) return objects[index];
    }
    return CK_INVALID_HANDLE;
}

/*
 * With a name, the module also finds a key that its setting `keys` lacks. Without one, it lists all keys. RSA goes by
 * the modulus, as not every KMS writes the rest of the structure alike.
 */
static CK_OBJECT_HANDLE find_by_public_half(
    CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session, const struct key_name *name, EVP_PKEY *public_half,
    CK_RV *result) {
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
        CK_ATTRIBUTE attributes[4] = {attribute};
        CK_ULONG count = 1 + (name == NULL ? 0 : name_attributes(name, attributes + 1));
        if (find_objects(functions, session, attributes, count, &object, 1, result) == 0) object = CK_INVALID_HANDLE;
    } else {
        *result = CKR_HOST_MEMORY;
    }
    OPENSSL_free(value);
    return object;
}

struct token_status token_search(
    const struct provider *provider, CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session,
    const struct key_name *name, EVP_PKEY **public_half, CK_OBJECT_HANDLE *object) {
    CK_RV result = CKR_OK;
    struct oid unreadable = {""};
    *object = CK_INVALID_HANDLE;
    int has_name = name->label != NULL || name->id != NULL;
    if (!has_name && *public_half == NULL) {
        CK_OBJECT_HANDLE two[2];
        if (find_objects(functions, session, &(CK_ATTRIBUTE){0}, 0, two, 2, &result) > 1) {
            return (struct token_status){TOKEN_SEVERAL_KEYS, CKR_OK};
        }
        has_name = 1;
    }
    if (has_name && *public_half != NULL) {
        *object = find_by_public_half(functions, session, name, *public_half, &result);
    }
    /* Another key with the same public half is no version of this one. */
    int searches_on = !name->means_any_version;
    if (*object == CK_INVALID_HANDLE && result == CKR_OK && searches_on && has_name) {
        *object = find_by_name(provider, functions, session, name, public_half, &unreadable, &result);
    }
    if (*object == CK_INVALID_HANDLE && result == CKR_OK && searches_on && *public_half != NULL) {
        *object = find_by_public_half(functions, session, NULL, *public_half, &result);
    }
    if (result != CKR_OK) return (struct token_status){TOKEN_SEARCH_FAILED, result};
    if (*object != CK_INVALID_HANDLE) return (struct token_status){TOKEN_OK, CKR_OK};
    const struct key_description *kind = key_kind_find_unavailable(provider, unreadable.text);
    if (kind == NULL || *public_half != NULL) return (struct token_status){TOKEN_NO_KEY, CKR_OK};
    return (struct token_status){TOKEN_NO_ALGORITHM, (CK_RV)(kind - key_kinds)};
}
