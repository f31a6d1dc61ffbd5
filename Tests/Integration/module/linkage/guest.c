/*
 * What a module must leave alone in its host, and hosts that are unlike others.
 *
 *   guest MODULE PIN LABEL PUBLIC_PEM [LABEL PUBLIC_PEM]...
 *     --deepbind   loads the module with RTLD_DEEPBIND, as pkcs11-provider does
 *     --clearenv   has no environment when it loads the module, and sets the variables afterwards
 *     --ticks      gets a signal each millisecond, which interrupts system calls
 *     --traps      ends at the first floating-point number that is none
 *     --at-exit    still signs, and finalises, when everything else has ended
 *
 * SPDX-License-Identifier: Apache-2.0
 */
#include "guest_state.h"

#include <dlfcn.h>
#include <errno.h>
#include <fenv.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* Named here, so that the linker gives the program a copy of the variable, as it has in python3 and haproxy. */
extern char **environ;

static Host host;
static CK_SESSION_HANDLE last_session;

static const char *const variables[] = {"FORTANIX_API_ENDPOINT", "KMS_PKCS11_CONF"};
static char *values[sizeof variables / sizeof *variables];

static void take_environment(void) {
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++)
        if (getenv(variables[i])) values[i] = strdup(getenv(variables[i]));
    clearenv();
}

static void give_environment(void) {
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++)
        if (values[i]) setenv(variables[i], values[i], 1);
}

static void tick(int number) { (void)number; }

static void start_ticks(void) {
    struct sigaction action = {.sa_handler = tick}; /* no SA_RESTART */
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGUSR1};
    struct itimerspec each = {{0, 1000000}, {0, 1000000}};
    timer_t timer;
    sigaction(SIGUSR1, &action, NULL);
    if (timer_create(CLOCK_MONOTONIC, &event, &timer) != 0 || timer_settime(timer, 0, &each, NULL) != 0)
        host_fail("no timer: %s", strerror(errno));
}

/* Runs after everything that was registered since, OpenSSL's own end among it. */
static void at_exit(void) {
    CK_MECHANISM mechanism = {CKM_RSA_PKCS, NULL, 0};
    CK_BYTE data[32] = {1}, signature[HOST_MAX_SIGNATURE];
    CK_ULONG length = sizeof signature;
    host_phase("atexit");
    CK_RV rv = host.functions->C_SignInit(last_session, &mechanism, host.keys[0].handle);
    if (rv == CKR_OK) rv = host.functions->C_Sign(last_session, data, sizeof data, signature, &length);
    host_note("signing at exit: %s", host_rv_text(rv));
    rv = host.functions->C_Finalize(NULL);
    host_check(rv, "C_Finalize at exit");
    if (host_exit_code() != 0) _exit(1);
}

static void check_errno(CK_SESSION_HANDLE session) {
    CK_BYTE random[8];
    CK_SESSION_INFO info;
    errno = ERANGE;
    host.functions->C_GetSessionInfo(session, &info);
    host.functions->C_GenerateRandom(session, random, sizeof random);
    CK_MECHANISM mechanism = {CKM_RSA_PKCS, NULL, 0};
    CK_BYTE data[32] = {1}, signature[HOST_MAX_SIGNATURE];
    CK_ULONG length = sizeof signature;
    host.functions->C_SignInit(session, &mechanism, host.keys[0].handle);
    host.functions->C_Sign(session, data, sizeof data, signature, &length);
    host.functions->C_OpenSession(9999, CKF_SERIAL_SESSION, NULL, NULL, &session);
    if (errno == ERANGE) host_pass("errno as before");
    else host_fail("errno changed: %s", strerror(errno));
}

int main(int argc, char **argv) {
    bool finalises = true, has_environment = true;
    for (int next = host_arguments(&host, argc, argv); next < argc; next++) {
        if (strcmp(argv[next], "--deepbind") == 0) host.load_flags = RTLD_DEEPBIND;
        if (strcmp(argv[next], "--clearenv") == 0) has_environment = false;
        if (strcmp(argv[next], "--ticks") == 0) start_ticks();
        if (strcmp(argv[next], "--traps") == 0) feenableexcept(FE_INVALID | FE_DIVBYZERO | FE_OVERFLOW);
        if (strcmp(argv[next], "--at-exit") == 0) finalises = atexit(at_exit) != 0;
    }
    if (!setlocale(LC_ALL, "")) host_fail("the locale of the environment does not exist");
    host_watchdog(60);
    if (!has_environment) take_environment();
    State before;
    state_read(&before);
    host_load(&host);
    state_compare(&before, "after dlopen");
    if (!has_environment) give_environment();
    state_read(&before);
    CK_SESSION_HANDLE session = last_session = host_start(&host, true);
    state_compare(&before, "after login");
    for (unsigned n = 0; n < 4; n++) {
        CK_RV rv = host_sign_all(&host, session, n);
        if (rv != CKR_OK) host_fail("signing: %s", host_rv_text(rv));
    }
    state_compare(&before, "after signing");
    check_errno(session);
    if (!finalises) return host_exit_code();
    CK_BYTE wrong[] = "wrong", label[] = "nothing";
    CK_SESSION_HANDLE other;
    host_check(host_open(&host, &other), "C_OpenSession");
    host.functions->C_Logout(other);
    host.functions->C_Login(other, CKU_USER, wrong, sizeof wrong - 1);
    host.functions->C_FindObjectsInit(other, &(CK_ATTRIBUTE){CKA_LABEL, label, sizeof label - 1}, 1);
    state_compare(&before, "after a refused login");
    host_check(host.functions->C_Finalize(NULL), "C_Finalize");
    state_compare(&before, "after C_Finalize");
    host_unload(&host);
    state_compare(&before, "after dlclose");
    return host_exit_code();
}
