/* SPDX-License-Identifier: Apache-2.0 */
#include <openssl/x509.h>
#include <string.h>

#include "module.h"
#include "token.h"

static CK_OBJECT_HANDLE find_latest(CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session, const EVP_PKEY *key) {
    unsigned char *info = NULL;
    int length = i2d_PUBKEY(key, &info);
    CK_OBJECT_CLASS class = CKO_CERTIFICATE;
    CK_ATTRIBUTE template[] = {{CKA_CLASS, &class, sizeof class}, {CKA_PUBLIC_KEY_INFO, info, (CK_ULONG)length}};
    CK_OBJECT_HANDLE latest = CK_INVALID_HANDLE, object;
    CK_DATE latest_end = {0};
    CK_ULONG count;
    if (length > 0 && functions->C_FindObjectsInit(session, template, 2) == CKR_OK) {
        while (functions->C_FindObjects(session, &object, 1, &count) == CKR_OK && count == 1) {
            CK_DATE end = {0};
            functions->C_GetAttributeValue(session, object, &(CK_ATTRIBUTE){CKA_END_DATE, &end, sizeof end}, 1);
            if (memcmp(&end, &latest_end, sizeof end) < 0) continue;
            latest = object;
            latest_end = end;
        }
        functions->C_FindObjectsFinal(session);
    }
    OPENSSL_free(info);
    return latest;
}

unsigned char *token_certificate(
    const struct provider *provider, const struct token_key *key, const EVP_PKEY *public_half, size_t *length) {
    enum { MAX_LENGTH = 1 << 16 };
    CK_FUNCTION_LIST *functions = module_functions(provider);
    CK_SESSION_HANDLE session;
    if (functions == NULL ||
        functions->C_OpenSession(atomic_load(&key->slot), CKF_SERIAL_SESSION, NULL, NULL, &session) != CKR_OK) {
        return NULL;
    }
    CK_ATTRIBUTE value = {CKA_VALUE, OPENSSL_malloc(MAX_LENGTH), MAX_LENGTH};
    CK_RV code = functions->C_GetAttributeValue(session, find_latest(functions, session, public_half), &value, 1);
    functions->C_CloseSession(session);
    *length = value.ulValueLen;
    if (code == CKR_OK) return value.pValue;
    OPENSSL_free(value.pValue);
    return NULL;
}
