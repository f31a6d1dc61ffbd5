/* SPDX-License-Identifier: Apache-2.0 */
#include "guest_state.h"

#include <dirent.h>
#include <fcntl.h>
#include <fenv.h>
#include <openssl/err.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* The pair of sockets by which libcurl wakes itself; Debian 12's has no FD_CLOEXEC, and nobody is at its other end. */
static bool is_wakeup_pair(int descriptor) {
    int domain = 0;
    socklen_t size = sizeof domain;
    return getsockopt(descriptor, SOL_SOCKET, SO_DOMAIN, &domain, &size) == 0 && domain == AF_UNIX;
}

static unsigned inherited_descriptors(void) {
    unsigned count = 0;
    DIR *descriptors = opendir("/proc/self/fd");
    if (!descriptors) return 0;
    for (struct dirent *entry; (entry = readdir(descriptors));) {
        int number = atoi(entry->d_name);
        if (number > 2 && !(fcntl(number, F_GETFD) & FD_CLOEXEC) && !is_wakeup_pair(number)) count++;
    }
    closedir(descriptors);
    return count;
}

static size_t environment_size(void) {
    size_t size = 0;
    for (char **variable = environ; variable && *variable; variable++) size += strlen(*variable) + 1;
    return size;
}

void state_read(State *state) {
    memset(state, 0, sizeof *state);
    for (int number = 1; number < 32; number++) {
        struct sigaction action;
        if (sigaction(number, NULL, &action) == 0 && action.sa_handler != SIG_DFL) state->handled |= 1UL << number;
    }
    sigprocmask(SIG_BLOCK, NULL, &state->blocked);
    stack_t stack;
    if (sigaltstack(NULL, &stack) == 0 && !(stack.ss_flags & SS_DISABLE)) state->signal_stack = stack.ss_sp;
    state->threads = host_thread_count();
    state->descriptors = inherited_descriptors();
    state->environment = environment_size();
    snprintf(state->locale, sizeof state->locale, "%s", setlocale(LC_ALL, NULL));
    if (!getcwd(state->directory, sizeof state->directory)) *state->directory = '\0';
    pthread_getname_np(pthread_self(), state->thread_name, sizeof state->thread_name);
    state->thread_locale = uselocale((locale_t)0);
    state->umask = umask(0);
    umask(state->umask);
    state->rounding = fegetround();
    state->trapped = fegetexcept();
    state->raised = fetestexcept(FE_ALL_EXCEPT);
}

static void same(bool is_same, const char *when, const char *what) {
    if (is_same) host_pass("%s: %s as before", when, what);
    else host_fail("%s: %s changed", when, what);
}

static bool same_mask(const sigset_t *one, const sigset_t *other) {
    for (int number = 1; number < 32; number++)
        if (sigismember(one, number) != sigismember(other, number)) return false;
    return true;
}

void state_compare(const State *before, const char *when) {
    State now;
    state_read(&now);
    same(now.handled == before->handled, when, "signal handlers");
    same(same_mask(&now.blocked, &before->blocked), when, "blocked signals");
    same(now.signal_stack == before->signal_stack, when, "the signal stack");
    if (now.threads == before->threads) host_pass("%s: threads: %u", when, now.threads);
    else host_fail("%s: %u threads, before %u", when, now.threads, before->threads);
    if (now.descriptors == before->descriptors) host_pass("%s: no new descriptor without FD_CLOEXEC", when);
    else host_fail("%s: %u descriptors without FD_CLOEXEC, before %u", when, now.descriptors, before->descriptors);
    unsigned long error = ERR_peek_error();
    if (error == 0) host_pass("%s: OpenSSL's error queue is empty", when);
    else host_fail("%s: OpenSSL's error queue holds %s", when, ERR_error_string(error, NULL));
    same(now.environment == before->environment, when, "environment");
    same(strcmp(now.locale, before->locale) == 0 && now.thread_locale == before->thread_locale, when, "locale");
    same(strcmp(now.directory, before->directory) == 0, when, "working directory");
    same(strcmp(now.thread_name, before->thread_name) == 0, when, "name of the thread");
    same(now.umask == before->umask, when, "umask");
    same(now.rounding == before->rounding && now.trapped == before->trapped, when, "floating-point environment");
    if (now.raised != before->raised) host_note("%s: floating-point flags 0x%x, before 0x%x", when, now.raised, before->raised);
}
