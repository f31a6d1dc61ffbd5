/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps libdispatch from killing a process that has no free descriptor.
 *
 * While work is queued, its monitor opens /proc/TID/stat of each worker every second, and traps if open returns -1. It does tolerate
 * a failed read. So in that case it gets another invalid descriptor. kmsd is linked with --wrap=open.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdarg.h>

/* Weak, because kmsctl and the tests link this file without --wrap. */
int __real_open(const char *path, int flags, ...) __attribute__((weak));
int __wrap_open(const char *path, int flags, ...);

int __wrap_open(const char *path, int flags, ...) {
    mode_t mode = 0;
    if ((flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE) {
        va_list arguments;
        va_start(arguments, flags);
        mode = va_arg(arguments, mode_t);
        va_end(arguments);
    }
    int descriptor = __real_open(path, flags, mode);
    if (descriptor >= 0 || (errno != EMFILE && errno != ENFILE) || flags != (O_RDONLY | O_NONBLOCK)) return descriptor;
    return fnmatch("/proc/[0-9]*/stat", path, FNM_PATHNAME) == 0 ? -2 : -1;
}
