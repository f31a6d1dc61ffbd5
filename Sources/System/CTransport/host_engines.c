/* SPDX-License-Identifier: Apache-2.0 */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "host_engines.h"

#include <openssl/crypto.h>

#if !defined(OPENSSL_NO_ENGINE) && __has_include(<openssl/engine.h>)

#include <openssl/engine.h>
#include <pthread.h>
#include <stdlib.h>

/* A libcrypto that is built without engines has none of these functions. */
#pragma weak ENGINE_get_first
#pragma weak ENGINE_get_next
#pragma weak ENGINE_get_flags
#pragma weak ENGINE_set_flags
#pragma weak ENGINE_up_ref
#pragma weak ENGINE_free

enum { MAXIMUM = 64 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* Takes the engines out of ENGINE_register_all_complete; returns how many. Each is to be given to `release`. */
static size_t hold(ENGINE **held) {
    size_t count = 0;
    if (!ENGINE_get_first) return 0;
    for (ENGINE *engine = ENGINE_get_first(); engine; engine = ENGINE_get_next(engine)) {
        int flags = ENGINE_get_flags(engine);
        if (flags & ENGINE_FLAGS_NO_REGISTER_ALL || count == MAXIMUM || !ENGINE_up_ref(engine)) continue;
        ENGINE_set_flags(engine, flags | ENGINE_FLAGS_NO_REGISTER_ALL);
        held[count++] = engine;
    }
    return count;
}

static void release(ENGINE **held, size_t count) {
    while (count-- > 0) {
        ENGINE_set_flags(held[count], ENGINE_get_flags(held[count]) & ~ENGINE_FLAGS_NO_REGISTER_ALL);
        ENGINE_free(held[count]);
    }
}

int host_engines_keep(int (*body)(void)) {
    ENGINE *held[MAXIMUM];
    /*
     * What libcurl and libssh2 would load themselves, openssl.cnf's engines among it, has to be there before. Without
     * the lock: another thread may be loading openssl.cnf just now, and with it an engine that leads to this place.
     */
    OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CONFIG | OPENSSL_INIT_ENGINE_ALL_BUILTIN, NULL);
    pthread_mutex_lock(&lock);
    size_t count = hold(held);
    int result = body();
    release(held, count);
    pthread_mutex_unlock(&lock);
    return result;
}

#else

/* This OpenSSL has no engines. */
int host_engines_keep(int (*body)(void)) { return body(); }

#endif
