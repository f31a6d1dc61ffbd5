/*
 * What a process has that a module in it must leave alone.
 *
 * SPDX-License-Identifier: Apache-2.0
 */
#ifndef GUEST_STATE_H
#define GUEST_STATE_H

#include "host.h"

#include <locale.h>
#include <signal.h>
#include <sys/stat.h>

typedef struct State {
    unsigned long handled; /* signals whose disposition is not the default one, as a bit mask */
    sigset_t blocked;
    void *signal_stack;
    unsigned threads, descriptors; /* the descriptors that a program started with exec would inherit */
    size_t environment;
    char locale[512], directory[512], thread_name[16];
    locale_t thread_locale;
    mode_t umask;
    int rounding, trapped, raised; /* of floating-point numbers */
} State;

void state_read(State *state);

/* One line for each thing, with `when` in front. OpenSSL's error queue must be empty. */
void state_compare(const State *before, const char *when);

#endif
