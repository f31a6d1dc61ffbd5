/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "thread_guard.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <time.h>

static __thread struct thread_state current;

bool request_guard_enter(void) {
    if (current.is_inside_request) return false;
    current.is_inside_request = true;
    return true;
}

void request_guard_leave(void) { current.is_inside_request = false; }

bool request_guard_is_inside(void) { return current.is_inside_request; }

uintptr_t thread_number(void) { return (uintptr_t)&current; }

uint64_t call_clock_exchange(uint64_t began) {
    uint64_t previous = current.call_began;
    current.call_began = began;
    return previous;
}

uint64_t call_clock_began(void) { return current.call_began; }

void *manual_clock_exchange(void *clock) {
    void *previous = current.manual_clock;
    current.manual_clock = clock;
    return previous;
}

void *manual_clock(void) { return current.manual_clock; }

struct thread_state thread_state_exchange(struct thread_state state) {
    struct thread_state previous = current;
    current = state;
    return previous;
}

static bool is_sigpipe_pending(void) {
    sigset_t pending;
    return sigpending(&pending) == 0 && sigismember(&pending, SIGPIPE) == 1;
}

void sigpipe_guard_begin(struct sigpipe_guard *guard) {
    sigset_t only;
    sigemptyset(&only);
    sigaddset(&only, SIGPIPE);
    guard->is_active = pthread_sigmask(SIG_BLOCK, &only, &guard->previous) == 0;
    /* Only a blocked signal can be pending. */
    guard->was_pending = guard->is_active && sigismember(&guard->previous, SIGPIPE) == 1 && is_sigpipe_pending();
}

void sigpipe_guard_end(struct sigpipe_guard *guard) {
    if (!guard->is_active) return;
    if (!guard->was_pending && is_sigpipe_pending()) {
        static const struct timespec no_time;
        sigset_t only;
        sigemptyset(&only);
        sigaddset(&only, SIGPIPE);
        while (sigtimedwait(&only, NULL, &no_time) == -1 && errno == EINTR) continue;
    }
    pthread_sigmask(SIG_SETMASK, &guard->previous, NULL);
    guard->is_active = false;
}

void *process_library_context(void *offered) {
    static void *_Atomic kept;
    void *expected = NULL;
    if (offered == NULL) return atomic_load(&kept);
    return atomic_compare_exchange_strong(&kept, &expected, offered) ? offered : expected;
}
