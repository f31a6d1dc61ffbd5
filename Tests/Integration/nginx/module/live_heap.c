/* SPDX-License-Identifier: Apache-2.0 */
/* On SIGURG, a process writes the bytes that malloc has handed out to its standard error. It must be idle. */
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static void report(int signal) {
    (void)signal;
    struct mallinfo2 heap = mallinfo2();
    dprintf(STDERR_FILENO, "live heap of %d: %zu\n", getpid(), heap.uordblks + heap.hblkhd);
}

__attribute__((constructor)) static void install(void) { signal(SIGURG, report); }
