/* SPDX-License-Identifier: Apache-2.0 */
#ifndef TASK_QUEUE_H
#define TASK_QUEUE_H

#include <stdbool.h>
#include <stdint.h>

#include "task_thread.h"

/* The work items that have not started. The caller of each function holds the scheduler's lock. */

struct order {
    void (*work)(void *);
    void *argument;
    /* The argument by which task_cancel finds it. A spawned task has that of its parent. */
    const void *owner;
    uint64_t began;
    unsigned niceness, lane;
    struct order *next;
};

bool task_queue_is_empty(void);

/* Returns false if the item would start too late. */
bool task_queue_put(struct order *order);

/* Whether an item waits in this lane. */
bool task_queue_has_items(unsigned lane);

/* Removes the item of this lane that starts next. Returns NULL if there is none. */
struct order *task_queue_take(unsigned lane);

/* Removes the item with this argument. Returns NULL if there is none. */
struct order *task_queue_remove(const void *argument);

#endif
