/* SPDX-License-Identifier: Apache-2.0 */
#ifndef TASK_QUEUE_H
#define TASK_QUEUE_H

#include <stdbool.h>
#include <stdint.h>

/* The work items that have not started. The caller of each function holds the scheduler's lock. */

struct order {
    void (*work)(void *);
    void *argument;
    uint64_t began;
    unsigned niceness;
    struct order *next;
};

bool task_queue_is_empty(void);

/* Returns false if the item would start too late. */
bool task_queue_put(struct order *order);

/* Removes the item that starts next. Returns NULL if the queue is empty. */
struct order *task_queue_take(void);

/* Removes the item with this argument. Returns NULL if there is none. */
struct order *task_queue_remove(const void *argument);

#endif
