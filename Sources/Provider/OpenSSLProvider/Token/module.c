/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "module.h"

#include <dlfcn.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "../errors.h"

static const char installed[] = "/usr/lib/kms-pkcs11/kms_pkcs11.so";

/* A file beside the one that this code is in, symbolic links followed. `path` has PATH_MAX bytes. */
static int find_beside(const char *name, char *path) {
    Dl_info own;
    if (dladdr(installed, &own) == 0 || own.dli_fname == NULL || realpath(own.dli_fname, path) == NULL) return 0;
    char *slash = strrchr(path, '/');
    if (slash == NULL) return 0;
    size_t room = PATH_MAX - (size_t)(slash + 1 - path);
    int length = snprintf(slash + 1, room, "%s", name);
    return length >= 0 && (size_t)length < room && access(path, R_OK) == 0;
}

/* The module as it is installed, then as it is built. */
static const char *find_module(char *beside) {
    const char *named = secure_getenv("KMS_PKCS11_MODULE");
    if (named != NULL && named[0] != '\0') return named;
    if (find_beside("kms_pkcs11.so", beside) || find_beside("libkms_pkcs11.so", beside)) return beside;
    return installed;
}

static _Atomic(char *) engine_path;

/* A replaced path is not freed: another thread may be loading it. */
int module_set_path(const char *path) {
    char *copy = strdup(path);
    if (copy != NULL) atomic_store(&engine_path, copy);
    return copy != NULL;
}

CK_RV module_initialise(CK_FUNCTION_LIST *functions) {
    CK_C_INITIALIZE_ARGS arguments = {.flags = CKF_OS_LOCKING_OK};
    CK_RV result = functions->C_Initialize(&arguments);
    return result == CKR_CRYPTOKI_ALREADY_INITIALIZED ? CKR_OK : result;
}

static _Atomic(const struct kms_tasks *) tasks;
static _Atomic(const struct kms_loading *) loading;

const struct kms_tasks *module_tasks(void) { return atomic_load(&tasks); }

const struct kms_loading *module_loading(void) { return atomic_load(&loading); }

const struct kms_loading *module_loading_since(CK_BYTE minor) {
    const struct kms_loading *offered = module_loading();
    return offered != NULL && offered->version.major == 1 && offered->version.minor >= minor ? offered : NULL;
}

static const void *find_interface(void *library, const char *name) {
    CK_C_GetInterface get_interface = (CK_C_GetInterface)dlsym(library, "C_GetInterface");
    CK_INTERFACE *found = NULL;
    if (get_interface == NULL || get_interface((CK_UTF8CHAR *)name, NULL, &found, 0) != CKR_OK) return NULL;
    return found != NULL ? found->pFunctionList : NULL;
}

static int start(const struct provider *provider, void *library, CK_FUNCTION_LIST *functions) {
    CK_RV result = module_initialise(functions);
    if (result != CKR_OK) {
        return raise_error(
            provider, ERROR_MODULE,
            "the PKCS#11 module does not accept its configuration (0x%lx): `kmsctl config check` shows the error",
            result);
    }
    const struct kms_tasks *offered = find_interface(library, KMS_TASKS_INTERFACE);
    const struct kms_loading *loads = find_interface(library, KMS_LOADING_INTERFACE);
    if (offered != NULL && (offered->version.minor < 3 || loads == NULL || loads->version.minor < 2)) {
        return raise_error(provider, ERROR_MODULE, "the PKCS#11 module is older than version 0.5.0; upgrade kms-pkcs11");
    }
    atomic_store(&tasks, offered);
    atomic_store(&loading, loads);
    if (offered == NULL || !provider->starts_early || offered->prepare() == CKR_OK) return 1;
    return raise_error(provider, ERROR_MODULE, "openssl.cnf sets `thread = early`, but no thread can start");
}

static _Atomic(CK_FUNCTION_LIST *) loaded;

int module_is_loaded(void) { return atomic_load(&loaded) != NULL; }

/* Needs no lock: what two threads do at once here has one result, and the loader counts. */
CK_FUNCTION_LIST *module_functions(const struct provider *provider) {
    CK_FUNCTION_LIST *functions = atomic_load(&loaded);
    if (functions != NULL) return functions;

    char beside[PATH_MAX];
    const char *chosen = atomic_load(&engine_path);
    const char *path = chosen != NULL ? chosen : find_module(beside);
    const char *setting = chosen != NULL ? "MODULE_PATH" : "KMS_PKCS11_MODULE";
    void *library = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (library == NULL) {
        const char *cause = dlerror();
        raise_error(
            provider, ERROR_MODULE, "%s; install kms-pkcs11, or set the module path in %s",
            cause != NULL ? cause : path, setting);
        return NULL;
    }
    CK_C_GetFunctionList get_list = (CK_C_GetFunctionList)dlsym(library, "C_GetFunctionList");
    if (get_list == NULL || get_list(&functions) != CKR_OK || functions == NULL) {
        raise_error(provider, ERROR_MODULE, "%s is not a PKCS#11 module; correct %s", path, setting);
        return NULL;
    }
    if (chosen != NULL && find_interface(library, KMS_TASKS_INTERFACE) == NULL) {
        raise_error(
            provider, ERROR_MODULE,
            "%s is not the kms-pkcs11 module; set MODULE_PATH to %s, or use libp11's engine in dynamic_path", path,
            installed);
        return NULL;
    }
    if (!start(provider, library, functions)) return NULL;
    atomic_store(&loaded, functions);
    return functions;
}
