/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_ENGINE_H
#define KMS_ENGINE_H

#include <openssl/opensslconf.h>
#include <openssl/types.h>

#ifndef OPENSSL_NO_ENGINE
/* Loads a key of the provider by one of libp11's key IDs. */
EVP_PKEY *engine_load_private_key(ENGINE *engine, const char *key_id, UI_METHOD *method, void *data);
#endif

/* Gives NGINX an engine `pkcs11`, unless NGINX has one, or its OpenSSL has no engines. */
void nginx_engine_offer(void);

#endif
