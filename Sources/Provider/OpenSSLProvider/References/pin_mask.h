/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_PIN_MASK_H
#define KMS_PIN_MASK_H

/*
 * Masks each `pin-value` in NGINX's copy of a key ID, and returns a copy with the PINs, for pin_mask_free. It returns
 * NULL if memory is short. Only NGINX's one thread calls this.
 */
char *pin_mask_take(char *key_id);

void pin_mask_free(char *key_id);

#endif
