/* SPDX-License-Identifier: Apache-2.0 */
#ifndef NAME_LOOKUP_H
#define NAME_LOOKUP_H

#include <netinet/in.h>
#include <stdbool.h>

/* Addresses are tried one after the other until the deadline; more than these would never get their turn. */
enum { NAME_LOOKUP_ADDRESSES = 16 };

struct name_lookup_answer {
    int error; /* 0, or a code for gai_strerror(3) */
    char addresses[NAME_LOOKUP_ADDRESSES * (INET6_ADDRSTRLEN + 3)]; /* `192.0.2.1,[2001:db8::1]` */
};

/*
 * Looks up a host name on a thread of its own: getaddrinfo(3) cannot be told when to stop, and a name server that hangs
 * would cost a call more than the time it has. Where the process may start no thread, as HAProxy's workers, this waits
 * for the answer itself if `may_block` is set, and fails otherwise.
 *
 * Returns the reading end of a pipe that gets the answer, whole. Who waits no longer closes it. -1: out of descriptors
 * or memory.
 */
int name_lookup(const char *host, bool may_start_thread, bool may_block);

#endif
