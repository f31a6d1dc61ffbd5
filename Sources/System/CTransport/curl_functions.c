/* SPDX-License-Identifier: Apache-2.0 */
#define _GNU_SOURCE
#define CURL_DISABLE_TYPECHECK
#include "curl_functions.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <stdarg.h>
#include <stddef.h>

#undef curl_easy_setopt
#undef curl_easy_getinfo
#undef curl_multi_setopt
#undef curl_share_setopt

/* libcurl and the host must not take these functions for libcurl's. */
#define HIDDEN __attribute__((visibility("hidden")))

/* All that the module calls, with result, parameters and arguments. */
#define FUNCTIONS(DO) \
    DO(CURLcode, curl_global_init, (long flags), (flags)) \
    DO(curl_version_info_data *, curl_version_info, (CURLversion age), (age)) \
    DO(time_t, curl_getdate, (const char *text, const time_t *unused), (text, unused)) \
    DO(CURL *, curl_easy_init, (void), ()) \
    DO(CURLcode, curl_easy_perform, (CURL *easy), (easy)) \
    DO(const char *, curl_easy_strerror, (CURLcode code), (code)) \
    DO(CURLM *, curl_multi_init, (void), ()) \
    DO(CURLMcode, curl_multi_add_handle, (CURLM *multi, CURL *easy), (multi, easy)) \
    DO(CURLMcode, curl_multi_remove_handle, (CURLM *multi, CURL *easy), (multi, easy)) \
    DO(CURLMcode, curl_multi_perform, (CURLM *multi, int *running), (multi, running)) \
    DO(CURLMcode, curl_multi_poll, (CURLM *multi, struct curl_waitfd more[], unsigned count, int wait, int *events), \
       (multi, more, count, wait, events)) \
    DO(CURLMcode, curl_multi_socket_action, (CURLM *multi, curl_socket_t socket, int events, int *running), \
       (multi, socket, events, running)) \
    DO(CURLMcode, curl_multi_timeout, (CURLM *multi, long *milliseconds), (multi, milliseconds)) \
    DO(CURLMsg *, curl_multi_info_read, (CURLM *multi, int *left), (multi, left)) \
    DO(CURLMcode, curl_multi_cleanup, (CURLM *multi), (multi)) \
    DO(CURLSH *, curl_share_init, (void), ()) \
    DO(CURLSHcode, curl_share_cleanup, (CURLSH *share), (share)) \
    DO(CURLU *, curl_url, (void), ()) \
    DO(CURLUcode, curl_url_set, (CURLU *url, CURLUPart part, const char *text, unsigned flags), (url, part, text, flags)) \
    DO(struct curl_slist *, curl_slist_append, (struct curl_slist *list, const char *text), (list, text))

#define PROCEDURES(DO) \
    DO(void, curl_easy_cleanup, (CURL *easy), (easy)) \
    DO(void, curl_url_cleanup, (CURLU *url), (url)) \
    DO(void, curl_slist_free_all, (struct curl_slist *list), (list))

/* Their last argument is a long, a curl_off_t or a pointer, which are handed over in the same way. */
#define VARIADIC(DO) \
    DO(CURLcode, curl_easy_setopt, CURL *, CURLoption) \
    DO(CURLcode, curl_easy_getinfo, CURL *, CURLINFO) \
    DO(CURLMcode, curl_multi_setopt, CURLM *, CURLMoption) \
    DO(CURLSHcode, curl_share_setopt, CURLSH *, CURLSHoption)

_Static_assert(sizeof(long) == sizeof(void *) && sizeof(curl_off_t) == sizeof(void *), "an argument is a machine word");

#define POINTER(result, name, ...) static __typeof__(name) *found_##name;
FUNCTIONS(POINTER) PROCEDURES(POINTER) VARIADIC(POINTER)

#define FUNCTION(result, name, parameters, arguments) \
    HIDDEN result name parameters { return found_##name arguments; }
FUNCTIONS(FUNCTION)

#define PROCEDURE(result, name, parameters, arguments) \
    HIDDEN result name parameters { found_##name arguments; }
PROCEDURES(PROCEDURE)

#define VARIADIC_FUNCTION(result, name, handle_type, option_type) \
    HIDDEN result name(handle_type handle, option_type option, ...) { \
        va_list arguments; \
        va_start(arguments, option); \
        void *value = va_arg(arguments, void *); \
        va_end(arguments); \
        return found_##name(handle, option, value); \
    }
VARIADIC(VARIADIC_FUNCTION)

static const char *missing;

/*
 * Loads libcurl with the program: a host may lock itself in afterwards. By its file's name, because a host may have
 * another libcurl as well, one that uses GnuTLS.
 */
__attribute__((constructor)) static void find_all(void) {
    void *library = dlopen("libcurl.so.4", RTLD_LAZY);
    if (!library) missing = "libcurl.so.4";
#define FIND(result, name, ...) \
    if (library) *(void **)&found_##name = dlsym(library, #name); \
    if (library && !found_##name) missing = #name;
    FUNCTIONS(FIND) PROCEDURES(FIND) VARIADIC(FIND)
}

HIDDEN const char *curl_functions_missing(void) { return missing; }
