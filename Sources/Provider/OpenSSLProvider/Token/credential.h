/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_CREDENTIAL_H
#define KMS_CREDENTIAL_H

/* Notes what the environment holds now: servers hand none of it to their workers. */
void credential_remember(void);

/* CLOUDHSM_PIN: an API key, `file:/path` or `env:NAME`, as the module takes them for a PIN. "" when it is not set. */
const char *credential(void);

#endif
