/* SPDX-License-Identifier: Apache-2.0 */
#include "token_choice.h"

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "module.h"

/* Fields are padded with spaces. NULL matches each field. */
static int is_field(const CK_UTF8CHAR *field, size_t size, const char *wanted) {
    if (wanted == NULL) return 1;
    size_t length = strlen(wanted);
    if (length > size || memcmp(field, wanted, length) != 0) return 0;
    while (length < size && field[length] == ' ') length++;
    return length == size;
}

#define IS_FIELD(field, wanted) is_field(field, sizeof field, wanted)

/* RFC 7512 lets a URI omit a minor version of 0. */
static int is_version(CK_VERSION version, const char *wanted) {
    if (wanted == NULL) return 1;
    char text[sizeof "255.255"];
    int has_minor = strchr(wanted, '.') != NULL || version.minor != 0;
    snprintf(text, sizeof text, has_minor ? "%u.%u" : "%u", version.major, version.minor);
    return strcmp(text, wanted) == 0;
}

static int matches_library(CK_FUNCTION_LIST *functions, char *const *traits) {
    CK_INFO info;
    return functions->C_GetInfo(&info) == CKR_OK && IS_FIELD(info.manufacturerID, traits[TRAIT_LIBRARY_MANUFACTURER]) &&
        IS_FIELD(info.libraryDescription, traits[TRAIT_LIBRARY_DESCRIPTION]) &&
        is_version(info.libraryVersion, traits[TRAIT_LIBRARY_VERSION]);
}

static int matches_slot(CK_FUNCTION_LIST *functions, CK_SLOT_ID slot, char *const *traits) {
    CK_SLOT_INFO info;
    return functions->C_GetSlotInfo(slot, &info) == CKR_OK &&
        IS_FIELD(info.slotDescription, traits[TRAIT_SLOT_DESCRIPTION]) &&
        IS_FIELD(info.manufacturerID, traits[TRAIT_SLOT_MANUFACTURER]);
}

static int has_serial(CK_FUNCTION_LIST *functions, CK_SLOT_ID slot, const char *serial) {
    CK_TOKEN_INFO info;
    return functions->C_GetTokenInfo(slot, &info) == CKR_OK && IS_FIELD(info.serialNumber, serial);
}

/* A token's serial number changes with its endpoint, so its label decides, unless another token has the number. */
static int is_stale_serial(
    CK_FUNCTION_LIST *functions, const CK_SLOT_ID *slots, CK_ULONG count, const struct key_name *name) {
    if (name->token == NULL) return 0;
    for (CK_ULONG index = 0; index < count; index++) {
        if (has_serial(functions, slots[index], name->traits[TRAIT_SERIAL])) return 0;
    }
    static atomic_flag has_warned = ATOMIC_FLAG_INIT;
    if (!atomic_flag_test_and_set(&has_warned)) {
        fprintf(
            stderr,
            "kms-pkcs11: warning: the token \"%s\" has another serial number than the key's URI; remove serial= from"
            " the URI, or set serial_number\n",
            name->token);
    }
    return 1;
}

int token_is_chosen(
    CK_FUNCTION_LIST *functions, const CK_SLOT_ID *slots, CK_ULONG count, CK_SLOT_ID slot,
    const struct key_name *name) {
    if (name->slot != 0 && name->slot != slot) return 0;
    char *const *traits = name->traits;
    if (name->slot == 0 && name->token == NULL && traits[TRAIT_SERIAL] == NULL) {
        const struct kms_loading *loading = module_loading();
        if (loading != NULL && loading->is_fallback(slot)) return 0;
    }
    if (!key_name_selects_token(name)) return 1;
    CK_TOKEN_INFO info;
    return functions->C_GetTokenInfo(slot, &info) == CKR_OK && IS_FIELD(info.label, name->token) &&
        IS_FIELD(info.model, traits[TRAIT_MODEL]) && IS_FIELD(info.manufacturerID, traits[TRAIT_MANUFACTURER]) &&
        matches_slot(functions, slot, traits) && matches_library(functions, traits) &&
        (IS_FIELD(info.serialNumber, traits[TRAIT_SERIAL]) || is_stale_serial(functions, slots, count, name));
}
