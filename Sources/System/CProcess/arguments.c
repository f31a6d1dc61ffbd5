/* SPDX-License-Identifier: Apache-2.0 */
#include "arguments.h"

static int count;
static char **values;

/* glibc hands main's arguments to constructors, too. */
__attribute__((constructor)) static void keep_arguments(int argc, char **argv) {
    count = argc;
    values = argv;
}

int program_argument_count(void) { return count; }

char *program_argument(int index) { return values[index]; }
