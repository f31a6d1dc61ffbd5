/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CPROCESS_VERSION_SUFFIX_H
#define CPROCESS_VERSION_SUFFIX_H

/* Returns "+COMMIT", or "" if the commit is unknown. The definition is in CVersion. */
const char *_Nonnull version_suffix(void);

#endif
