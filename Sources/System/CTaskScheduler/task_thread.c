/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "task_thread.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include "fiber.h"
#include "fork_support.h"
#include "task_queue.h"
#include "thread_guard.h"

/* A task under way has a connection to the KMS, so a lane has no more of them than a KMS bears from one client. */
enum { MOST_UNDER_WAY = 256, MOST_DESCRIPTORS = 8 };

/* The limit for all lanes together, with parked and spawned tasks. */
enum { MAX_TASKS = 8192 };

/* Idle tasks beyond this number are freed when none of them has been needed for a while. */
enum { SPARE_TASKS = 16 };
static const uint64_t surplus_lifetime = 10000000000;

struct task {
    struct fiber fiber;
    struct order order;
    struct thread_state state;
    /* What it waits for. */
    struct pollfd *descriptors;
    nfds_t count;
    uint64_t until;
    int result;
    uint64_t alarm_time;
    void (*alarm_handler)(void *);
    void *alarm_argument;
    bool is_parked, is_interrupted, is_handshake;
    atomic_bool is_cancelled;
};

/* MARK: Queue */

/* Held inside the fork gate only, so that it is free in a child. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static bool has_thread, is_held;
static uint64_t generation;
static int bell = -1;

/* MARK: Of the thread alone */

/* Changed inside the fork gate only, so that a child can free what it does not need, and under the lock. */
static struct task *tasks[MAX_TASKS];
/* The first ones are under way; the others have a stack and nothing to do. */
static unsigned under_way, task_count;
/* How many of the tasks under way are parked. */
static unsigned parked;
/* The tasks of each lane that are under way and not parked. */
static unsigned active[TASK_LANES];
/* When a task last started while there was no surplus of idle ones. */
static uint64_t surplus_since;
static struct fiber home;
static __thread struct task *current;

/* Held by the thread while it does not wait. */
static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;
static atomic_bool is_exiting;

static uint64_t clock_now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
}

/* MARK: Tasks */

bool task_is_current(void) { return current != NULL; }

uint64_t task_began(void) { return current != NULL ? current->order.began : 0; }

bool task_is_foreground(void) { return current != NULL && current->order.lane != TASK_BACKGROUND_LANE; }

unsigned task_niceness(void) { return current != NULL ? current->order.niceness : 0; }

bool task_has_been_cancelled(void *handle) {
    struct task *task = handle;
    return task != NULL && (task->is_interrupted || atomic_load(&task->is_cancelled));
}

bool task_is_cancelled(void) { return task_has_been_cancelled(current); }

void task_note_handshake(void) {
    if (current != NULL) current->is_handshake = true;
}

bool task_is_handshake(void) { return current != NULL && current->is_handshake; }

void *task_self(void) { return current; }

void task_wake(void *task) {
    if (task != NULL) ((struct task *)task)->until = 0;
}

void task_interrupt(void *task) {
    ((struct task *)task)->is_interrupted = true;
    task_wake(task);
}

bool task_is_interrupted(void) { return current != NULL && current->is_interrupted; }

void task_clear_interruption(void) { current->is_interrupted = false; }

void task_set_alarm(void *handle, uint64_t time, void (*handler)(void *), void *argument) {
    struct task *task = handle;
    task->alarm_time = time;
    task->alarm_handler = handler;
    task->alarm_argument = argument;
}

/* Returns whether only the alarm has ended the wait. */
static bool handle_alarm(struct task *task) {
    void (*handler)(void *) = task->alarm_handler;
    if (handler == NULL || task->result > 0 || task_has_been_cancelled(task)) return false;
    uint64_t now = clock_now();
    if (now < task->alarm_time) return false;
    task->alarm_handler = NULL;
    handler(task->alarm_argument);
    return now < task->until;
}

int task_poll(struct pollfd *descriptors, nfds_t count, int milliseconds) {
    struct task *task = current;
    if (task == NULL) return poll(descriptors, count, milliseconds);
    if (count > MOST_DESCRIPTORS) {
        errno = EINVAL;
        return -1;
    }
    for (nfds_t index = 0; index < count; index++) descriptors[index].revents = 0;
    task->descriptors = descriptors;
    task->count = count;
    task->until = milliseconds < 0 ? UINT64_MAX : clock_now() + (uint64_t)milliseconds * 1000000;
    task->result = 0;
    do fiber_switch(&task->fiber, &home);
    while (handle_alarm(task));
    return task->result;
}

