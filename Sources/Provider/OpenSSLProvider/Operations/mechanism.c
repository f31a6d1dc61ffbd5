/* SPDX-License-Identifier: Apache-2.0 */
#include "mechanism.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/objects.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include "../errors.h"
#include "receipt.h"

struct hash {
    int nid;
    CK_MECHANISM_TYPE mechanism;
    CK_RSA_PKCS_MGF_TYPE mask;
};

static const struct hash hashes[] = {
    {NID_sha1, CKM_SHA_1, CKG_MGF1_SHA1},
    {NID_sha224, CKM_SHA224, CKG_MGF1_SHA224},
    {NID_sha256, CKM_SHA256, CKG_MGF1_SHA256},
    {NID_sha384, CKM_SHA384, CKG_MGF1_SHA384},
    {NID_sha512, CKM_SHA512, CKG_MGF1_SHA512},
    {NID_sha3_224, CKM_SHA3_224, CKG_MGF1_SHA3_224},
    {NID_sha3_256, CKM_SHA3_256, CKG_MGF1_SHA3_256},
    {NID_sha3_384, CKM_SHA3_384, CKG_MGF1_SHA3_384},
    {NID_sha3_512, CKM_SHA3_512, CKG_MGF1_SHA3_512},
};

static const struct hash *find_hash(int nid) {
    for (size_t index = 0; index < sizeof hashes / sizeof *hashes; index++) {
        if (hashes[index].nid == nid) return &hashes[index];
    }
    return NULL;
}

/* MARK: RSA */

struct digest {
    char name[64];
    /* NID_undef: none was chosen. */
    int nid;
    size_t size;
};

struct rsa_settings {
    int padding;
    int salt_length;
    struct digest digest;
    struct digest mask;
};

/* Digests have several names. */
static int identify(const struct provider *provider, struct digest *digest) {
    if (digest->name[0] == '\0') return 1;
    EVP_MD *found = EVP_MD_fetch(provider->library, digest->name, NULL);
    if (found == NULL) return 0;
    digest->nid = EVP_MD_get_type(found);
    digest->size = (size_t)EVP_MD_get_size(found);
    EVP_MD_free(found);
    return 1;
}

static int read_settings(const struct provider *provider, EVP_PKEY_CTX *context, struct rsa_settings *settings) {
    struct digest *digest = &settings->digest, *mask = &settings->mask;
    OSSL_PARAM parameters[] = {
        OSSL_PARAM_construct_int(OSSL_SIGNATURE_PARAM_PAD_MODE, &settings->padding),
        OSSL_PARAM_construct_int(OSSL_SIGNATURE_PARAM_PSS_SALTLEN, &settings->salt_length),
        OSSL_PARAM_construct_utf8_string(OSSL_SIGNATURE_PARAM_DIGEST, digest->name, sizeof digest->name),
        OSSL_PARAM_construct_utf8_string(OSSL_SIGNATURE_PARAM_MGF1_DIGEST, mask->name, sizeof mask->name),
        OSSL_PARAM_construct_end()};
    return EVP_PKEY_CTX_get_params(context, parameters) > 0 && identify(provider, digest) && identify(provider, mask);
}

/* OpenSSL has negative numbers for lengths that follow from digest and key. */
static size_t salt_length(int chosen, size_t digest_size, const EVP_PKEY *public_half) {
    if (chosen >= 0) return (size_t)chosen;
    if (chosen == RSA_PSS_SALTLEN_DIGEST) return digest_size;
    size_t block = ((size_t)EVP_PKEY_get_bits(public_half) - 1 + 7) / 8;
    size_t most = block >= digest_size + 2 ? block - digest_size - 2 : 0;
    /* RSA_PSS_SALTLEN_AUTO_DIGEST_MAX, since OpenSSL 3.1. */
    if (chosen == -4) return digest_size < most ? digest_size : most;
    return most;
}

