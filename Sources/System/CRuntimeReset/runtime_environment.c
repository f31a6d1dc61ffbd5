/* SPDX-License-Identifier: Apache-2.0 */
#include <stddef.h>

/*
 * The environment that the module's own Swift runtime sees; getenv(3) and the host still see the host's.
 *
 * The runtime walks through `environ` in its constructors, without a look at the pointer. libc's is null after
 * clearenv(3). It is null also in a host that loads the module with RTLD_DEEPBIND and has, as programs that name
 * `environ` do, a copy of that variable: the module then finds the one that nobody has set.
 *
 * With SWIFT_ROOT or SWIFT_BACKTRACE in the host's environment the runtime would catch the host's crashes, or warn on
 * its standard error that it cannot.
 */
static char no_crash_handlers[] = "SWIFT_BACKTRACE=enable=no";
static char *variables[] = {no_crash_handlers, NULL};

/* Hidden: the host must not take them for its own. */
#pragma GCC visibility push(hidden)
char **environ = variables;
extern char **__environ __attribute__((alias("environ")));
#pragma GCC visibility pop

/*
 * The runtime sees no command line either. Its own function comes with a constructor that parses /proc/self/maps, which
 * takes longer the more libraries the host has. Weak, so that a runtime that needs its own still links.
 */
__attribute__((weak, visibility("hidden"))) char **_swift_stdlib_getUnsafeArgvArgc(int *count) {
    static char *none[] = {NULL};
    *count = 0;
    return none;
}
