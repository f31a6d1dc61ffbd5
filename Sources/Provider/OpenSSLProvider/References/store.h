/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_STORE_H
#define KMS_STORE_H

/* The parameters with which the engine loads a key from the store: a key ID of libp11, and the engine's PIN. */
#define STORE_ENGINE_KEY "kms-engine-key"
#define STORE_ENGINE_PIN "kms-engine-pin"

#endif
