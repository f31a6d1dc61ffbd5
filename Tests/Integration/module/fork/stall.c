/* SPDX-License-Identifier: Apache-2.0 */
#include "stall.h"

#include "children.h"
#include "signers.h"

#include <stdio.h>
#include <unistd.h>

/* By then each thread has its connection. */
enum { WARM_SIGNATURES = 100 };

static int leave(void *context) {
    (void)context;
    _exit(0);
}

void stall_run(unsigned forks, unsigned deadline) {
    Child *child = children_shared(1);
    while (signers_made() < WARM_SIGNATURES) usleep(1000);
    host_note("ready");
    (void)getchar();
    for (unsigned made = 0; made < forks; made++) {
        usleep(10000);
        child_start(child, "_exit", leave, NULL);
        if (children_await(child, 1, deadline) != 0) return;
    }
    host_pass("%u forks are done", forks);
}
