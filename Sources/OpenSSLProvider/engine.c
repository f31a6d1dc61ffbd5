/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An engine without methods of its own, for programs that are configured with the name of an engine. It activates the
 * provider of this file (`ssl_engine cloudhsm;`), and loads the provider's keys by libp11's key IDs
 * (`engine:pkcs11:label_NAME`). Built for an OpenSSL without engines, it only refuses to be loaded as one.
 */
#define _GNU_SOURCE
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/opensslconf.h>

#ifndef OPENSSL_NO_ENGINE
#include <dlfcn.h>
#include <openssl/engine.h>
#include <openssl/provider.h>
#include <openssl/store.h>
#include <stdio.h>
#include <string.h>

#include "host_version.h"
#include "key_generation.h"
#include "kms_openssl.h"
#include "Token/module.h"
#include "References/store.h"

/* A libcrypto without engines lacks these functions. It loads this file only as a provider. */
#pragma weak ENGINE_add
#pragma weak ENGINE_finish
#pragma weak ENGINE_free
#pragma weak ENGINE_get_id
#pragma weak ENGINE_get_static_state
#pragma weak ENGINE_init
#pragma weak ENGINE_load_private_key
#pragma weak ENGINE_new
#pragma weak ENGINE_set_cmd_defns
#pragma weak ENGINE_set_ctrl_function
#pragma weak ENGINE_set_id
#pragma weak ENGINE_set_load_privkey_function
#pragma weak ENGINE_set_load_pubkey_function
#pragma weak ENGINE_set_name

/* MARK: The provider */

static const char provider_name[] = "kms-engine";

static int ignore(OSSL_PROVIDER *provider, void *argument) {
    (void)provider, (void)argument;
    return 1;
}

/*
 * Loading a provider by hand switches off the one that OpenSSL loads by itself, unless that is there already; looking
 * at all of them loads it. It must also be the first, because the first provider with keys for curves does the key
 * exchange. The NGINX module and the sample openssl.cnf load our provider as `kms`.
 */
static int activate_provider(void) {
    if (OSSL_PROVIDER_available(NULL, provider_name) || OSSL_PROVIDER_available(NULL, "kms")) return 1;
    OSSL_PROVIDER_do_all(NULL, ignore, NULL);
    return OSSL_PROVIDER_add_builtin(NULL, provider_name, OSSL_provider_init) &&
        OSSL_PROVIDER_load(NULL, provider_name) != NULL;
}

static const char fips_advice[] =
    "OpenSSL is in FIPS mode (fips=yes), which excludes keys in the KMS; to allow them, load the provider in"
    " openssl.cnf with assume_fips=yes";

static int is_excluded_by_fips(void) {
    if (!EVP_default_properties_is_fips_enabled(NULL)) return 0;
    ERR_set_mark();
    OSSL_STORE_LOADER *store = OSSL_STORE_LOADER_fetch(NULL, "kms", NULL);
    ERR_pop_to_mark();
    int is_excluded = store == NULL;
    OSSL_STORE_LOADER_free(store);
    return is_excluded;
}

/* MARK: Commands of openssl.cnf */

enum { COMMAND_MODULE_PATH = ENGINE_CMD_BASE, COMMAND_PIN, COMMAND_IGNORED };

/* openssl(1) sends this to the engine of its option -engine, and not to those that only openssl.cnf loads. */
enum { COMMAND_USER_INTERFACE = COMMAND_IGNORED + 3 };
#define USER_INTERFACE {COMMAND_USER_INTERFACE, "SET_USER_INTERFACE", "Ignored", ENGINE_CMD_FLAG_INTERNAL}

static const ENGINE_CMD_DEFN commands[] = {
    {COMMAND_MODULE_PATH, "MODULE_PATH", "The path of kms_pkcs11.so", ENGINE_CMD_FLAG_STRING},
    {COMMAND_PIN, "PIN", "The API key, file:/path or env:NAME", ENGINE_CMD_FLAG_STRING},
    {COMMAND_IGNORED, "FORCE_LOGIN", "Ignored; the engine always logs in", ENGINE_CMD_FLAG_NO_INPUT},
    {COMMAND_IGNORED + 1, "VERBOSE", "Ignored; the module has its own log settings", ENGINE_CMD_FLAG_NO_INPUT},
    {COMMAND_IGNORED + 2, "QUIET", "Ignored; the module has its own log settings", ENGINE_CMD_FLAG_NO_INPUT},
    USER_INTERFACE,
    {0, NULL, NULL, 0}};

