/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "fiber.h"

#include <sys/mman.h>
#include <unistd.h>

/* The sanitizers follow a stack only when they are told of it. GCC and clang say differently that one is there. */
#ifndef __has_feature
#define __has_feature(name) 0
#endif
#if __has_feature(address_sanitizer) || defined(__SANITIZE_ADDRESS__)
#define HAS_ADDRESS_SANITIZER
#include <sanitizer/common_interface_defs.h>
#endif
#if __has_feature(thread_sanitizer) || defined(__SANITIZE_THREAD__)
#define HAS_THREAD_SANITIZER
#include <sanitizer/tsan_interface.h>
#endif

/*
 * The module needs 31 KB for its first signature, and a TLS handshake with the KMS more. What is not touched costs
 * nothing.
 */
enum { STACK_SIZE = 512 << 10 };

/* One page, which is up to 64 KiB on arm64. */
#define GUARD_SIZE ((size_t)sysconf(_SC_PAGESIZE))

bool fiber_make(struct fiber *fiber, void (*body)(void)) {
    void *region = mmap(
        NULL, GUARD_SIZE + STACK_SIZE, PROT_READ | PROT_WRITE,
        MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
    if (region == MAP_FAILED) return false;
    if (mprotect(region, GUARD_SIZE, PROT_NONE) != 0 || getcontext(&fiber->place) != 0) {
        munmap(region, GUARD_SIZE + STACK_SIZE);
        return false;
    }
    fiber->stack = (char *)region + GUARD_SIZE;
    fiber->size = STACK_SIZE;
    fiber->shadow = NULL;
    fiber->history = NULL;
    fiber->place.uc_stack.ss_sp = fiber->stack;
    fiber->place.uc_stack.ss_size = fiber->size;
    fiber->place.uc_link = NULL;
    makecontext(&fiber->place, body, 0);
#ifdef HAS_THREAD_SANITIZER
    fiber->history = __tsan_create_fiber(0);
#endif
    return true;
}

void fiber_free(struct fiber *fiber) {
#ifdef HAS_THREAD_SANITIZER
    __tsan_destroy_fiber(fiber->history);
#endif
    munmap((char *)fiber->stack - GUARD_SIZE, GUARD_SIZE + fiber->size);
}

void fiber_switch(struct fiber *from, struct fiber *to) {
#ifdef HAS_ADDRESS_SANITIZER
    __sanitizer_start_switch_fiber(&from->shadow, to->stack, to->size);
#endif
#ifdef HAS_THREAD_SANITIZER
    from->history = __tsan_get_current_fiber();
    __tsan_switch_to_fiber(to->history, 0);
#endif
    swapcontext(&from->place, &to->place);
#ifdef HAS_ADDRESS_SANITIZER
    __sanitizer_finish_switch_fiber(from->shadow, NULL, NULL);
#endif
}

void fiber_begin(struct fiber *from) {
#ifdef HAS_ADDRESS_SANITIZER
    const void *stack;
    __sanitizer_finish_switch_fiber(NULL, &stack, &from->size);
    from->stack = (void *)stack;
#else
    (void)from;
#endif
}
