/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_OPENSSL_H
#define KMS_OPENSSL_H

#include <openssl/core.h>

/*
 * What OpenSSL looks for in the file: the entry point of a provider. Those of an engine, `bind_engine` and `v_check`,
 * are in engine.c, and NGINX's are in nginx_entry.c.
 */
int OSSL_provider_init(
    const OSSL_CORE_HANDLE *core, const OSSL_DISPATCH *upcalls, const OSSL_DISPATCH **functions, void **context);

#endif