static int prepare_pss(struct signing_request *request, const struct rsa_settings *settings) {
    const struct digest *digest = &settings->digest;
    const struct hash *hash = find_hash(digest->nid);
    const struct hash *mask = find_hash(settings->mask.nid != NID_undef ? settings->mask.nid : digest->nid);
    if (hash == NULL || mask == NULL) {
        return raise_error(
            request->key->provider, ERROR_SIGNATURE, "the KMS signs PSS with SHA-1, SHA-2 and SHA-3 only");
    }
    request->mechanism = CKM_RSA_PKCS_PSS;
    request->pss = (CK_RSA_PKCS_PSS_PARAMS){
        hash->mechanism, mask->mask, salt_length(settings->salt_length, digest->size, request->key->public_half)};
    return 1;
}

/* The digest with the name of its algorithm, which PKCS #1 signs. NULL: out of memory. */
static unsigned char *digest_info(int nid, const unsigned char *digest, size_t length, size_t *info_length) {
    unsigned char *info = NULL;
    X509_SIG *structure = X509_SIG_new();
    if (structure == NULL) return NULL;
    X509_ALGOR *algorithm;
    ASN1_OCTET_STRING *value;
    X509_SIG_getm(structure, &algorithm, &value);
    int size = -1;
    if (X509_ALGOR_set0(algorithm, OBJ_nid2obj(nid), V_ASN1_NULL, NULL) &&
        ASN1_OCTET_STRING_set(value, digest, (int)length)) {
        size = i2d_X509_SIG(structure, &info);
    }
    X509_SIG_free(structure);
    *info_length = size > 0 ? (size_t)size : 0;
    return size > 0 ? info : NULL;
}

/* `*info` is to be freed when the request is over. */
static int prepare_pkcs1(struct signing_request *request, int digest_nid, unsigned char **info) {
    /* TLS 1.0 signs two digests without a name, and so does who chose none. */
    if (digest_nid == NID_undef || digest_nid == NID_md5_sha1) return 1;
    *info = digest_info(digest_nid, request->input, request->input_length, &request->input_length);
    request->input = *info;
    return *info != NULL;
}

static int prepare_rsa(struct signing_request *request, EVP_PKEY_CTX *context, unsigned char **info) {
    const struct provider *provider = request->key->provider;
    struct rsa_settings settings = {0};
    if (!read_settings(provider, context, &settings)) return 0;
    const struct digest *digest = &settings.digest;
    if (digest->nid != NID_undef && request->input_length != digest->size) {
        return raise_error(
            provider, ERROR_SIGNATURE, "a %s digest must be %zu bytes, not %zu", digest->name, digest->size,
            request->input_length);
    }
    switch (settings.padding) {
        case RSA_PKCS1_PADDING: return prepare_pkcs1(request, digest->nid, info);
        case RSA_PKCS1_PSS_PADDING: return prepare_pss(request, &settings);
        default: return raise_error(provider, ERROR_SIGNATURE, "the KMS signs with PKCS #1 and PSS padding only");
    }
}

/* MARK: Elliptic curves */

/* From two numbers side by side to the structure that OpenSSL wants, in place. Returns its length, or 0. */
static size_t encode_ecdsa(unsigned char *signature, size_t raw_length, size_t size) {
    int half = (int)(raw_length / 2);
    ECDSA_SIG *numbers = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(signature, half, NULL);
    BIGNUM *s = BN_bin2bn(signature + half, half, NULL);
    int length = 0;
    if (numbers != NULL && r != NULL && s != NULL && ECDSA_SIG_set0(numbers, r, s)) {
        r = s = NULL;
        length = i2d_ECDSA_SIG(numbers, NULL);
        if (length > 0 && (size_t)length <= size) {
            i2d_ECDSA_SIG(numbers, &signature);
        } else {
            length = 0;
        }
    }
    BN_free(r);
    BN_free(s);
    ECDSA_SIG_free(numbers);
    return length > 0 ? (size_t)length : 0;
}

/* MARK: All keys */

/* Returns 0, with an error on the queue, when the KMS need not be asked. */
static int prepare(struct signing_request *request, EVP_PKEY_CTX *settings, unsigned char **info) {
    request->mechanism = key_kinds[request->key->kind].mechanism;
    return request->mechanism != CKM_RSA_PKCS || prepare_rsa(request, settings, info);
}