void task_park(int milliseconds) {
    struct task *task = current;
    task->is_parked = true;
    parked += 1;
    active[task->order.lane] -= 1;
    task_poll(NULL, 0, milliseconds);
    active[task->order.lane] += 1;
    parked -= 1;
    task->is_parked = false;
}

static bool is_full(unsigned lane) { return lane != TASK_BACKGROUND_LANE && active[lane] >= MOST_UNDER_WAY; }

/* The time at which a task resumes without an event. */
static uint64_t resume_time(struct task *task) {
    if (task->is_parked && is_full(task->order.lane)) return UINT64_MAX;
    if (task_has_been_cancelled(task)) return task->is_parked ? 0 : task->until;
    return task->alarm_handler != NULL && task->alarm_time < task->until ? task->alarm_time : task->until;
}

/* The body of every fiber: one order after the other. */
static void work(void) {
    fiber_begin(&home);
    for (;;) {
        struct task *task = current;
        task->order.work(task->order.argument);
        task->order.work = NULL;
        fiber_switch(&task->fiber, &home);
    }
}

/* Until the task waits or ends. Returns whether it has ended. */
static bool go_on(struct task *task) {
    struct thread_state own = thread_state_exchange(task->state);
    current = task;
    fiber_switch(&home, &task->fiber);
    current = NULL;
    task->state = thread_state_exchange(own);
    return task->order.work == NULL;
}

static void free_last_task(void) {
    task_count -= 1;
    fiber_free(&tasks[task_count]->fiber);
    free(tasks[task_count]);
}

static void go_on_at(unsigned index) {
    /* A busy thread hardly ever waits, so `stop` could not take the mutex from it. */
    if (atomic_load(&is_exiting)) {
        pthread_mutex_unlock(&turn);
        for (;;) pause();
    }
    struct task *task = tasks[index];
    if (!go_on(task)) return;
    fork_gate_enter();
    pthread_mutex_lock(&lock);
    under_way -= 1;
    active[task->order.lane] -= 1;
    tasks[index] = tasks[under_way];
    tasks[under_way] = task;
    if (task_count - under_way > MOST_UNDER_WAY) free_last_task();
    pthread_mutex_unlock(&lock);
    fork_gate_leave();
}

/* MARK: The thread */

static struct task *make_task(void) {
    struct task *task = calloc(1, sizeof *task);
    if (task != NULL && fiber_make(&task->fiber, work)) return task;
    free(task);
    return NULL;
}

/* Returns false without memory for another task. The caller holds the lock. */
static bool has_idle_task(void) {
    if (under_way == task_count && task_count < MAX_TASKS && (tasks[task_count] = make_task()) != NULL) task_count += 1;
    return under_way < task_count;
}

/* Gives an order to the next idle task. The caller holds the lock. */
static struct task *assign(const struct order *order) {
    struct task *task = tasks[under_way];
    atomic_store(&task->is_cancelled, false);
    task->is_interrupted = false;
    task->is_handshake = false;
    task->alarm_handler = NULL;
    task->order = *order;
    task->state = (struct thread_state){0};
    task->count = 0;
    task->until = 0;
    task->result = 0;
    under_way += 1;
    active[order->lane] += 1;
    if (task_count - under_way <= SPARE_TASKS) surplus_since = order->began;
    return task;
}

/* Returns TASK_LANES if no lane can start an order. The caller holds the lock. */
static unsigned next_lane(void) {
    if (is_held || task_queue_is_empty()) return TASK_LANES;
    unsigned lane = 0;
    while (lane < TASK_LANES && (is_full(lane) || !task_queue_has_items(lane))) lane++;
    return lane;
}

/* Gives the next order to a task that has nothing to do. */
static bool take_order(void) {
    fork_gate_enter();
    pthread_mutex_lock(&lock);
    unsigned lane = next_lane();
    bool is_taken = lane < TASK_LANES && has_idle_task();
    if (is_taken) {
        struct order *order = task_queue_take(lane);
        assign(order);
        free(order);
    }
    pthread_mutex_unlock(&lock);
    fork_gate_leave();
    return is_taken;
}

