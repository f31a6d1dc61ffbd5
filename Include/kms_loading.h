/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_LOADING_H
#define KMS_LOADING_H

/*
 * A vendor interface of kms_pkcs11.so for programs that load private keys by name, such as a web server that reads its
 * configuration. It lets them start without one request for each key, and without a reachable KMS.
 *
 *     CK_INTERFACE *interface;
 *     C_GetInterface((CK_UTF8CHAR *)KMS_LOADING_INTERFACE, NULL, &interface, 0);
 *     const struct kms_loading *loading = interface->pFunctionList;
 */

#include "pkcs11.h"

#define KMS_LOADING_INTERFACE "Vendor kms-pkcs11 loading"

/* The name may have moved to a new key since the last configuration was read, so older answers must not be used. */
#define KMS_LOAD_LATEST 1UL

/*
 * In a search with CKA_LABEL, this attribute also finds the keys that had the label before a rotation. A search with
 * CKA_LABEL and CKA_ID does that by itself. The value is ignored.
 */
#define CKA_KMS_ANY_VERSION (CKA_VENDOR_DEFINED | 0x6B6D7301UL)

struct kms_key_load {
    /* CKA_LABEL and CKA_ID; either may be NULL. */
    const char *label;
    const CK_BYTE *id;
    CK_ULONG id_length;
    /* The DER SubjectPublicKeyInfo, or NULL if the caller does not know it. */
    const CK_BYTE *public_key;
    CK_ULONG public_key_length;
    CK_FLAGS flags;
    /* If public_key is NULL: a buffer for it. found_length has the size of the buffer, and gets the length. */
    CK_BYTE *found;
    CK_ULONG found_length;
};

#define KMS_IDENTITY_SIZE 32

struct kms_loading {
    CK_VERSION version;
    /*
     * Returns CK_TRUE if the caller should postpone C_Login and C_FindObjects until it uses the key: either a listing
     * of the KMS has the key, or the KMS is unreachable. Call it before the login and search for each key, and again
     * if they fail.
     */
    CK_BBOOL (*can_postpone)(CK_SLOT_ID slot, struct kms_key_load *load);

    /* Since version 1.1. */

    /*
     * Tells the slot that the program is reading its configuration. The slot rereads its credential, and stops trusting
     * its cached keys. Returns CKR_PIN_INCORRECT if the credential is unreadable or rejected. An outage is no error.
     */
    CK_RV (*refresh)(CK_SLOT_ID slot);
    /*
     * Writes KMS_IDENTITY_SIZE bytes: a digest of the app and the settings that decide which keys the slot sees.
     * Processes can compare it. It needs no request.
     */
    CK_RV (*get_identity)(CK_SLOT_ID slot, CK_BYTE *digest);
    /*
     * Writes two digests of KMS_IDENTITY_SIZE bytes: of the configuration file as the module has read it, and as it is
     * now. Both are zero without a file.
     */
    CK_RV (*get_settings)(CK_BYTE *loaded, CK_BYTE *current);
    /*
     * Returns CK_TRUE if the KMS denies a test signature with this active key, given as a DER SubjectPublicKeyInfo.
     * After each `refresh`, only a few keys are tested, and only those that a search has found.
     */
    CK_BBOOL (*is_denied)(CK_SLOT_ID slot, const CK_BYTE *public_key, CK_ULONG length);

    /* Since version 1.2. */

    /*
     * Returns a key that signs through the slot's fallback without a login, or CK_INVALID_HANDLE unless the KMS is down.
     * Call it before a postponed lookup, and again if that fails. `key` needs its public key. When the KMS is back,
     * C_Sign returns CKR_OBJECT_HANDLE_INVALID, and the caller repeats the lookup.
     */
    CK_OBJECT_HANDLE (*get_placeholder)(CK_SLOT_ID slot, const struct kms_key_load *key);
    /* Whether another slot has this one as its fallback. A search of all slots must skip it, or it would undo refusals. */
    CK_BBOOL (*is_fallback)(CK_SLOT_ID slot);

    /* Since version 1.3. */

    /* Whether a search has shown that this key is disabled, inactive or not for signing. It needs no request. */
    CK_BBOOL (*is_unusable)(CK_SLOT_ID slot, const CK_BYTE *public_key, CK_ULONG length);
    /* Whether a slot takes credentials of this PIN's form. It needs no request. */
    CK_BBOOL (*could_accept)(const char *pin);
};

#endif
