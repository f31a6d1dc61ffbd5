/*
 * Tasks of one thread, without the module: they wait for pipes and for time, while their process forks.
 *
 *     tasks             the thread starts with the first task
 *     tasks --early     it starts before, and with each child; a child then lets none start
 *     tasks --alone     without children
 *
 * SPDX-License-Identifier: Apache-2.0
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fork_support.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <task_thread.h>
#include <unistd.h>

enum { FEEDERS = 4, TASKS_EACH = 1000, CHILDREN = 3 };

static sem_t finished;
static bool is_refused;

static void check(bool is_right, const char *what) {
    if (is_right) return;
    fprintf(stderr, "FAIL  %s\n", what);
    _exit(1);
}

static void refused(void) { is_refused = true; }

/* Touches much of its stack, and waits twice: in vain, and for what is there. */
static void work(void *argument) {
    const char *number = argument;
    char deep[20000];
    int ends[2];
    memset(deep, *number, sizeof deep);
    check(pipe(ends) == 0, "pipe");
    struct pollfd answer = {.fd = ends[0], .events = POLLIN};
    check(task_poll(&answer, 1, *number % 7) == 0, "nothing came in time");
    check(write(ends[1], "x", 1) == 1 && task_poll(&answer, 1, 60000) == 1, "something came");
    check(deep[sizeof deep / 2] == *number, "the stack is the task's own");
    close(ends[0]);
    close(ends[1]);
    sem_post(&finished);
}

static void begin(char *number) {
    while (task_begin(work, number, 0, 0, refused) != 0) usleep(1000);
}

static void *feed(void *nothing) {
    static char numbers[TASKS_EACH];
    for (int n = 0; n < TASKS_EACH; n++) begin(&numbers[n]);
    return nothing;
}

static void wait_for(int tasks) {
    while (tasks-- > 0) sem_wait(&finished);
}

static void do_many(void) {
    pthread_t feeders[FEEDERS];
    for (int n = 0; n < FEEDERS; n++) check(pthread_create(&feeders[n], NULL, feed, NULL) == 0, "pthread_create");
    wait_for(FEEDERS * TASKS_EACH);
    for (int n = 0; n < FEEDERS; n++) pthread_join(feeders[n], NULL);
}

/* MARK: Too many */

static int gate[2];

static void wait_for_gate(void *nothing) {
    (void)nothing;
    struct pollfd answer = {.fd = gate[0], .events = POLLIN};
    check(task_poll(&answer, 1, 60000) == 1, "the gate opens");
    sem_post(&finished);
}

static void hold(void *nothing) {
    sem_post(&finished);
    wait_for_gate(nothing);
}

/* While no task ends, the queue grows to its limit, and then each further task is refused at once. */
static void fill_queue(void) {
    int count = 0, result;
    check(pipe(gate) == 0, "pipe");
    while ((result = task_begin(wait_for_gate, NULL, 0, 0, refused)) == 0) count++;
    check(result == EAGAIN && count >= 4096, "a full queue");
    check(task_begin(wait_for_gate, &count, 0, 1, refused) == 0, "another niceness has its own queue");
    if (!task_cancel(&count)) count++;
    check(task_begin(hold, NULL, 1, 0, refused) == 0, "another lane has its own queue");
    wait_for(1);
    count++;
    check(write(gate[1], "x", 1) == 1, "write");
    wait_for(count);
    do_many();
}

/* MARK: Niceness and cancellation */

static void take_position(void *position) {
    static int next;
    *(int *)position = ++next;
    sem_post(&finished);
}

static void overtake(void) {
    int greedy[100] = {0}, modest = 0;
    check(pipe(gate) == 0, "pipe");
    for (int n = 0; n < 256; n++) check(task_begin(hold, NULL, 0, 0, refused) == 0, "task_begin");
    wait_for(256);
    for (int n = 0; n < 100; n++) check(task_begin(take_position, &greedy[n], 0, 300, refused) == 0, "task_begin");
    check(task_begin(take_position, &modest, 0, 0, refused) == 0, "task_begin");
    check(task_cancel(&greedy[0]) && task_cancel(&greedy[50]) && task_cancel(&greedy[99]), "queued tasks are removed");
    check(write(gate[1], "x", 1) == 1, "write");
    wait_for(256 + 98);
    check(modest <= 2 && greedy[98] == 98, "a lower niceness starts first");
    check(greedy[0] + greedy[50] + greedy[99] == 0, "cancelled tasks do not run");
}

static void park(void *nothing) {
    (void)nothing;
    sem_post(&finished);
    while (!task_is_cancelled()) task_park(-1);
    sem_post(&finished);
}

/* More tasks are parked than can be in progress. */
static void cancel_parked_tasks(void) {
    static char names[300];
    for (int n = 0; n < 300; n++) check(task_begin(park, &names[n], 0, 0, refused) == 0, "task_begin");
    wait_for(300);
    for (int n = 0; n < 300; n++) check(!task_cancel(&names[n]), "a parked task runs to its end");
    wait_for(300);
}

/* MARK: Exit */

static _Atomic bool is_torn_down;

/* Like OpenSSL's exit handler, it runs after that of the thread. */
static void tear_down(void) {
    is_torn_down = true;
    usleep(50000);
}

static void keep_busy(void *nothing) {
    check(!is_torn_down, "no task runs after the libraries are torn down");
    check(task_begin(keep_busy, nothing, 0, 0, refused) == 0, "task_begin");
    sem_post(&finished);
}

/* As HAProxy does when it begins to serve. */
static void forbid_threads(void) {
    struct rlimit none = {0, 0};
    check(setrlimit(RLIMIT_NPROC, &none) == 0 && setuid(65534) == 0, "giving up the right to threads (run as root)");
}

static void run_child(int number, bool is_early) {
    char one = 1;
    sem_init(&finished, 0, 0);
    if (is_early || number == 0) forbid_threads();
    if (is_early || number == 0) {
        for (int n = 0; n < 20; n++) begin(&one);
        wait_for(20);
        check(is_refused == !is_early, "who does the tasks");
    } else {
        do_many();
    }
    exit(0);
}

int main(int argc, char **argv) {
    bool is_early = argc > 1 && strcmp(argv[1], "--early") == 0;
    check(fork_support_install() == 0, "fork_support_install");
    sem_init(&finished, 0, 0);
    atexit(tear_down);
    if (is_early) check(task_prepare(), "task_prepare");
    do_many();
    overtake();
    cancel_parked_tasks();
    fill_queue();
    bool is_alone = argc > 1 && strcmp(argv[1], "--alone") == 0;
    for (int number = 0; number < CHILDREN && !is_alone; number++) {
        /* Some tasks are under way. */
        char one = 1;
        for (int n = 0; n < 20; n++) begin(&one);
        pid_t child = fork();
        if (child == 0) run_child(number, is_early);
        int status;
        check(waitpid(child, &status, 0) == child && status == 0, "a child's end");
        wait_for(20);
    }
    keep_busy(NULL);
    wait_for(100);
    puts("ok");
    return 0;
}