static const ENGINE_CMD_DEFN alias_commands[] = {USER_INTERFACE, {0, NULL, NULL, 0}};

static int control(ENGINE *engine, int command, long number, void *text, void (*function)(void));

static const char libp11_id[] = "pkcs11";

/* The id of an engine that `dynamic_path` loads: OpenSSL does not pass on `engine_id`. */
static const char default_id[] = "kms";

static const char engine_name[] = "Keys in a KMS, of kms-pkcs11";

/*
 * OpenSSL binds only one engine for each file. So the engine `pkcs11` also lists an empty engine `kms`, which keeps
 * `ssl_engine kms;` working beside it.
 */
static int take_libp11_id(ENGINE *engine) {
    if (!ENGINE_set_id(engine, libp11_id)) return 0;
    ENGINE *alias = ENGINE_new();
    ERR_set_mark();
    if (alias != NULL && ENGINE_set_id(alias, default_id) && ENGINE_set_name(alias, engine_name) &&
        ENGINE_set_cmd_defns(alias, alias_commands) && ENGINE_set_ctrl_function(alias, control)) {
        ENGINE_add(alias);
    }
    ERR_pop_to_mark();
    ENGINE_free(alias);
    return 1;
}

/* Set while the program is configured, before it has threads that load keys. */
static char *pin;

static int set_pin(const char *text) {
    if (pin != NULL) OPENSSL_clear_free(pin, strlen(pin));
    pin = OPENSSL_strdup(text);
    return pin != NULL;
}

static int control(ENGINE *engine, int command, long number, void *text, void (*function)(void)) {
    (void)number, (void)function;
    if (command == COMMAND_USER_INTERFACE) key_generation_refuse(ENGINE_get_id(engine));
    if (command >= COMMAND_IGNORED && command <= COMMAND_USER_INTERFACE) return 1;
    if (text == NULL || (command != COMMAND_MODULE_PATH && command != COMMAND_PIN)) return 0;
    /* A section with libp11's commands is written for libp11's id. */
    if (ENGINE_get_id(engine) == default_id && !take_libp11_id(engine)) return 0;
    return command == COMMAND_PIN ? set_pin(text) : module_set_path(text);
}

/* MARK: Keys */

static EVP_PKEY *load_key(ENGINE *engine, const char *key_id, UI_METHOD *method, void *data) {
    (void)engine, (void)method, (void)data;
    if (is_excluded_by_fips()) {
        ERR_raise_data(ERR_LIB_ENGINE, ENGINE_R_NOT_LOADED, "%s", fips_advice);
        return NULL;
    }
    const OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_utf8_string(STORE_ENGINE_KEY, (char *)(key_id != NULL ? key_id : ""), 0),
        OSSL_PARAM_construct_utf8_string(STORE_ENGINE_PIN, pin != NULL ? pin : "", 0), OSSL_PARAM_END};
    /* Without the property, OpenSSL before 3.0.4 would get the key from the store as a reference, which has no PIN. */
    OSSL_STORE_CTX *store = OSSL_STORE_open_ex("kms:engine", NULL, "provider=kms", NULL, NULL, parameters, NULL, NULL);
    if (store == NULL) return NULL;
    OSSL_STORE_INFO *found = OSSL_STORE_load(store);
    EVP_PKEY *key = found != NULL ? OSSL_STORE_INFO_get1_PKEY(found) : NULL;
    OSSL_STORE_INFO_free(found);
    OSSL_STORE_close(store);
    return key;
}

static EVP_PKEY *generate_key(ENGINE *engine, const char *key_id, UI_METHOD *method, void *data) {
    (void)engine, (void)key_id, (void)method, (void)data;
    return EVP_PKEY_Q_keygen(NULL, "provider!=kms", "EC", "P-256");
}

/*
 * In OpenSSL 3.0.12, 3.0.13 and 3.1.4, ENGINE_load_private_key converts a key into a legacy key, which fails or crashes
 * for a key in a KMS (openssl#22945). Distributions backport the fix, so this tries it with a throwaway key.
 */
