/* SPDX-License-Identifier: Apache-2.0 */
#ifndef TURNS_H
#define TURNS_H

#include <stddef.h>
#include <stdint.h>

/*
 * A load generator runs one turn for each line of its standard input, which has the turn's length in seconds. After the
 * turn it prints the number of operations and the seconds until the last one completed. Connections stay open between
 * turns. Any failed operation ends the program with status 1.
 *
 * Each thread calls `prepare` once, unless it is NULL, and passes the result to `work` until the deadline (see now_ns).
 * `work` returns the number of operations that it completed.
 */
void turns_serve(int threads, void *(*prepare)(void), size_t (*work)(void *state, uint64_t deadline));

#endif
