/* SPDX-License-Identifier: Apache-2.0 */
#ifndef TASK_THREAD_H
#define TASK_THREAD_H

#include <poll.h>
#include <stdbool.h>
#include <stdint.h>

/*
 * One thread that does many things at once, for programs that must not wait for the KMS themselves.
 *
 * A task is a call of a function. Whenever it waits, and it waits in task_poll only, the thread goes on with another
 * task. So the code between two waits is the same for tasks and for threads that simply wait.
 *
 * The thread begins with the first task of a process; who uses no tasks has none.
 */

/* Each lane has its own queue and its own limit of concurrent tasks. The background lane has no such limit. */
enum { TASK_LANES = 18, TASK_BACKGROUND_LANE = TASK_LANES - 1 };

/*
 * Calls work(argument) on that thread, and returns without waiting for it. Needs little stack. If the tasks of a lane
 * must queue, those with a lower niceness start first.
 *
 * Some programs let no thread start. Then the call happens here, on a stack of its own, and takes as long as it takes;
 * `refused` is called there before the first one.
 *
 * Returns 0; EAGAIN when so many tasks wait already that this one would come too late; ENOMEM.
 */
int task_begin(void (*work)(void *argument), void *argument, unsigned lane, unsigned niceness, void (*refused)(void));

/*
 * Starts a task in the background lane as soon as the caller waits. It has the caller's niceness, and is cancelled with
 * the caller. Only a task can call this. Returns the new task, or NULL without memory.
 */
void *task_spawn(void (*work)(void *argument), void *argument);

/*
 * Makes a task call handler(argument) if it still waits at this time of the monotonic clock. The wait then continues.
 * The handler must not wait. A NULL handler removes the alarm. Only a task can call this.
 */
void task_set_alarm(void *task, uint64_t time, void (*handler)(void *argument), void *argument);

/* Tells a task that its current work is no longer needed, and wakes it. Only a task can call this. */
void task_interrupt(void *task);

/* Whether the caller is an interrupted task. */
bool task_is_interrupted(void);

/* Ends the interruption of the calling task. */
void task_clear_interruption(void);

/* While this is set, no queued task starts. */
void task_hold(bool holds);

/* Cancels the task with this argument. Returns true if it was still queued, and will never run. */
bool task_cancel(const void *argument);

/* Whether the caller is a task that has been cancelled or interrupted. */
bool task_is_cancelled(void);

/* The same for a result of task_self. */
bool task_has_been_cancelled(void *task);

/* Whether the caller is a task that the program has started, and waits for. */
bool task_is_foreground(void);

/* Marks the calling task, if the caller is one, as the signature of a TLS handshake. */
void task_note_handshake(void);
bool task_is_handshake(void);

/* The niceness of the calling task. */
unsigned task_niceness(void);

/*
 * Waits for the timeout, task_wake or task_cancel. Meanwhile, the task does not count toward the limit of concurrent
 * tasks. Only a task can call this.
 */
void task_park(int milliseconds);

/*
 * Starts the thread now, and later in each new process as soon as it is forked: for servers that let no thread start
 * once they serve. False: it cannot start.
 */
bool task_prepare(void);

/* Whether the caller is a task. */
bool task_is_current(void);

/*
 * When the task that calls was handed over, on the monotonic clock in nanoseconds; 0: the caller is none. The time in
 * which it waited for its turn counts.
 */
uint64_t task_began(void);

/* The calling task, for task_wake; NULL if the caller is no task. */
void *task_self(void);

/* Makes the task_poll of another task return as if it had timed out. Only a task can call this. */
void task_wake(void *task);

/* poll(2), for tasks and for others. A task may wait for eight descriptors at most. */
int task_poll(struct pollfd *descriptors, nfds_t count, int milliseconds);

#endif