int mechanism_sign(struct signing_request request, EVP_PKEY_CTX *settings, size_t *length) {
    const struct key *key = request.key;
    struct signing_result result = {.code = CKR_OK};
    unsigned char *info = NULL;
    /* What OpenSSL leaves on the queue matters only when there is no signature. */
    errors_mark(key->provider);
    int is_ready = prepare(&request, settings, &info);
    (is_ready ? errors_drop : errors_keep)(key->provider);
    if (!is_ready) return 0;
    signing_perform(&request, &result);
    OPENSSL_free(info);
    if (result.code == CKR_OK && request.mechanism == CKM_ECDSA) {
        errors_mark(key->provider);
        result.length = encode_ecdsa(request.signature, result.length, request.signature_size);
        errors_drop(key->provider);
        if (result.length == 0) result.code = CKR_BUFFER_TOO_SMALL;
    }
    if (result.code != CKR_OK) return signing_explain(&request, &result);
    receipt_send(key->provider->receipts, request.signature, result.length);
    *length = result.length;
    return 1;
}

/* MARK: Encryption */

static CK_MECHANISM_TYPE encryption_mechanism(int padding) {
    if (padding == RSA_PKCS1_OAEP_PADDING) return CKM_RSA_PKCS_OAEP;
    return padding == RSA_NO_PADDING ? CKM_RSA_X_509 : CKM_RSA_PKCS;
}

/* An unknown hash stays 0, which the module refuses. */
static int read_oaep(const struct provider *provider, EVP_PKEY_CTX *settings, CK_RSA_PKCS_OAEP_PARAMS *oaep) {
    struct digest digest = {0}, mask = {0};
    unsigned char *label = NULL;
    int length = EVP_PKEY_CTX_get0_rsa_oaep_label(settings, &label);
    if (length < 0 || EVP_PKEY_CTX_get_rsa_oaep_md_name(settings, digest.name, sizeof digest.name) <= 0 ||
        EVP_PKEY_CTX_get_rsa_mgf1_md_name(settings, mask.name, sizeof mask.name) <= 0 || !identify(provider, &digest) ||
        !identify(provider, &mask)) {
        return 0;
    }
    const struct hash *hash = find_hash(digest.nid != NID_undef ? digest.nid : NID_sha1);
    const struct hash *mask_hash = mask.nid != NID_undef ? find_hash(mask.nid) : hash;
    *oaep = (CK_RSA_PKCS_OAEP_PARAMS){
        hash != NULL ? hash->mechanism : 0, mask_hash != NULL ? mask_hash->mask : 0, CKZ_DATA_SPECIFIED, label,
        (CK_ULONG)length};
    return 1;
}

int mechanism_require_decryption(struct key *key, EVP_PKEY_CTX *settings) {
    int padding = 0;
    if (EVP_PKEY_CTX_get_rsa_padding(settings, &padding) <= 0) return 0;
    CK_MECHANISM mechanism = {encryption_mechanism(padding), NULL, 0};
    CK_RSA_PKCS_OAEP_PARAMS oaep;
    if (mechanism.mechanism == CKM_RSA_PKCS_OAEP) {
        if (!read_oaep(key->provider, settings, &oaep)) return 0;
        mechanism.pParameter = &oaep;
        mechanism.ulParameterLen = sizeof oaep;
    }
    CK_RV code = token_test_decryption(key->provider, &key->name, key->public_half, &key->private_half, &mechanism);
    if (code == CKR_OK) return 1;
    const char *remedy = "the module's log has the cause";
    if (code == CKR_KEY_FUNCTION_NOT_PERMITTED) {
        remedy =
            "it needs the operation DECRYPT for this padding: `kmsctl key update NAME --add-operations DECRYPT`, or"
            " with DSM a new key";
    } else if (code == CKR_MECHANISM_INVALID || code == CKR_MECHANISM_PARAM_INVALID) {
        remedy = "use a padding that the KMS has for this key, usually rsa_padding_mode:oaep with rsa_oaep_md:sha256";
    }
    return raise_error(
        key->provider, ERROR_DECRYPTION, "nothing was encrypted, because the key could not decrypt it; %s", remedy);
}
