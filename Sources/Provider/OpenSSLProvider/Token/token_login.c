/* SPDX-License-Identifier: Apache-2.0 */
#include "token_login.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "credential.h"

static int has_credential_of_its_own(CK_FUNCTION_LIST *functions, CK_SLOT_ID slot) {
    CK_TOKEN_INFO info;
    return functions->C_GetTokenInfo(slot, &info) == CKR_OK && (info.flags & CKF_PROTECTED_AUTHENTICATION_PATH) != 0;
}

static int is_hsm_password(const char *pin) {
    return strchr(pin, ':') != NULL && strncmp(pin, "file:", 5) != 0 && strncmp(pin, "env:", 4) != 0;
}

/*
 * A PIN is for the first slot of the module's configuration, also while that has no token: no other KMS may get it. The
 * engine's PIN also goes to a slot without an API key if the key's name selects that slot, as with libp11.
 */
struct token_status token_login(
    CK_FUNCTION_LIST *functions, CK_SLOT_ID slot, CK_SESSION_HANDLE session, const struct key_name *name) {
    enum { FIRST_SLOT = 1 };
    const char *pin = "";
    if (slot == FIRST_SLOT) {
        pin = name->pin != NULL ? name->pin : credential();
        if (name->pin == NULL && is_hsm_password(pin)) return (struct token_status){TOKEN_HSM_PIN, CKR_OK};
    }
    if (pin[0] == '\0' && !has_credential_of_its_own(functions, slot)) {
        if (!key_name_selects_token(name) || name->pin == NULL) return (struct token_status){TOKEN_NO_PIN, CKR_OK};
        pin = name->pin;
    }
    CK_RV code = functions->C_Login(session, CKU_USER, pin[0] == '\0' ? NULL : (CK_BYTE *)pin, strlen(pin));
    int is_logged_in = code == CKR_OK || code == CKR_USER_ALREADY_LOGGED_IN;
    return (struct token_status){is_logged_in ? TOKEN_OK : TOKEN_LOGIN_FAILED, code};
}

static _Atomic CK_SESSION_HANDLE kept_sessions[MAX_SLOTS];
static _Atomic(CK_FUNCTION_LIST *) module;

static void keep(CK_ULONG position, CK_SESSION_HANDLE session) {
    CK_SESSION_HANDLE previous = atomic_exchange(&kept_sessions[position], session);
    if (previous != CK_INVALID_HANDLE) atomic_load(&module)->C_CloseSession(previous);
}

/* Runs before OpenSSL's own exit handler, which is older, so the module can still end its sessions at the KMS. */
static void log_out(void) {
    /* The program has called OPENSSL_cleanup itself. */
    if (openssl_has_ended()) return;
    for (CK_ULONG position = 0; position < MAX_SLOTS; position++) keep(position, CK_INVALID_HANDLE);
}

void token_keep_login(CK_FUNCTION_LIST *functions, CK_ULONG position, CK_SESSION_HANDLE session) {
    if (atomic_exchange(&module, functions) == NULL) atexit(log_out);
    keep(position, session);
}
