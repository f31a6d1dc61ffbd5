/* SPDX-License-Identifier: Apache-2.0 */
#ifndef FIBER_H
#define FIBER_H

#include <stdbool.h>
#include <stddef.h>
#include <ucontext.h>

/*
 * A stack for code that stops in the middle while its thread does something else. The thread's own stack is one, too:
 * all zeros before its first switch.
 */
struct fiber {
    /* Where it stopped. */
    ucontext_t place;
    /* Below it is a page that nobody may touch. */
    void *stack;
    size_t size;
    /* What the sanitizers know it by. */
    void *shadow;
    void *history;
};

/* `body` begins at the first switch and must never return. False: there is no memory. */
bool fiber_make(struct fiber *fiber, void (*body)(void));

/* Of a fiber that nobody will switch to. */
void fiber_free(struct fiber *fiber);

/* Stops `from`, which runs now, and goes on with `to`. Returns when somebody switches to `from`. */
void fiber_switch(struct fiber *from, struct fiber *to);

/* The first thing that `body` does; `from` is who switched to it. */
void fiber_begin(struct fiber *from);

#endif
