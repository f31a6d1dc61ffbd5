/* SPDX-License-Identifier: Apache-2.0
 *
 * A server that is far away: passes connections on, and what clients send arrives later. Answers are not delayed.
 * The first bytes of a connection are delayed twice, which stands for TCP's handshake.
 *
 *     distance PORT DELAY_US
 *
 * PORT is the server's on 127.0.0.1. The program prints the port at which it listens.
 */
#define _GNU_SOURCE
#include "clock.h"
#include "fail.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

struct pair;

/* One of the two ends of a connection. */
struct end {
    struct pair *pair;
    int socket;
};

struct pair {
    struct end client, server;
    int chunks; /* on their way */
    bool is_connected, is_over;
};

/* What is on its way to the server. All take the same time, so the first sent is the first to arrive. */
struct chunk {
    struct pair *pair;
    uint64_t due;
    struct chunk *next;
    ssize_t length; /* 0: the client has ended the connection */
    char bytes[];
};

static struct chunk *first, *last;
static char buffer[65536];
static int events;

static int new_socket(void)
{
    int one = 1, descriptor = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (descriptor < 0) fail("no socket");
    setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    return descriptor;
}

static void watch(int descriptor, void *what)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = what};
    if (epoll_ctl(events, EPOLL_CTL_ADD, descriptor, &event) != 0) fail("epoll_ctl");
}

static void end_pair(struct pair *pair)
{
    if (!pair->is_over) {
        close(pair->client.socket);
        close(pair->server.socket);
        pair->is_over = true;
    }
    if (pair->chunks == 0) free(pair);
}

static void accept_client(int listener, const struct sockaddr_in *server)
{
    int one = 1, client = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    struct pair *pair = calloc(1, sizeof *pair);
    if (client < 0 || !pair) fail("accept");
    setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    pair->client = (struct end){pair, client};
    pair->server = (struct end){pair, new_socket()};
    if (connect(pair->server.socket, (const struct sockaddr *)server, sizeof *server) != 0) {
        end_pair(pair);
        return;
    }
    watch(client, &pair->client);
    watch(pair->server.socket, &pair->server);
}

static void append(struct chunk *chunk)
{
    chunk->next = NULL;
    if (last) last->next = chunk;
    else first = chunk;
    last = chunk;
}

static void delay(struct pair *pair, ssize_t length, uint64_t due)
{
    struct chunk *chunk = malloc(sizeof *chunk + (size_t)length);
    if (!chunk) fail("out of memory");
    *chunk = (struct chunk){pair, due, NULL, length};
    for (ssize_t i = 0; i < length; i++) chunk->bytes[i] = buffer[i];
    append(chunk);
    pair->chunks++;
}

static void deliver(uint64_t delay_ns)
{
    struct chunk *chunk = first;
    struct pair *pair = chunk->pair;
    first = chunk->next;
    if (!first) last = NULL;
    if (!pair->is_connected) {
        pair->is_connected = true;
        chunk->due = now_ns() + delay_ns;
        append(chunk);
        return;
    }
    pair->chunks--;
    if (pair->is_over || chunk->length == 0 ||
        send(pair->server.socket, chunk->bytes, (size_t)chunk->length, MSG_NOSIGNAL) != chunk->length) end_pair(pair);
    free(chunk);
}

static void receive(struct end *end, uint64_t delay_ns)
{
    struct pair *pair = end->pair;
    ssize_t length = read(end->socket, buffer, sizeof buffer);
    if (length < 0) length = 0;
    if (end == &pair->client) {
        if (length == 0) epoll_ctl(events, EPOLL_CTL_DEL, end->socket, NULL);
        delay(pair, length, now_ns() + delay_ns);
    } else if (length == 0 || send(pair->client.socket, buffer, (size_t)length, MSG_NOSIGNAL) != length) {
        end_pair(pair);
    }
}

int main(int argc, char **argv)
{
    if (argc != 3) fail("usage: distance PORT DELAY_US");
    struct sockaddr_in server = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}, own = server;
    server.sin_port = htons((uint16_t)atoi(argv[1]));
    uint64_t delay_ns = strtoull(argv[2], NULL, 10) * 1000;
    socklen_t size = sizeof own;
    int listener = new_socket();
    if (bind(listener, (struct sockaddr *)&own, size) != 0 || listen(listener, 1024) != 0 ||
        getsockname(listener, (struct sockaddr *)&own, &size) != 0) fail("cannot listen");
    printf("distance: listening on 127.0.0.1:%d\n", ntohs(own.sin_port));
    fflush(stdout);
    events = epoll_create1(EPOLL_CLOEXEC);
    watch(listener, NULL);
    while (true) {
        uint64_t now = now_ns(), left = first && first->due > now ? first->due - now : 0;
        struct timespec wait = {(time_t)(left / 1000000000), (long)(left % 1000000000)};
        /* One at a time: what it does may end the pair that another event is about. */
        struct epoll_event event;
        int count = epoll_pwait2(events, &event, 1, first ? &wait : NULL, NULL);
        if (count > 0 && event.data.ptr) receive(event.data.ptr, delay_ns);
        else if (count > 0) accept_client(listener, &server);
        while (first && first->due <= now_ns()) deliver(delay_ns);
    }
}
