/* SPDX-License-Identifier: Apache-2.0 */
#pragma once

#include <stddef.h>

/* One file of the browser console, as it stands in Files/. */
struct console_file {
    /* Below /console/, for example "pages/keys.js". */
    const char *name;
    const unsigned char *bytes;
    size_t size;
};

/* All of them, for as long as the program runs. */
const struct console_file *console_files(size_t *count);
