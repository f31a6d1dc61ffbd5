/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CURL_FUNCTIONS_H
#define CURL_FUNCTIONS_H

/*
 * libcurl's functions under their own names. libcurl is loaded when the program starts; nothing is linked to it, for two
 * reasons:
 *
 * - Debian's libcurl gives its symbols a version that other distributions' has not. A program that was linked with the
 *   one says so on standard error at each start with the other.
 * - A library that is linked to one which a host loads with RTLD_DEEPBIND gets the C library's free(3), and strdup(3)
 *   still calls the host's malloc(3). In a host with an allocator of its own libcurl then ends the process.
 */

/* A function that this libcurl does not have; null: it has all. Without it none may be called. */
const char *curl_functions_missing(void);

#endif
