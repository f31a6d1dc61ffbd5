/* SPDX-License-Identifier: Apache-2.0 */
#include "arguments.h"
#include "version_suffix.h"

/* Swift's Glibc module omits these headers: mallopt(3), statfs(2) and xattr(7). */
#include <malloc.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
