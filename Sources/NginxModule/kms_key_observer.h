/* SPDX-License-Identifier: Apache-2.0 */
#ifndef KMS_KEY_OBSERVER_H
#define KMS_KEY_OBSERVER_H

/*
 * The provider's interface for a single-threaded server that reads its configuration. The provider parameter of this
 * name is an octet pointer to a `struct kms_key_observation`. A change of these structures
 * needs a new name.
 */
#define KMS_KEY_OBSERVATION "kms-key-observation-1"

enum { KMS_DIGEST_SIZE = 32 };

/*
 * A key that was found, or a missing key whose reference contains its public key.
 * The pointers are valid only during the call.
 */
struct kms_observed_key {
    const char *label;
    const char *slot_label;
    unsigned long slot;
    const unsigned char *public_key;
    unsigned long public_key_length;
    /* The KMS accepts the credential, but does not show the key. */
    int is_missing;
    /* A digest of the public key. */
    unsigned char key[KMS_DIGEST_SIZE];
    /* A digest of the public key, and of the app and settings of its slot. */
    unsigned char access[KMS_DIGEST_SIZE];
};

/* Can be called several times for one key. Returns 0 to fail the load. */
typedef int kms_key_observer(void *data, const struct kms_observed_key *key);

struct kms_key_observation {
    /*
     * Sets the observer, or removes it with NULL. While it is set, each slot rereads its credential before its first
     * key, and a missing key loads. The observer decides whether the server can run without that key.
     */
    void (*observe)(kms_key_observer *observer, void *data);
    /* Whether this process has loaded a KMS key, or has tried to. */
    int (*is_in_use)(void);
    /* The following functions are available after an observer has seen a key. kms_loading.h describes them. */
    int (*get_settings)(unsigned char *loaded, unsigned char *current);
    int (*is_denied)(const struct kms_observed_key *key);
};

/* The provider parameter of this name is an octet pointer to a `struct kms_key_state`. */
#define KMS_KEY_STATE "kms-key-state-1"

/* Undoes one call of the observer, for a key with this digest. An earlier version of its label has replaced it. */
typedef void kms_key_withdrawal(void *data, const unsigned char *digest);

struct kms_key_state {
    /* Applies to the current observer, with the same data. */
    void (*observe_withdrawals)(kms_key_withdrawal *withdraw);
    /* As in kms_loading.h, for a key that an observer has seen. */
    int (*is_unusable)(const struct kms_observed_key *key);
};

#endif
