/* SPDX-License-Identifier: Apache-2.0 */
#include "version_suffix.h"

/* `make` generates this header. A plain `swift build` does not find it. */
#if __has_include("kms_commit.h")
#include "kms_commit.h"
#else
#define VERSION_SUFFIX ""
#endif

const char *version_suffix(void) { return VERSION_SUFFIX; }
