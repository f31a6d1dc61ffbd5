/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_TOKEN_SEARCH_H
#define KMS_TOKEN_SEARCH_H

#include "token_status.h"

/*
 * Searches one token for a private key by name, else by public half. If both are known, the public half decides: the
 * name may have moved to another key. Sets `*public_half` if it is NULL, and `*object` to the key or CK_INVALID_HANDLE.
 */
struct token_status token_search(
    const struct provider *provider, CK_FUNCTION_LIST *functions, CK_SESSION_HANDLE session,
    const struct key_name *name, EVP_PKEY **public_half, CK_OBJECT_HANDLE *object);

#endif
