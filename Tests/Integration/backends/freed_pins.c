/* SPDX-License-Identifier: Apache-2.0 */
/* freed_pins MODULE PIN: logs in, and prints how many freed blocks of memory contained the end of the PIN. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <malloc.h>
#include <stdio.h>
#include <string.h>

#include "pkcs11.h"

enum { PART = 24 };
static const char *part;
static _Atomic int copies;

void __libc_free(void *block);

void free(void *block) {
    if (block && part && memmem(block, malloc_usable_size(block), part, PART)) copies++;
    __libc_free(block);
}

int main(int count, char **arguments) {
    if (count != 3 || strlen(arguments[2]) < PART) return 2;
    char *pin = arguments[2];
    part = pin + strlen(pin) - PART;
    CK_C_GetFunctionList get = dlsym(dlopen(arguments[1], RTLD_NOW), "C_GetFunctionList");
    CK_FUNCTION_LIST *module;
    CK_SLOT_ID slot;
    CK_ULONG slots = 1;
    CK_SESSION_HANDLE session;
    if (!get || get(&module) || module->C_Initialize(NULL) || module->C_GetSlotList(CK_TRUE, &slot, &slots)) return 2;
    if (module->C_OpenSession(slot, CKF_SERIAL_SESSION, NULL, NULL, &session)) return 2;
    module->C_Login(session, CKU_USER, (CK_UTF8CHAR *)pin, strlen(pin));
    module->C_Finalize(NULL);
    printf("%d\n", copies);
    return 0;
}
