/* SPDX-License-Identifier: Apache-2.0 */
#include "receipt.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* A part that is random in every kind of signature. The peer of the handshake gets it too. */
enum { RECEIPT_START = 8, RECEIPT_LENGTH = 16 };

void receipt_send(const char *name, const unsigned char *signature, size_t length) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    size_t name_length = strnlen(name, sizeof address.sun_path - 1);
    if (name_length == 0 || length < RECEIPT_START + RECEIPT_LENGTH) return;
    memcpy(address.sun_path + 1, name, name_length);
    int saved_error = errno;
    int descriptor = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (descriptor >= 0) {
        socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + name_length);
        if (connect(descriptor, (const struct sockaddr *)&address, size) == 0) {
            send(descriptor, signature + RECEIPT_START, RECEIPT_LENGTH, MSG_NOSIGNAL);
        }
        close(descriptor);
    }
    errno = saved_error;
}
