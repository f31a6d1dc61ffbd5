/* SPDX-License-Identifier: Apache-2.0 */
/* In each lane, each power of two of the niceness has a FIFO with its own limits, so a flood fills only its own. */
#include "task_queue.h"

#include <stddef.h>

enum { LEVELS = 10, MAX_LENGTH = 4096 };

/* One in this many starts goes to the oldest item, so that no item waits forever. */
enum { OLDEST_PERIOD = 8 };

/* If the first item has waited for this many nanoseconds, the KMS is too slow for further ones. */
static const uint64_t max_wait = 3000000000;

static struct level {
    struct order *first, *last;
    unsigned length;
} lanes[TASK_LANES][LEVELS];

static unsigned total, lengths[TASK_LANES];

bool task_queue_is_empty(void) { return total == 0; }

bool task_queue_has_items(unsigned lane) { return lengths[lane] > 0; }

bool task_queue_put(struct order *order) {
    struct level *levels = lanes[order->lane], *level = levels;
    for (unsigned rest = order->niceness; rest > 0 && level < levels + LEVELS - 1; rest /= 2) level++;
    if (level->length >= MAX_LENGTH) return false;
    if (level->first != NULL && order->began > level->first->began + max_wait) return false;
    *(level->last != NULL ? &level->last->next : &level->first) = order;
    level->last = order;
    level->length += 1;
    lengths[order->lane] += 1;
    total += 1;
    return true;
}

/* Removes the item after `previous`, or the first one if that is NULL. */
static struct order *remove_after(struct level *level, struct order *previous) {
    struct order **link = previous != NULL ? &previous->next : &level->first, *order = *link;
    *link = order->next;
    if (level->last == order) level->last = previous;
    level->length -= 1;
    lengths[order->lane] -= 1;
    total -= 1;
    return order;
}

struct order *task_queue_take(unsigned lane) {
    static unsigned starts[TASK_LANES];
    bool takes_oldest = ++starts[lane] % OLDEST_PERIOD == 0;
    struct level *best = NULL;
    for (struct level *level = lanes[lane]; level < lanes[lane] + LEVELS; level++) {
        if (level->first == NULL) continue;
        if (best == NULL || (takes_oldest && level->first->began < best->first->began)) best = level;
    }
    return best != NULL ? remove_after(best, NULL) : NULL;
}

struct order *task_queue_remove(const void *argument) {
    for (unsigned lane = 0; lane < TASK_LANES; lane++) {
        for (struct level *level = lanes[lane]; lengths[lane] > 0 && level < lanes[lane] + LEVELS; level++) {
            for (struct order *previous = NULL, *order = level->first; order != NULL; order = order->next) {
                if (order->argument == argument) return remove_after(level, previous);
                previous = order;
            }
        }
    }
    return NULL;
}
