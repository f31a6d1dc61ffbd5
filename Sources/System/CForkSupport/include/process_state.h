/* SPDX-License-Identifier: Apache-2.0 */
#ifndef PROCESS_STATE_H
#define PROCESS_STATE_H

#include <stdbool.h>
#include <stddef.h>

/*
 * The one object that lives as long as the process. An atomic pointer in C, because a lazily initialised global of
 * Swift goes through swift_once, which can hang in a forked child.
 */
void *process_state_get(void);

/* Sets the pointer unless it is set already; returns what it is afterwards. */
void *process_state_set_once(void *state);

/*
 * The destination of log lines, as long as the process lives. The first one offered stays; the call returns the one that
 * stayed. Null reads without offering.
 */
void *process_log_sink(void *offered);

/* Whether the process can have so many more bytes at this moment. Takes them and gives them back untouched. */
bool process_can_have(size_t bytes);

/* Gives the heap's free pages back to the system. */
void return_free_memory(void);

#endif
