/* SPDX-License-Identifier: Apache-2.0 */
#ifndef VERSION_SUFFIX_H
#define VERSION_SUFFIX_H

/* Returns "+COMMIT", or "" if the commit is unknown. */
const char *_Nonnull version_suffix(void);

#endif
