/* SPDX-License-Identifier: Apache-2.0
 *
 * Lists a token's private keys as libp11 0.4.12 does, and prints their number and the CPU seconds of the listing.
 *
 *     listing MODULE TOKEN PIN
 */
#include "fail.h"
#include "token.h"

#include <stdio.h>
#include <time.h>

static double cpu_seconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void read_names(const struct token *token, CK_SESSION_HANDLE session, CK_OBJECT_HANDLE key)
{
    CK_KEY_TYPE type;
    CK_BYTE id[256], label[256];
    CK_ATTRIBUTE names[] = {{CKA_KEY_TYPE, &type, sizeof type}, {CKA_ID, id, sizeof id}, {CKA_LABEL, label, sizeof label}};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        token_check(token->functions->C_GetAttributeValue(session, key, &names[i], 1), "C_GetAttributeValue");
}

int main(int argc, char **argv)
{
    if (argc != 4) fail("usage: listing MODULE TOKEN PIN");
    struct token token = token_open(argv[1], argv[2], argv[3]);
    CK_SESSION_HANDLE session = token_session(&token);
    CK_OBJECT_CLASS class = CKO_PRIVATE_KEY;
    CK_ATTRIBUTE template = {CKA_CLASS, &class, sizeof class};
    size_t keys = 0;
    double begin = cpu_seconds();
    token_check(token.functions->C_FindObjectsInit(session, &template, 1), "C_FindObjectsInit");
    for (;; keys++) {
        CK_OBJECT_HANDLE key;
        CK_ULONG count = 0;
        token_check(token.functions->C_FindObjects(session, &key, 1, &count), "C_FindObjects");
        if (count == 0) break;
        read_names(&token, session, key);
    }
    printf("%zu %f\n", keys, cpu_seconds() - begin);
    return 0;
}
