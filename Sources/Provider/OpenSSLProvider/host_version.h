/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_HOST_VERSION_H
#define KMS_HOST_VERSION_H

#include "provider.h"

/*
 * Returns 1 if the program's OpenSSL has the major version that this file is built for. With another one the process
 * has two libcryptos: ours does not see the program's async jobs, so signatures would overflow a job's stack.
 *
 * A refusal goes to standard error, because OpenSSL ignores a provider of openssl.cnf that fails. It also goes to the
 * error queue unless `provider` is NULL.
 */
int host_version_check(const struct provider *provider, unsigned long major);

/* The major version of the OpenSSL at this address, or for NULL the program's. If the program hides it, ours is assumed. */
unsigned long host_version_at(const void *address);

/* Whether the program's OpenSSL is older than 3.0.PATCH. */
int host_version_precedes_3_0(unsigned patch);

#endif