void *task_spawn(void (*work)(void *), void *argument) {
    struct order order = {
        work, argument, current->order.owner, clock_now(), current->order.niceness, TASK_BACKGROUND_LANE, NULL};
    fork_gate_enter();
    pthread_mutex_lock(&lock);
    struct task *task = has_idle_task() ? assign(&order) : NULL;
    pthread_mutex_unlock(&lock);
    fork_gate_leave();
    return task;
}

/* Frees the stacks of a past burst. Returns the time at which to call it again. */
static uint64_t free_surplus(void) {
    if (task_count - under_way <= SPARE_TASKS) return UINT64_MAX;
    if (clock_now() < surplus_since + surplus_lifetime) return surplus_since + surplus_lifetime;
    fork_gate_enter();
    pthread_mutex_lock(&lock);
    while (task_count - under_way > SPARE_TASKS) free_last_task();
    pthread_mutex_unlock(&lock);
    fork_gate_leave();
    return UINT64_MAX;
}

/* Until one of the tasks can go on, or there is an order. */
static void wait_for_events(void) {
    /* Only the pages in use take memory. */
    static struct pollfd all[1 + MAX_TASKS * MOST_DESCRIPTORS];
    nfds_t count = 1;
    uint64_t until = free_surplus();
    all[0] = (struct pollfd){.fd = bell, .events = POLLIN};
    for (unsigned index = 0; index < under_way; index++) {
        struct task *task = tasks[index];
        for (nfds_t number = 0; number < task->count; number++) all[count++] = task->descriptors[number];
        uint64_t time = resume_time(task);
        if (time < until) until = time;
    }
    int milliseconds = -1;
    if (until != UINT64_MAX) {
        uint64_t now = clock_now();
        uint64_t left = until > now ? (until - now + 999999) / 1000000 : 0;
        milliseconds = left < 60000 ? (int)left : 60000;
    }
    pthread_mutex_unlock(&turn);
    int ready = poll(all, count, milliseconds);
    pthread_mutex_lock(&turn);
    if (ready > 0 && all[0].revents != 0) {
        eventfd_t rings;
        eventfd_read(bell, &rings);
    }
    count = 1;
    for (unsigned index = 0; index < under_way; index++) {
        struct task *task = tasks[index];
        for (nfds_t number = 0; number < task->count; number++, count++) {
            if (ready > 0) task->descriptors[number].revents = all[count].revents;
            if (task->descriptors[number].revents != 0) task->result += 1;
        }
    }
}

static void resume_ready_tasks(void) {
    uint64_t now = clock_now();
    /* From the end, because the last one takes the place of one that ends. */
    for (unsigned index = under_way; index-- > 0;) {
        if (tasks[index]->result > 0 || resume_time(tasks[index]) <= now) go_on_at(index);
    }
}

static void *serve(void *nothing) {
    pthread_mutex_lock(&turn);
    for (;;) {
        while (take_order()) go_on_at(under_way - 1);
        wait_for_events();
        resume_ready_tasks();
        /* Parked tasks get the capacity that has just become free, before new ones do. */
        if (parked > 0) resume_ready_tasks();
    }
    return nothing;
}

/* exit(3) takes libraries apart that a task may be using: the thread does not get its turn again. */
static void stop(void) {
    struct timespec until;
    if (!has_thread || generation != fork_support_generation() || clock_gettime(CLOCK_REALTIME, &until) != 0) return;
    atomic_store(&is_exiting, true);
    until.tv_sec += 5;
    pthread_mutex_timedlock(&turn, &until);
}

/*
 * The parent's tasks are not the child's. Their stacks go; the bell stays open, because a host that closes all
 * descriptors may have another one of that number.
 */
static void forget_parent(void) {
    while (task_count > 0) free_last_task();
    under_way = parked = 0;
    is_held = false;
    for (unsigned lane = 0; lane < TASK_LANES; lane++) {
        active[lane] = 0;
        while (task_queue_has_items(lane)) free(task_queue_take(lane));
    }
    turn = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
}

