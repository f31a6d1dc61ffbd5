/* SPDX-License-Identifier: Apache-2.0 */
#ifndef SYSTEM_SYMBOLS_H
#define SYSTEM_SYMBOLS_H

/*
 * Lets programs that were built on a newer system start on RHEL 9 and Amazon Linux 2023. glibc 2.35 and libstdc++ 12 gave
 * a few functions a second version, which the linker takes; the first one is there, too, and does the same for the Swift
 * runtime and Foundation. There is nothing to call: linking this target is enough.
 */

#endif
