/* SPDX-License-Identifier: Apache-2.0 */
#include "arguments.h"

/* Swift's Glibc module omits these headers: mallopt(3), statfs(2) and xattr(7). */
#include <malloc.h>
#include <sys/vfs.h>
#include <sys/xattr.h>

/* glibc 2.29 has these functions, but declares them only with _GNU_SOURCE. */
#include <spawn.h>
int posix_spawn_file_actions_addchdir_np(posix_spawn_file_actions_t *actions, const char *path);
int memfd_create(const char *name, unsigned int flags);
void *memmem(const void *bytes, size_t count, const void *word, size_t length);
