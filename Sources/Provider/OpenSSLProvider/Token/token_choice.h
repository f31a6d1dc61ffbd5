/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_TOKEN_CHOICE_H
#define KMS_TOKEN_CHOICE_H

#include "token_status.h"

/* Whether a key of this name is searched in this slot, which is one of the module's `slots`. It needs no login. */
int token_is_chosen(
    CK_FUNCTION_LIST *functions, const CK_SLOT_ID *slots, CK_ULONG count, CK_SLOT_ID slot, const struct key_name *name);

#endif
