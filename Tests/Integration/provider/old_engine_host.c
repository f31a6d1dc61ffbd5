/* SPDX-License-Identifier: Apache-2.0 */
/* old_engine_host FILE: a mock of OpenSSL 1.1.1 that loads an engine. The exit code is 0 if the engine accepts it. */
#include <dlfcn.h>
#include <stddef.h>

unsigned long OpenSSL_version_num(void) { return 0x1010117fUL; }

int main(int count, char **arguments) {
    void *file = count == 2 ? dlopen(arguments[1], RTLD_NOW) : NULL;
    if (file == NULL) return 64;
    unsigned long (*check)(unsigned long) = (unsigned long (*)(unsigned long))dlsym(file, "v_check");
    return check(0x00030000) >= 0x00030000 ? 0 : 1;
}
