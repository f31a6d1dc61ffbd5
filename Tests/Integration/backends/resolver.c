/* SPDX-License-Identifier: Apache-2.0 */
/* A resolver for names that end in ".test". A file of that name in DOWN makes the lookup fail. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (name == NULL || strstr(name, ".test") == NULL) return real(name, service, hints, found);
    char path[512];
    snprintf(path, sizeof path, "%s/%s", DOWN, name);
    return access(path, F_OK) == 0 ? EAI_AGAIN : real("127.0.0.1", service, hints, found);
}