static int converts_keys(void) {
    static _Atomic int is_safe;
    if (is_safe) return 0;
    ENGINE *probe = ENGINE_new();
    EVP_PKEY *key = NULL;
    ERR_set_mark();
    if (probe != NULL && ENGINE_set_load_privkey_function(probe, generate_key) && ENGINE_init(probe)) {
        key = ENGINE_load_private_key(probe, "", NULL, NULL);
        ENGINE_finish(probe);
    }
    ERR_pop_to_mark();
    int converts = key != NULL && EVP_PKEY_get0_provider(key) == NULL;
    is_safe = key != NULL && !converts;
    EVP_PKEY_free(key);
    ENGINE_free(probe);
    return converts;
}

static EVP_PKEY *load_private_key(ENGINE *engine, const char *key_id, UI_METHOD *method, void *data) {
    if (!converts_keys()) return load_key(engine, key_id, method, data);
    ERR_raise_data(
        ERR_LIB_ENGINE, ENGINE_R_NOT_LOADED,
        "OpenSSL %s cannot load a KMS key through an engine; use a key reference file (`kmsctl key reference"
        " NAME`), or libp11's engine",
        OpenSSL_version(OPENSSL_VERSION_STRING));
    return NULL;
}

/* MARK: The engine */

/* Whether this file was loaded by a name of libp11's engine, such as engine_pkcs11.so. */
static int has_libp11_name(void) {
    Dl_info own;
    const char *name = dladdr(default_id, &own) != 0 && own.dli_fname != NULL ? strrchr(own.dli_fname, '/') : NULL;
    return name != NULL && (strcmp(name, "/engine_pkcs11.so") == 0 || strcmp(name, "/pkcs11.so") == 0);
}

/* `id` is the name by which the file was found, so one file serves every link to it. */
static int bind(ENGINE *engine, const char *id) {
    int is_libp11 = id != NULL ? strcmp(id, libp11_id) == 0 : has_libp11_name();
    if (!activate_provider()) return 0;
    /* Without an id, OpenSSL is still reading openssl.cnf, which may load the provider later. */
    if (id != NULL && is_excluded_by_fips()) fprintf(stderr, "kms-pkcs11: %s\n", fips_advice);
    return ENGINE_set_name(engine, engine_name) && ENGINE_set_cmd_defns(engine, commands) &&
        ENGINE_set_ctrl_function(engine, control) && ENGINE_set_load_privkey_function(engine, load_private_key) &&
        ENGINE_set_load_pubkey_function(engine, load_key) &&
        (is_libp11 ? take_libp11_id(engine) : ENGINE_set_id(engine, id != NULL ? id : default_id));
}

/* The major version of the OpenSSL that has this address. If the program hides it, ours is assumed. */
static unsigned long major_version_at(const void *address) {
    Dl_info place;
    void *library = dladdr(address, &place) != 0 ? dlopen(place.dli_fname, RTLD_LAZY | RTLD_NOLOAD) : NULL;
    unsigned long (*number)(void) =
        (unsigned long (*)(void))dlsym(library != NULL ? library : RTLD_DEFAULT, "OpenSSL_version_num");
    unsigned long major = number != NULL ? number() >> 28 : OPENSSL_VERSION_MAJOR;
    if (library != NULL) dlclose(library);
    return major;
}

/* OpenSSL calls this first. Version 1.1 has the same `interface` number as version 3, but other structures. */
unsigned long v_check(unsigned long interface) {
    int is_same = host_version_check(NULL, major_version_at(__builtin_return_address(0)));
    return is_same && interface >= OSSL_DYNAMIC_OLDEST ? OSSL_DYNAMIC_VERSION : 0;
}

IMPLEMENT_DYNAMIC_BIND_FN(bind)

#else
#include <openssl/opensslv.h>
#include <stdio.h>

/* OpenSSL needs both symbols, and calls this one only if v_check succeeds. */
int bind_engine(void) { return 0; }

unsigned long v_check(unsigned long interface) {
    (void)interface;
    fprintf(
        stderr,
        "kms-pkcs11: kms_openssl.so is built for OpenSSL %d without engines, but this program loads it as an engine;"
        " build it for the program's OpenSSL with `make provider OPENSSL_PREFIX=DIR`\n",
        OPENSSL_VERSION_MAJOR);
    return 0;
}

#endif
