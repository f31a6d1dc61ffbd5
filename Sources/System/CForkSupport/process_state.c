/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "process_state.h"

#include <malloc.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>

static _Atomic(void *) current;

void *process_state_get(void) { return atomic_load_explicit(&current, memory_order_acquire); }

void *process_state_set_once(void *state) {
    void *expected = NULL;
    return atomic_compare_exchange_strong(&current, &expected, state) ? state : expected;
}

void *process_log_sink(void *offered) {
    static void *_Atomic kept;
    void *expected = NULL;
    if (offered == NULL) return atomic_load_explicit(&kept, memory_order_acquire);
    return atomic_compare_exchange_strong(&kept, &expected, offered) ? offered : expected;
}

/* From here on malloc maps memory, and after each free it would map less and keep more. */
static const size_t mapped = 128 << 10;

bool process_can_have(size_t bytes) {
    if (bytes < mapped) {
        void *block = malloc(bytes);
        /* Without this the compiler leaves out both calls and believes in success. */
        __asm__ volatile("" : : "r"(block) : "memory");
        free(block);
        return block != NULL;
    }
    void *region = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (region == MAP_FAILED) return false;
    munmap(region, bytes);
    return true;
}

void return_free_memory(void) { malloc_trim(0); }
