/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_PUBLIC_LIBRARY_H
#define KMS_PUBLIC_LIBRARY_H

#include <openssl/core.h>
#include <openssl/types.h>

/*
 * The library context in which everything happens that needs no private key: it has OpenSSL's default provider and no
 * other, so it never comes back to ours. The process has one, which is never freed: threads of the host may end after
 * OpenSSL does.
 *
 * Returns NULL when OpenSSL has no default provider to load.
 */
OSSL_LIB_CTX *public_library(const OSSL_DISPATCH *upcalls);

#endif
