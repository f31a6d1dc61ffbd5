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
#include <openssl/store.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <string.h>

#include "activation.h"
#include "engine.h"
#include "host_version.h"
#include "key_generation.h"
#include "Token/module.h"
#include "References/pin_mask.h"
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

/* MARK: Commands of openssl.cnf */

enum { COMMAND_MODULE_PATH = ENGINE_CMD_BASE, COMMAND_PIN, COMMAND_IGNORED };

/* openssl(1) sends this to the engine of its option -engine, and not to those that only openssl.cnf loads. */
enum { COMMAND_USER_INTERFACE = COMMAND_IGNORED + 6 };
#define USER_INTERFACE {COMMAND_USER_INTERFACE, "SET_USER_INTERFACE", "Ignored", ENGINE_CMD_FLAG_INTERNAL}

static const ENGINE_CMD_DEFN commands[] = {
    {COMMAND_MODULE_PATH, "MODULE_PATH", "The path of kms_pkcs11.so", ENGINE_CMD_FLAG_STRING},
    {COMMAND_PIN, "PIN", "The API key, file:/path or env:NAME", ENGINE_CMD_FLAG_STRING},
    {COMMAND_IGNORED, "FORCE_LOGIN", "Ignored; the engine always logs in", ENGINE_CMD_FLAG_NO_INPUT},
    {COMMAND_IGNORED + 1, "VERBOSE", "Ignored; the module has its own log settings", ENGINE_CMD_FLAG_NO_INPUT},
    {COMMAND_IGNORED + 2, "QUIET", "Ignored; the module has its own log settings", ENGINE_CMD_FLAG_NO_INPUT},
    {COMMAND_IGNORED + 3, "DEBUG_LEVEL", "Ignored; the module has its own log settings", ENGINE_CMD_FLAG_NUMERIC},
    {COMMAND_IGNORED + 4, "INIT_ARGS", "Ignored; the module has its own settings", ENGINE_CMD_FLAG_STRING},
    {COMMAND_IGNORED + 5, "RE_ENUMERATE", "Ignored; each lookup lists the slots", ENGINE_CMD_FLAG_NO_INPUT},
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
    if (command == COMMAND_USER_INTERFACE) {
        key_generation_refuse(ENGINE_get_id(engine));
        return 1;
    }
    if (command < COMMAND_MODULE_PATH || command > COMMAND_USER_INTERFACE) return 0;
    /* A section with libp11's commands is written for libp11's id. */
    if (ENGINE_get_id(engine) == default_id && !take_libp11_id(engine)) return 0;
    if (command >= COMMAND_IGNORED) return 1;
    return text != NULL && (command == COMMAND_PIN ? set_pin(text) : module_set_path(text));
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

/* Callers read a public key's numbers with functions such as EVP_PKEY_get0_RSA, which need an ordinary key. */
static EVP_PKEY *load_public_key(ENGINE *engine, const char *key_id, UI_METHOD *method, void *data) {
    EVP_PKEY *remote = load_key(engine, key_id, method, data);
    if (remote == NULL) return NULL;
    unsigned char *der = NULL;
    int length = i2d_PUBKEY(remote, &der);
    const unsigned char *next = der;
    EVP_PKEY *key = length > 0 ? d2i_PUBKEY_ex(NULL, &next, length, NULL, "provider!=kms") : NULL;
    OPENSSL_free(der);
    EVP_PKEY_free(remote);
    return key;
}

static EVP_PKEY *generate_key(ENGINE *engine, const char *key_id, UI_METHOD *method, void *data) {
    (void)engine, (void)key_id, (void)method, (void)data;
    return EVP_PKEY_Q_keygen(NULL, "provider!=kms", "EC", "P-256");
}

/*
 * In some releases, ENGINE_load_private_key converts a key into a legacy key, which fails or crashes for a key in a KMS
 * (openssl#22945: 3.0.12, 3.0.13, 3.1.4, 3.1.5, 3.2.0 and 3.2.1). Distributions backport the fix, so this tries it with
 * a throwaway key.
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

/* Whether this is one of the releases that convert keys. In each of them, an EVP_PKEY begins with its legacy type. */
static int has_known_key_layout(void) {
    static const char *const releases[] = {"3.0.12", "3.0.13", "3.1.4", "3.1.5", "3.2.0", "3.2.1"};
    for (size_t index = 0; index < sizeof releases / sizeof *releases; index++) {
        if (strcmp(OpenSSL_version(OPENSSL_VERSION_STRING), releases[index]) == 0) return 1;
    }
    return 0;
}

/*
 * OpenSSL converts only keys with a legacy type, so this removes the type from the opaque structure.
 *
 * The public API cannot do that: EVP_PKEY_set_type frees the key, and the type follows from the key manager's names, which
 * TLS needs. A legacy key with our own RSA_METHOD would get PSS as a raw RSA operation, which needs DECRYPT in the KMS.
 */
static int prevent_conversion(EVP_PKEY *key) {
    int *type = (int *)key;
    if (!has_known_key_layout() || *type != EVP_PKEY_get_id(key)) return 0;
    if (*type == EVP_PKEY_RSA || *type == EVP_PKEY_EC) *type = EVP_PKEY_KEYMGMT;
    return 1;
}

EVP_PKEY *engine_load_private_key(ENGINE *engine, const char *key_id, UI_METHOD *method, void *data) {
    if (!converts_keys()) return load_key(engine, key_id, method, data);
    EVP_PKEY *key = load_key(engine, key_id, method, data);
    if (key == NULL || prevent_conversion(key)) return key;
    EVP_PKEY_free(key);
    ERR_raise_data(
        ERR_LIB_ENGINE, ENGINE_R_NOT_LOADED,
        "OpenSSL %s cannot load a KMS key through an engine; use a key reference file (`kmsctl key reference"
        " NAME`), or libp11's engine",
        OpenSSL_version(OPENSSL_VERSION_STRING));
    return NULL;
}

static EVP_PKEY *load_private_key(ENGINE *engine, const char *key_id, UI_METHOD *method, void *data) {
    if (key_id == NULL || dlsym(RTLD_DEFAULT, "ngx_cycle") == NULL) {
        return engine_load_private_key(engine, key_id, method, data);
    }
    char *unmasked = pin_mask_take((char *)key_id);
    EVP_PKEY *key = unmasked != NULL ? engine_load_private_key(engine, unmasked, method, data) : NULL;
    pin_mask_free(unmasked);
    return key;
}

/* MARK: The engine */

/*
 * With `init = 0`, libp11 is initialized when it becomes a default, as by `ssl_engine`. An engine without methods never
 * is, so ours initializes itself for the life of the process.
 */
static int initialize(ENGINE *engine) {
    static ENGINE *volatile initialized;
    if (initialized == NULL && ENGINE_init(engine)) initialized = engine;
    return initialized != NULL;
}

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
        ENGINE_set_ctrl_function(engine, control) &&
        ENGINE_set_load_privkey_function(engine, load_private_key) &&
        ENGINE_set_load_pubkey_function(engine, load_public_key) && initialize(engine) &&
        (is_libp11 ? take_libp11_id(engine) : ENGINE_set_id(engine, id != NULL ? id : default_id));
}

/* OpenSSL calls this first. Version 1.1 has the same `interface` number as version 3, but other structures. */
unsigned long v_check(unsigned long interface) {
    int is_same = host_version_check(NULL, host_version_at(__builtin_return_address(0)));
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
