/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_MODULE_H
#define KMS_MODULE_H

#include "../../../../Include/kms_loading.h"
#include "../../../../Include/kms_tasks.h"
#include "../provider.h"

/*
 * The functions of the project's PKCS#11 module, loaded and initialised at the first call: configuration, connections
 * and forks are its business, and a process that also loads it by another way shares them. NULL: see the error queue.
 */
CK_FUNCTION_LIST *module_functions(const struct provider *provider);

int module_is_loaded(void);

/* Those that do not wait, of the loaded module; NULL when it is of a version that has none. */
const struct kms_tasks *module_tasks(void);

/* The functions for loading keys; NULL when the loaded module has none. */
const struct kms_loading *module_loading(void);

/* NULL also if the interface is older than version 1.MINOR. */
const struct kms_loading *module_loading_since(CK_BYTE minor);

/* After somebody else in the process called C_Finalize. */
CK_RV module_initialise(CK_FUNCTION_LIST *functions);

/* Sets the engine's MODULE_PATH, which is used unless a module is loaded already. Returns 0 without memory. */
int module_set_path(const char *path);

#endif
