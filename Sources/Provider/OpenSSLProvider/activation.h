/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_ACTIVATION_H
#define KMS_ACTIVATION_H

/* Activates this file's provider in a program that has loaded the file in another way, unless it is active already. */
int activate_provider(void);

/* Whether the program's OpenSSL ignores the active provider. `fips_advice` explains that. */
int is_excluded_by_fips(void);
extern const char fips_advice[];

#endif
