/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#include "name_lookup.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

_Static_assert(sizeof(struct name_lookup_answer) <= PIPE_BUF, "a pipe takes an answer whole");

struct question {
    int pipe;
    char host[];
};

static void write_addresses(struct name_lookup_answer *answer, const struct addrinfo *found) {
    size_t length = 0;
    for (int count = 0; found && count < NAME_LOOKUP_ADDRESSES; found = found->ai_next) {
        char text[INET6_ADDRSTRLEN];
        bool is_six = found->ai_family == AF_INET6;
        /* An address that is only good with its interface has one; libcurl does not take it. */
        if (is_six && ((const struct sockaddr_in6 *)(const void *)found->ai_addr)->sin6_scope_id != 0) continue;
        if (getnameinfo(found->ai_addr, found->ai_addrlen, text, sizeof text, NULL, 0, NI_NUMERICHOST) != 0) continue;
        length += (size_t)snprintf(answer->addresses + length, sizeof answer->addresses - length,
                                   is_six ? "%s[%s]" : "%s%s", count++ > 0 ? "," : "", text);
    }
    if (length == 0) answer->error = EAI_NONAME;
}

static void *look_up(void *context) {
    struct question *question = context;
    struct name_lookup_answer answer = {0};
    struct addrinfo *found = NULL;
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    answer.error = getaddrinfo(question->host, NULL, &hints, &found);
    if (answer.error == 0) {
        write_addresses(&answer, found);
        freeaddrinfo(found);
    }
    /* Nobody may be waiting any more; SIGPIPE is blocked. */
    if (write(question->pipe, &answer, sizeof answer) != sizeof answer) answer.error = EAI_SYSTEM;
    close(question->pipe);
    free(question);
    return NULL;
}

/* The thread blocks all signals: they are the host's. */
static bool start(struct question *question) {
    pthread_t thread;
    sigset_t all, previous;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &previous);
    bool has_started = pthread_create(&thread, NULL, look_up, question) == 0;
    pthread_sigmask(SIG_SETMASK, &previous, NULL);
    if (has_started) pthread_detach(thread);
    return has_started;
}

int name_lookup(const char *host, bool may_start_thread, bool may_block) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) return -1;
    struct question *question = malloc(sizeof *question + strlen(host) + 1);
    if (!question) {
        close(ends[0]);
        close(ends[1]);
        return -1;
    }
    question->pipe = ends[1];
    strcpy(question->host, host);
    if (may_start_thread && start(question)) return ends[0];
    if (may_block) {
        look_up(question);
        return ends[0];
    }
    free(question);
    close(ends[0]);
    close(ends[1]);
    return -1;
}
