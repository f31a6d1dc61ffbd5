/* Forking while threads wait for a KMS that does not answer.  SPDX-License-Identifier: Apache-2.0 */
#ifndef STALL_H
#define STALL_H

#include "host.h"

/*
 * Says "ready" while the threads of signers.h are signing. The test then suspends the KMS and writes a byte to standard
 * input. Forks that many times, and says so.
 */
void stall_run(unsigned forks, unsigned deadline);

#endif
