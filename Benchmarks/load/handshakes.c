/* SPDX-License-Identifier: Apache-2.0
 *
 * Full TLS 1.3 handshakes with a server on 127.0.0.1, in turns (see turns.h).
 *
 *     handshakes PORT CLIENTS
 *
 * Each client connects, completes a handshake, waits until the server has closed the connection, and starts again. It
 * verifies the handshake's signature, but not the certificate chain. Real clients run on other machines, so these use
 * as little CPU time as they can: two threads serve all of them, and the Makefile links BoringSSL.
 */
#include "clock.h"
#include "fail.h"
#include "turns.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

/* One thread would be slower than one worker of NGINX. */
enum { THREADS = 2, MAX_CLIENTS = 512 };

static SSL_CTX *context;
static struct sockaddr_in address;
/* The clients of each thread. */
static int clients;

/* Returns true when the server has closed the connection after the handshake. */
static bool advance(SSL *tls)
{
    if (SSL_get_shutdown(tls) & SSL_SENT_SHUTDOWN) {
        char ignored[4096];
        ssize_t count = read(SSL_get_fd(tls), ignored, sizeof ignored);
        return count == 0 || (count < 0 && errno != EAGAIN);
    }
    int result = SSL_connect(tls);
    if (result == 1) SSL_shutdown(tls);
    else if (SSL_get_error(tls, result) != SSL_ERROR_WANT_READ) fail("a TLS handshake failed");
    return false;
}

static void start_client(int epoll)
{
    int descriptor = socket(AF_INET, SOCK_STREAM, 0), one = 1;
    if (descriptor < 0 || connect(descriptor, (struct sockaddr *)&address, sizeof address) != 0) fail("cannot connect");
    setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    /* Sockets in TIME_WAIT would slow down later turns. */
    setsockopt(descriptor, SOL_SOCKET, SO_LINGER, &(struct linger){1, 0}, sizeof(struct linger));
    SSL *tls = SSL_new(context);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = tls};
    if (!tls || SSL_set_fd(tls, descriptor) != 1 || fcntl(descriptor, F_SETFL, O_NONBLOCK) != 0 ||
        epoll_ctl(epoll, EPOLL_CTL_ADD, descriptor, &event) != 0) fail("cannot set up a client");
    advance(tls);
}

static size_t turn(void *state, uint64_t deadline)
{
    (void)state;
    int epoll = epoll_create1(0);
    size_t started = 0, completed = 0;
    for (; started < (size_t)clients; started++) start_client(epoll);
    while (completed < started) {
        struct epoll_event events[MAX_CLIENTS];
        int ready = epoll_wait(epoll, events, MAX_CLIENTS, 30000);
        if (ready <= 0) fail("no response for 30 s");
        for (int i = 0; i < ready; i++) {
            SSL *tls = events[i].data.ptr;
            if (!advance(tls)) continue;
            close(SSL_get_fd(tls));
            SSL_free(tls);
            completed++;
            if (now_ns() >= deadline) continue;
            start_client(epoll);
            started++;
        }
    }
    close(epoll);
    return completed;
}

int main(int argc, char **argv)
{
    if (argc != 3) fail("usage: handshakes PORT CLIENTS");
    address.sin_family = AF_INET;
    address.sin_port = htons((uint16_t)atoi(argv[1]));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    int threads = atoi(argv[2]) == 1 ? 1 : THREADS;
    clients = atoi(argv[2]) / threads;
    if (clients < 1 || clients > MAX_CLIENTS) fail("CLIENTS must be from 1 to 1024");
    context = SSL_CTX_new(TLS_client_method());
    if (!context || SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1) fail("out of memory");
    turns_serve(threads, NULL, turn);
    return 0;
}
