/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Preloaded before the thread sanitizer. OpenSSL goes from one job's stack to another by _longjmp, and the sanitizer
 * ends a program that does. This takes the jump past it, to the C library.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <gnu/lib-names.h>

static void (*jump)(void *place, int value);

__attribute__((constructor)) static void find_jump(void) {
    jump = (void (*)(void *, int))dlsym(dlopen(LIBC_SO, RTLD_NOW), "_longjmp");
}

void _longjmp(void *place, int value) { jump(place, value); }
