/* SPDX-License-Identifier: Apache-2.0
 *
 * Signatures through a PKCS#11 module, in turns (see turns.h).
 *
 *     sign MODULE TOKEN PIN KEY THREADS
 *
 * TOKEN and KEY are labels. Each thread has its own session, and calls C_SignInit and C_Sign in a loop: CKM_RSA_PKCS
 * over a SHA-256 DigestInfo, or CKM_ECDSA over the digest.
 */
#include "fail.h"
#include "token.h"
#include "turns.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

static struct token token;
static const char *label;

struct signer {
    CK_SESSION_HANDLE session;
    CK_OBJECT_HANDLE key;
    CK_KEY_TYPE type;
    uint32_t number;
    CK_BYTE data[51];
};

static size_t sign(void *state, uint64_t deadline)
{
    (void)deadline;
    struct signer *signer = state;
    CK_MECHANISM mechanism = {signer->type == CKK_RSA ? CKM_RSA_PKCS : CKM_ECDSA, NULL, 0};
    size_t skipped = signer->type == CKK_RSA ? 0 : 19;
    CK_BYTE signature[512];
    CK_ULONG length = sizeof signature;
    signer->number++;
    memcpy(signer->data + 19, &signer->number, sizeof signer->number);
    token_check(token.functions->C_SignInit(signer->session, &mechanism, signer->key), "C_SignInit");
    CK_BYTE *data = signer->data + skipped;
    token_check(
        token.functions->C_Sign(signer->session, data, sizeof signer->data - skipped, signature, &length), "C_Sign");
    return 1;
}

static void *begin(void)
{
    static const CK_BYTE sha256[] = {0x30, 0x31, 0x30, 0x0D, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04,
        0x02, 0x01, 0x05, 0x00, 0x04, 0x20};
    struct signer *signer = calloc(1, sizeof *signer);
    if (!signer) fail("out of memory");
    signer->session = token_session(&token);
    signer->key = token_key(&token, signer->session, label);
    CK_ATTRIBUTE type = {CKA_KEY_TYPE, &signer->type, sizeof signer->type};
    token_check(token.functions->C_GetAttributeValue(signer->session, signer->key, &type, 1), "C_GetAttributeValue");
    memcpy(signer->data, sha256, sizeof sha256);
    return signer;
}

int main(int argc, char **argv)
{
    if (argc != 6) fail("usage: sign MODULE TOKEN PIN KEY THREADS");
    label = argv[4];
    token = token_open(argv[1], argv[2], argv[3]);
    turns_serve(atoi(argv[5]), begin, sign);
    return 0;
}
