/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_SEQUENCE_H
#define KMS_SEQUENCE_H

#include <openssl/asn1.h>

/* A part of a SEQUENCE, or NULL when there is none or it has another type. */
static inline const ASN1_STRING *sequence_part(const ASN1_SEQUENCE_ANY *parts, int index, int type) {
    const ASN1_TYPE *value = sk_ASN1_TYPE_value(parts, index);
    return value != NULL && ASN1_TYPE_get(value) == type ? value->value.asn1_string : NULL;
}

#endif
