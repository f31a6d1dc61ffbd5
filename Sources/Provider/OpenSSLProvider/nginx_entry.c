/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lets every NGINX activate the provider with `load_module kms_openssl.so;`, without an engine or an openssl.cnf.
 *
 * NGINX compares its own version with that of each module in a library's list. This list is empty, so no update of NGINX
 * can make the line fail.
 */
#include <stdio.h>

#include "Token/observer.h"
#include "activation.h"
#include "engine.h"
#include "host_version.h"

typedef void (*symbol_address)(void);

const char *const ngx_module_names[] = {NULL};

/* Runs whenever NGINX reads the line. For NULL, NGINX rejects the configuration. */
__attribute__((used)) static symbol_address list_modules(void) {
    static const void *const no_modules[] = {NULL};
    if (!host_version_check(NULL, host_version_at(NULL)) || !activate_provider()) return NULL;
    if (is_excluded_by_fips()) fprintf(stderr, "kms-pkcs11: %s\n", fips_advice);
    nginx_engine_offer();
    /* Since 1.27.4, a reload reuses the keys of unchanged files, so nothing else would read a new credential. */
    observer_refresh_unobserved();
    return (symbol_address)no_modules;
}

/*
 * NGINX finds the list with dlsym, which calls the resolver of an indirect symbol (dlsym(3)). A constructor would run in
 * every other program too, and only once.
 */
void ngx_modules(void) __attribute__((ifunc("list_modules")));
