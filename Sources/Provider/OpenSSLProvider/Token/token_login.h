/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_TOKEN_LOGIN_H
#define KMS_TOKEN_LOGIN_H

#include "token_status.h"

/* The module has the same limit. */
enum { MAX_SLOTS = 256 };

/* Logs in to the token of a session, for a key of this name. */
struct token_status token_login(
    CK_FUNCTION_LIST *functions, CK_SLOT_ID slot, CK_SESSION_HANDLE session, const struct key_name *name);

/*
 * Takes over a session that is logged in, and keeps it until the process exits or the slot has a newer one. Closing the
 * last session would log out, which costs a server that loads its key in each handshake two more round trips.
 * `position` is that of the slot in the slot list.
 */
void token_keep_login(CK_FUNCTION_LIST *functions, CK_ULONG position, CK_SESSION_HANDLE session);

#endif
