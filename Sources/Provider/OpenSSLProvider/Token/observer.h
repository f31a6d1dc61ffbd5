/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_OBSERVER_H
#define KMS_OBSERVER_H

#include "../../../NginxModule/kms_key_observer.h"
#include "token_status.h"

extern const struct kms_key_observation key_observation;
extern const struct kms_key_state key_state;

/* Refreshes a slot once for each observer, and repeats the result. `position` is its index in the slot list. */
CK_RV observer_refresh(CK_SLOT_ID slot, CK_ULONG position);

/* Refreshes the slots that were searched without an observer. After a failure, a slot logs it and keeps its credential. */
void observer_refresh_unobserved(void);

/* Reports a lookup in `slots` to the observer, if there is one. Returns the status that the load has then. */
struct token_status observer_report(
    const struct provider *provider, const struct key_name *name, const EVP_PKEY *public_half, const CK_SLOT_ID *slots,
    CK_ULONG count, struct token_status status);

/* Tells the observer that a reported key is not used after all. */
void observer_withdraw(const struct provider *provider, const EVP_PKEY *public_half);

#endif