/* False: the program does not let it start. */
static bool start_thread(void) {
    static bool stops_at_exit;
    if (has_thread && generation == fork_support_generation()) return true;
    if (has_thread) forget_parent();
    has_thread = false;
    generation = fork_support_generation();
    if (!stops_at_exit && atexit(stop) != 0) return false;
    stops_at_exit = true;
    bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (bell < 0) return false;
    /* The host's signals are for the host's threads. */
    sigset_t all, previous;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous);
    pthread_t thread;
    int result = pthread_create(&thread, NULL, serve, NULL);
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    if (result != 0) {
        close(bell);
        return false;
    }
    pthread_setname_np(thread, "kms-tasks");
    pthread_detach(thread);
    has_thread = true;
    return true;
}

static bool prepare(void) {
    fork_gate_enter();
    pthread_mutex_lock(&lock);
    bool is_served = start_thread();
    pthread_mutex_unlock(&lock);
    fork_gate_leave();
    return is_served;
}

static void prepare_child(void) { prepare(); }

static pthread_once_t follows_forks = PTHREAD_ONCE_INIT;

static void follow_forks(void) { pthread_atfork(NULL, NULL, prepare_child); }

bool task_prepare(void) { return pthread_once(&follows_forks, follow_forks) == 0 && prepare(); }

static int put_order(struct order *order) {
    bool is_first = !task_queue_has_items(order->lane);
    if (!task_queue_put(order)) return EAGAIN;
    /* The first order in the lane has already woken the thread. */
    if (is_first && !is_held) eventfd_write(bell, 1);
    return 0;
}

void task_hold(bool holds) {
    fork_gate_enter();
    pthread_mutex_lock(&lock);
    bool rings = is_held && !holds && !task_queue_is_empty() && generation == fork_support_generation();
    is_held = holds;
    pthread_mutex_unlock(&lock);
    if (rings) eventfd_write(bell, 1);
    fork_gate_leave();
}

bool task_cancel(const void *argument) {
    fork_gate_enter();
    pthread_mutex_lock(&lock);
    struct order *order = task_queue_remove(argument);
    bool was_queued = order != NULL;
    free(order);
    if (!was_queued && has_thread && generation == fork_support_generation()) {
        /* A task that is just ending can have the same argument, so all matches are marked. */
        for (unsigned index = 0; index < under_way; index++) {
            if (tasks[index]->order.owner == argument) atomic_store(&tasks[index]->is_cancelled, true);
        }
        eventfd_write(bell, 1);
    }
    pthread_mutex_unlock(&lock);
    fork_gate_leave();
    return was_queued;
}

/* MARK: Without the thread */

struct visit {
    struct fiber host, guest;
    void (*work)(void *);
    void *argument;
    void (*refused)(void);
};

static __thread struct visit *visit;

static void work_here(void) {
    static atomic_bool is_told;
    struct visit *own = visit;
    fiber_begin(&own->host);
    if (!atomic_exchange(&is_told, true)) own->refused();
    own->work(own->argument);
    fiber_switch(&own->guest, &own->host);
}

static int run_here(void (*work)(void *), void *argument, void (*refused)(void)) {
    struct visit *own = calloc(1, sizeof *own);
    if (own == NULL || !fiber_make(&own->guest, work_here)) {
        free(own);
        return ENOMEM;
    }
    own->work = work;
    own->argument = argument;
    own->refused = refused;
    visit = own;
    fiber_switch(&own->host, &own->guest);
    fiber_free(&own->guest);
    free(own);
    return 0;
}

int task_begin(void (*work)(void *argument), void *argument, unsigned lane, unsigned niceness, void (*refused)(void)) {
    struct order *order = malloc(sizeof *order);
    if (order == NULL) return ENOMEM;
    *order = (struct order){work, argument, argument, clock_now(), niceness, lane % TASK_LANES, NULL};
    fork_gate_enter();
    pthread_mutex_lock(&lock);
    bool is_served = start_thread();
    int result = is_served ? put_order(order) : 0;
    pthread_mutex_unlock(&lock);
    fork_gate_leave();
    if (!is_served || result != 0) free(order);
    return is_served ? result : run_here(work, argument, refused);
}
