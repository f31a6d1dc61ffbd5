/* SPDX-License-Identifier: Apache-2.0 */
#ifndef HOST_ENGINES_H
#define HOST_ENGINES_H

/*
 * Runs `body` and returns what it returns. Engines that the host has loaded stay what they were: libssh2, which most
 * builds of libcurl start, makes each of them the default for all that it can do. An engine that leads to this module
 * would then get every RSA and EC key of the host.
 *
 * One thread at a time; the others wait.
 */
int host_engines_keep(int (*body)(void));

#endif
