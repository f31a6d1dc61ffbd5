/* SPDX-License-Identifier: Apache-2.0 */
#include "system_symbols.h"

#if __has_include(<gnu/libc-version.h>) && defined(__x86_64__)
#define FIRST "GLIBC_2.2.5"
#elif __has_include(<gnu/libc-version.h>) && defined(__aarch64__)
#define FIRST "GLIBC_2.17"
#endif

#ifdef FIRST

/* The rest of the program must find these, and no library may. */
#define HIDDEN __attribute__((visibility("hidden")))

__asm__(".symver first_hypot, hypot@" FIRST);
__asm__(".symver first_hypotf, hypotf@" FIRST);
__asm__(".symver first_wait, _ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE@GLIBCXX_3.4.11");

extern double first_hypot(double x, double y);
extern float first_hypotf(float x, float y);
extern void first_wait(void *condition, void *lock);

HIDDEN double hypot(double x, double y) { return first_hypot(x, y); }
HIDDEN float hypotf(float x, float y) { return first_hypotf(x, y); }

/* std::condition_variable::wait(std::unique_lock<std::mutex> &) */
HIDDEN void wait_for_condition(void *condition, void *lock) __asm__(
    "_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE");
void wait_for_condition(void *condition, void *lock) { first_wait(condition, lock); }

#endif
