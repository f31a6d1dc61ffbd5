/* SPDX-License-Identifier: Apache-2.0 */
#include "key_generation.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int count;
static char **arguments;

#ifdef __GLIBC__
/* glibc passes main's arguments to the constructors of a library, also after dlopen. */
__attribute__((constructor)) static void keep_arguments(int argc, char **argv) {
    count = argc;
    arguments = argv;
}
#endif

static int is_command(const char *name) { return count > 1 && arguments[1] != NULL && strcmp(arguments[1], name) == 0; }

/* openssl accepts -name, --name and -name=value. */
static int has_option(const char *name) {
    for (int index = 2; index < count && arguments[index] != NULL; index++) {
        size_t dashes = strspn(arguments[index], "-");
        const char *word = arguments[index] + dashes;
        if (dashes > 0 && strcspn(word, "=") == strlen(name) && strncmp(word, name, strlen(name)) == 0) return 1;
    }
    return 0;
}

/* `req` generates a key if it creates a CSR or a certificate, and has no -key. */
static int req_generates_key(void) {
    int is_certificate = has_option("x509") || has_option("x509v1") || has_option("CA");
    int is_new = has_option("new") || has_option("newkey") || has_option("precert");
    return (is_new || (is_certificate && !has_option("in"))) && !has_option("key");
}

static int generates_key(void) {
    if (is_command("genpkey")) return !has_option("genparam");
    if (is_command("ecparam") || is_command("dsaparam")) return has_option("genkey");
    if (is_command("req")) return req_generates_key();
    return is_command("genrsa") || is_command("gendsa");
}

void key_generation_refuse(const char *engine) {
    if (!generates_key() || has_option("help")) return;
    fprintf(
        stderr,
        "%s: the engine \"%s\" cannot generate keys, and openssl would write a real private key.\n"
        "Generate the key in the KMS, and write a key reference:\n"
        "  kmsctl key generate NAME --type TYPE --group GROUP\n"
        "  kmsctl key reference NAME --output FILE\n"
        "For a private key in a file, omit the engine.\n",
        arguments[1], engine);
    exit(1);
}
