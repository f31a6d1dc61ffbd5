/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_TASKS_H
#define KMS_TASKS_H

/*
 * What kms_pkcs11.so offers beside the standard: C_* functions for programs that must not wait for them.
 *
 *     CK_INTERFACE *interface;
 *     C_GetInterface((CK_UTF8CHAR *)KMS_TASKS_INTERFACE, NULL, &interface, 0);
 *     const struct kms_tasks *tasks = interface->pFunctionList;
 */

#include "pkcs11.h"

#define KMS_TASKS_INTERFACE "Vendor kms-pkcs11 tasks"

/* So many calls wait already that this one would come too late. */
#define CKR_KMS_TOO_MANY_TASKS (CKR_VENDOR_DEFINED | 0x6B6D7301UL)

struct kms_tasks {
    CK_VERSION version;
    /*
     * Calls work(argument) on a thread of the module, and returns at once. All calls of a process share that thread:
     * while one waits for the KMS in a C_* function, the others go on. So `work` must wait for nothing else.
     *
     * Where the program lets no thread start, it waits for `work` after all.
     *
     * C_* functions that `work` calls have one deadline together, from now on. This function itself needs less than
     * 2 KB of stack.
     */
    CK_RV (*begin)(void (*work)(void *argument), void *argument);
    /*
     * Starts the thread now, and in each process that is forked later as soon as it exists: for servers that let no
     * thread start once they serve. Others need not call it. To be called after C_Initialize.
     */
    CK_RV (*prepare)(void);

    /* Version 1.1 adds the following functions. */

    /*
     * Like `begin`, which uses a niceness of 0. When signatures are scarce, work with a higher niceness starts last and
     * is refused first. A server passes the number of signatures that the same client is waiting for.
     */
    CK_RV (*begin_nice)(void (*work)(void *argument), void *argument, CK_ULONG niceness);
    /*
     * Cancels the work with this argument. Returns CK_TRUE if `work` will never be called. Otherwise it runs to its
     * end, but a signature that it has not yet requested from the KMS fails with CKR_FUNCTION_CANCELED.
     */
    CK_BBOOL (*cancel)(void *argument);

    /*
     * Version 1.2. Work that is begun between hold(CK_TRUE) and hold(CK_FALSE) starts together, so its signatures can
     * share a request. No work of the process starts meanwhile, so the caller must not wait. Calls do not nest.
     */
    void (*hold)(CK_BBOOL holds);

    /* Version 1.3 adds the following functions. */

    /* Like `begin_nice`, for work that uses this slot. Each slot has its own queue and limit of concurrent work. */
    CK_RV (*begin_in_slot)(void (*work)(void *argument), void *argument, CK_ULONG niceness, CK_SLOT_ID slot);
    /*
     * Tells the module that this process is a server's worker. The thread then keeps a connection and the login ready
     * for each slot from which keys were loaded. Without this call, a slot begins with that at its first signature.
     */
    void (*keep_ready)(void);

    /*
     * Version 1.4. Work calls this if its signature is for a TLS handshake. The peer verifies that, so by default the
     * module then verifies only RSA.
     */
    void (*note_handshake)(void);
};

#endif
