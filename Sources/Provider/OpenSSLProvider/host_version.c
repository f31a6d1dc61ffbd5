/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "host_version.h"

#include <dlfcn.h>
#include <openssl/crypto.h>
#include <openssl/opensslv.h>
#include <stdio.h>

#include "errors.h"

int host_version_precedes_3_0(unsigned patch) { return OpenSSL_version_num() < (0x30000000UL | patch << 4); }

int host_version_check(const struct provider *provider, unsigned long major) {
    if (major == OPENSSL_VERSION_MAJOR) return 1;
    char text[256];
    snprintf(
        text, sizeof text, "kms_openssl.so is built for OpenSSL %d, but this program uses OpenSSL %lu; %s",
        OPENSSL_VERSION_MAJOR, major,
        major < 3 ? "use a program with OpenSSL 3, or libp11's engine"
                  : "build it for that version with `make provider OPENSSL_PREFIX=DIR`");
    fprintf(stderr, "kms-pkcs11: %s\n", text);
    return provider != NULL && raise_error(provider, ERROR_MODULE, "%s", text);
}

unsigned long host_version_at(const void *address) {
    Dl_info place;
    void *library = dladdr(address, &place) != 0 ? dlopen(place.dli_fname, RTLD_LAZY | RTLD_NOLOAD) : NULL;
    unsigned long (*number)(void) =
        (unsigned long (*)(void))dlsym(library != NULL ? library : RTLD_DEFAULT, "OpenSSL_version_num");
    unsigned long major = number != NULL ? number() >> 28 : OPENSSL_VERSION_MAJOR;
    if (library != NULL) dlclose(library);
    return major;
}
