/* SPDX-License-Identifier: Apache-2.0 */
/*
 * runtime_lock MODULE ONCE SKIPPED: makes two threads of a forked child compete for a lock of the module's Swift runtime.
 * ONCE is the offset of swift_once in the module. The fork handler at the offset SKIPPED is not registered.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <linux/futex.h>
#include <link.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

typedef void handler(void);

/* Swift's once_t on 64-bit Linux. The lock is a priority-inheriting futex, which holds its owner's thread ID. */
struct once {
    _Alignas(8) int flag;
    _Atomic unsigned lock;
};

static void (*once)(struct once *, void (*)(void *), void *);
static struct once first, contended;
static unsigned long skipped;
static pthread_t waiter;

int __register_atfork(handler *prepare, handler *parent, handler *child, void *library) {
    int (*next)(handler *, handler *, handler *, void *) = dlsym(RTLD_NEXT, "__register_atfork");
    Dl_info info;
    if (child && dladdr(child, &info) && (char *)child == (char *)info.dli_fbase + skipped) return 0;
    return next(prepare, parent, child, library);
}

static void nothing(void *unused) { (void)unused; }

static void *compete(void *unused) {
    once(&contended, nothing, NULL);
    return unused;
}

static void hold_until_contended(void *unused) {
    if (pthread_create(&waiter, NULL, compete, unused) != 0) _exit(2);
    while (!(contended.lock & FUTEX_WAITERS)) usleep(100);
}

int main(int count, char **arguments) {
    if (count != 4) return 2;
    skipped = strtoul(arguments[3], NULL, 16);
    struct link_map *map;
    void *module = dlopen(arguments[1], RTLD_NOW);
    if (!module || dlinfo(module, RTLD_DI_LINKMAP, &map) != 0) return 2;
    once = (void *)(map->l_addr + strtoul(arguments[2], NULL, 16));
    /* The runtime caches this thread's ID. */
    once(&first, nothing, NULL);

    if (fork() == 0) {
        /* With its parent's thread ID, the owner retries the unlock for ever. */
        if (setrlimit(RLIMIT_CPU, &(struct rlimit){1, 1}) != 0) _exit(2);
        once(&contended, hold_until_contended, NULL);
        _exit(pthread_join(waiter, NULL));
    }
    int status;
    if (wait(&status) < 0 || (status != 0 && WTERMSIG(status) != SIGKILL)) return 2;
    puts(status ? "deadlock" : "released");
    return 0;
}
