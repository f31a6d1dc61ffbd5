/* SPDX-License-Identifier: Apache-2.0 */
#include "observer.h"

#include <openssl/evp.h>
#include <openssl/x509.h>
#include <string.h>

#include "module.h"
#include "token_login.h"

static struct observation {
    kms_key_observer *observer;
    kms_key_withdrawal *withdraw;
    void *data;
    int is_refreshed[MAX_SLOTS];
    CK_RV refresh_results[MAX_SLOTS];
} current;

static void observe(kms_key_observer *observer, void *data) {
    current = (struct observation){.observer = observer, .data = data};
}

static int get_settings(unsigned char *loaded, unsigned char *now) {
    return module_loading()->get_settings(loaded, now) == CKR_OK;
}

static int is_denied(const struct kms_observed_key *key) {
    return module_loading()->is_denied(key->slot, key->public_key, key->public_key_length);
}

const struct kms_key_observation key_observation = {observe, module_is_loaded, get_settings, is_denied};

static int is_unusable(const struct kms_observed_key *key) {
    const struct kms_loading *loading = module_loading_since(3);
    return loading != NULL && loading->is_unusable(key->slot, key->public_key, key->public_key_length);
}

static void observe_withdrawals(kms_key_withdrawal *withdraw) { current.withdraw = withdraw; }

const struct kms_key_state key_state = {observe_withdrawals, is_unusable};

/* NULL without an observer. Keys then load as in any other program. */
static const struct kms_loading *observed_module(void) {
    return current.observer != NULL ? module_loading() : NULL;
}

/* The slots whose last search had no observer, by position. No slot has the ID 0. */
static _Atomic CK_SLOT_ID unobserved_slots[MAX_SLOTS];

void observer_refresh_unobserved(void) {
    const struct kms_loading *loading = module_loading();
    if (loading == NULL) return;
    for (CK_ULONG position = 0; position < MAX_SLOTS; position++) {
        CK_SLOT_ID slot = unobserved_slots[position];
        if (slot != 0) loading->refresh(slot);
    }
}

CK_RV observer_refresh(CK_SLOT_ID slot, CK_ULONG position) {
    const struct kms_loading *loading = observed_module();
    unobserved_slots[position] = loading == NULL ? slot : 0;
    if (loading == NULL) return CKR_OK;
    if (!current.is_refreshed[position]) current.refresh_results[position] = loading->refresh(slot);
    current.is_refreshed[position] = 1;
    return current.refresh_results[position];
}

static int hash(const struct provider *provider, const void *data, size_t length, unsigned char *digest) {
    return EVP_Q_digest(provider->library, "SHA256", NULL, data, length, digest, NULL);
}

void observer_withdraw(const struct provider *provider, const EVP_PKEY *public_half) {
    if (current.withdraw == NULL) return;
    unsigned char *der = NULL, digest[KMS_DIGEST_SIZE];
    int length = i2d_PUBKEY(public_half, &der);
    if (length > 0 && hash(provider, der, (size_t)length, digest)) current.withdraw(current.data, digest);
    OPENSSL_free(der);
}

static int report(
    const struct provider *provider, const struct kms_loading *loading, struct kms_observed_key *key,
    const CK_SLOT_ID *slots, CK_ULONG count) {
    int is_done = hash(provider, key->public_key, key->public_key_length, key->key);
    memcpy(key->access, key->key, KMS_DIGEST_SIZE);
    for (CK_ULONG index = 0; is_done && index < count; index++) {
        unsigned char pair[KMS_DIGEST_SIZE + KMS_IDENTITY_SIZE];
        memcpy(pair, key->access, KMS_DIGEST_SIZE);
        is_done = loading->get_identity(slots[index], pair + KMS_DIGEST_SIZE) == CKR_OK &&
            hash(provider, pair, sizeof pair, key->access);
    }
    return is_done && current.observer(current.data, key);
}

struct token_status observer_report(
    const struct provider *provider, const struct key_name *name, const EVP_PKEY *public_half, const CK_SLOT_ID *slots,
    CK_ULONG count, struct token_status status) {
    const struct kms_loading *loading = observed_module();
    /* Under a policy that names single keys, the KMS denies the search for a removed key. */
    int is_missing =
        status.kind == TOKEN_NO_KEY || (status.kind == TOKEN_SEARCH_FAILED && status.code == CKR_FUNCTION_FAILED);
    /* A missing key can load only if its name contains the public key. */
    int can_load = status.kind == TOKEN_OK || (is_missing && name->public_key != NULL);
    if (loading == NULL || !can_load) return status;

    struct kms_observed_key key = {
        .label = name->label != NULL ? name->label : "(no name)",
        .slot_label = name->token != NULL ? name->token : "(any)",
        .slot = slots[count - 1],
        .public_key = name->public_key,
        .public_key_length = name->public_key_length,
        .is_missing = is_missing};
    unsigned char *found = NULL;
    if (key.public_key == NULL) {
        int length = i2d_PUBKEY(public_half, &found);
        key.public_key = found;
        key.public_key_length = length > 0 ? (unsigned long)length : 0;
    }
    int is_reported = key.public_key != NULL && report(provider, loading, &key, slots, count);
    OPENSSL_free(found);
    if (is_reported) return (struct token_status){TOKEN_OK, CKR_OK};
    return (struct token_status){TOKEN_SEARCH_FAILED, CKR_HOST_MEMORY};
}
