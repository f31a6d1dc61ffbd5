/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_KEY_H
#define KMS_KEY_H

#include "Operations/patterns.h"
#include "References/reference.h"
#include "Token/token.h"

/* What stands behind an EVP_PKEY of ours: a public half in this process, and for private keys a key in the KMS. */
struct key {
    const struct provider *provider;
    enum key_kind kind;
    /* Of the default provider; NULL while the key is empty. */
    EVP_PKEY *public_half;
    struct patterns patterns;
    int is_private;
    /* The lookup failed when the key was loaded; see key_claim. */
    int is_missing;
    /* The default provider has read an HSM's reference as a private key, and OpenSSL has passed that on to us. */
    int is_placeholder;
    /* The program has used or seen the public half, so the key can no longer become an earlier version. */
    atomic_int is_settled;
    struct token_key private_half;
    /* The private key of a public key from the store, or NULL. */
    struct key *pair;
    /* By which the key was found, or empty. */
    struct key_name name;
    atomic_int references;
};

struct key *key_new(const struct provider *provider, enum key_kind kind);
struct key *key_retain(struct key *key);
void key_release(struct key *key);

/*
 * A private key of the KMS. It is checked now if the KMS is reachable, so that programs which test their configuration
 * find a wrong name, API key or CA. Takes over what the reference holds, also when this fails.
 */
struct key *key_find(const struct provider *provider, struct reference *reference);

/*
 * The private key for an HSM's reference, even if the lookup fails: after an error OpenSSL would load the file's
 * placeholder as a private key, and create invalid signatures. Such a key reports the failure when it is compared with
 * its certificate, or signs. Takes over the public key. Returns NULL if memory is short.
 */
struct key *key_claim(const struct provider *provider, enum key_kind kind, EVP_PKEY *public_half);

/*
 * Turns a key that was loaded by its label into the version with this public half, if the program has not used it yet.
 * So a server starts with its old certificate after a rotation. Returns 0 if there is no such version.
 */
int key_take_version(struct key *key, EVP_PKEY *public_half);

static inline void key_settle(const struct key *key) {
    if (!atomic_load(&key->is_settled)) atomic_store(&((struct key *)key)->is_settled, 1);
}

/* Retries the lookup of a missing key. Returns 0 if it fails again: see the error queue. */
int key_is_found(struct key *key);

/* Gives a key to OpenSSL, by the callback of a decoder or a store. */
int key_hand_over(struct key *key, OSSL_CALLBACK *callback, void *argument);

#endif
