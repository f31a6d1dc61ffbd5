/* SPDX-License-Identifier: Apache-2.0 */
/* Names each file that a process opens as OpenSSL does, on its standard error. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdio.h>

FILE *fopen64(const char *path, const char *mode) {
    FILE *(*next)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen64");
    fprintf(stderr, "opened %s\n", path);
    return next(path, mode);
}

FILE *fopen(const char *path, const char *mode) { return fopen64(path, mode); }
