/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CARGUMENTS_ARGUMENTS_H
#define CARGUMENTS_ARGUMENTS_H

/* The arguments of the program, its name first. Swift reads them from /proc, which a chroot may not have. */
int program_argument_count(void);

/* index must be below program_argument_count(). */
char *_Nonnull program_argument(int index);

#endif
