/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_RECEIPT_H
#define KMS_RECEIPT_H

#include <stddef.h>

/*
 * Shows kmsctl that the KMS has made this signature: see Receipts.swift. It never waits, and without a listener it
 * does nothing.
 *
 * `name` is that of an abstract socket, which a program reaches from any chroot and as any user.
 */
void receipt_send(const char *name, const unsigned char *signature, size_t length);

#endif
