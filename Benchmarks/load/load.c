/* SPDX-License-Identifier: Apache-2.0
 *
 * Closed-loop load over keep-alive HTTPS, in turns (see turns.h). Each connection sends the same request again as soon as
 * the response is complete.
 *
 *     load PORT CA_FILE REQUEST_FILE CONNECTIONS
 *
 * REQUEST_FILE holds the bytes of one HTTP/1.1 request. The server is 127.0.0.1 and its certificate is verified. One
 * thread serves all connections, so that the client takes as little as it can of the cores that it shares with the
 * server. Each response must have status 200.
 */
#include "clock.h"
#include "connection.h"
#include "fail.h"
#include "file.h"
#include "turns.h"

#include <stdlib.h>
#include <sys/epoll.h>

enum { MOST_CONNECTIONS = 256 };

static struct connection connections[MOST_CONNECTIONS];
static int count, epoll;

static size_t turn(void *state, uint64_t deadline)
{
    (void)state;
    size_t sent = 0, completed = 0;
    for (; sent < (size_t)count; sent++) connection_send(&connections[sent]);
    while (completed < sent) {
        struct epoll_event events[MOST_CONNECTIONS];
        int ready = epoll_wait(epoll, events, MOST_CONNECTIONS, 30000);
        if (ready <= 0) fail("no response for 30 s");
        for (int i = 0; i < ready; i++) {
            struct connection *connection = events[i].data.ptr;
            if (!connection_receive(connection)) continue;
            completed++;
            if (now_ns() >= deadline) continue;
            connection_send(connection);
            sent++;
        }
    }
    return completed;
}

int main(int argc, char **argv)
{
    if (argc != 5) fail("usage: load PORT CA_FILE REQUEST_FILE CONNECTIONS");
    count = atoi(argv[4]);
    if (count < 1 || count > MOST_CONNECTIONS) fail("CONNECTIONS must be from 1 to 256");

    struct request request;
    request.bytes = file_read(argv[3], &request.length);
    SSL_CTX *context = connection_context(argv[2]);
    epoll = epoll_create1(EPOLL_CLOEXEC);
    for (int i = 0; i < count; i++) {
        connection_open(&connections[i], context, atoi(argv[1]), &request);
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = &connections[i]};
        if (epoll_ctl(epoll, EPOLL_CTL_ADD, connections[i].socket, &event) != 0) fail("epoll_ctl");
    }
    turns_serve(1, NULL, turn);
    return 0;
}
