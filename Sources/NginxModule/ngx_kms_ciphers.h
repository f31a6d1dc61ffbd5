/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NGX_KMS_CIPHERS_H
#define NGX_KMS_CIPHERS_H

#include <ngx_config.h>
#include <ngx_core.h>

/* Keeps a server from choosing RSA key exchange with a key in the KMS, which the provider cannot decrypt. */
void ngx_kms_ciphers_restrict(SSL_CTX *context);

#endif
