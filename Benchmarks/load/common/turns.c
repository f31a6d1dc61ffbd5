/* SPDX-License-Identifier: Apache-2.0 */
#include "turns.h"
#include "clock.h"
#include "fail.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

static struct {
    void *(*prepare)(void);
    size_t (*work)(void *state, uint64_t deadline);
    /* All threads meet here at the start and at the end of a turn. */
    pthread_barrier_t barrier;
    uint64_t deadline;
    atomic_size_t count;
} pool;

static void *run_thread(void *unused)
{
    void *state = pool.prepare ? pool.prepare() : NULL;
    for (;;) {
        pthread_barrier_wait(&pool.barrier);
        size_t count = 0;
        do count += pool.work(state, pool.deadline);
        while (now_ns() < pool.deadline);
        pool.count += count;
        pthread_barrier_wait(&pool.barrier);
    }
    return unused;
}

void turns_serve(int threads, void *(*prepare)(void), size_t (*work)(void *state, uint64_t deadline))
{
    if (threads < 1 || threads > 512) fail("THREADS must be from 1 to 512");
    pool.prepare = prepare;
    pool.work = work;
    pthread_barrier_init(&pool.barrier, NULL, (unsigned)threads + 1);
    for (pthread_t thread; threads > 0; threads--)
        if (pthread_create(&thread, NULL, run_thread, NULL) != 0) fail("cannot start a thread");
    for (double seconds; scanf("%lf", &seconds) == 1;) {
        uint64_t start = now_ns();
        pool.deadline = start + (uint64_t)(seconds * 1e9);
        pool.count = 0;
        pthread_barrier_wait(&pool.barrier);
        pthread_barrier_wait(&pool.barrier);
        printf("%zu %.6f\n", (size_t)pool.count, (double)(now_ns() - start) / 1e9);
        fflush(stdout);
    }
}
