/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_URI_PIN_H
#define KMS_URI_PIN_H

/* A key's URI, divided into its PIN and a rest that can be logged. The URI may be for any token. */
struct uri_pin {
    enum {
        URI_WITHOUT_PIN,
        /* The PIN, or the content of its file, has the form of a KMS's credential. */
        URI_WITH_KMS_CREDENTIAL,
        /* A password, which can belong to another token. */
        URI_WITH_PASSWORD,
    } kind;
    /* The PIN from `pin-value`, or the start of the file of `pin-source`; NULL if it is unknown. */
    char *content;
    /* The decoded `pin-value`, or NULL. */
    char *value;
    /* The URI without `pin-value`. */
    char *rest;
};

/* `uri` begins with "pkcs11:". Returns 0 if a PIN has an invalid escape, or memory is short. */
int uri_pin_split(const char *uri, struct uri_pin *pin);


void uri_pin_clear(struct uri_pin *pin);

#endif
