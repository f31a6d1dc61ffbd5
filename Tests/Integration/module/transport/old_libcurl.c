/*
 * Makes the machine's libcurl one of 7.76 to those who use it: for LD_AUDIT, which is told of each function that a
 * program finds, and may put another one in its place.
 *
 * SPDX-License-Identifier: Apache-2.0
 */
#define _GNU_SOURCE
#include <curl/curl.h>
#include <link.h>
#include <stdarg.h>
#include <string.h>

#undef curl_easy_setopt

/* The number of CURLOPT_DOH_SSL_VERIFYSTATUS, the last option of 7.76. */
enum { NEWEST_OPTION = 308 };

/* What came later. */
static const char *const newer[] = {
    "curl_url_strerror", "curl_easy_header", "curl_easy_nextheader", "curl_global_trace", "curl_multi_get_handles",
    "curl_multi_waitfds",
};

static curl_version_info_data *(*version_info)(CURLversion);
static CURLcode (*setopt)(CURL *, CURLoption, ...);

static curl_version_info_data *old_version_info(CURLversion age) {
    static curl_version_info_data old;
    old = *version_info(age);
    old.version = "7.76.1";
    old.version_num = 0x074C01;
    return &old;
}

static CURLcode old_setopt(CURL *handle, CURLoption option, ...) {
    va_list arguments;
    va_start(arguments, option);
    void *value = va_arg(arguments, void *);
    va_end(arguments);
    return option % 10000 > NEWEST_OPTION ? CURLE_UNKNOWN_OPTION : setopt(handle, option, value);
}

unsigned la_version(unsigned version) { return version; }

unsigned la_objopen(struct link_map *map, Lmid_t space, uintptr_t *cookie) {
    (void)map, (void)space, (void)cookie;
    return LA_FLG_BINDTO | LA_FLG_BINDFROM;
}

uintptr_t la_symbind64(Elf64_Sym *symbol, unsigned index, uintptr_t *from, uintptr_t *to, unsigned *flags,
                       const char *name) {
    (void)index, (void)from, (void)to, (void)flags;
    for (size_t i = 0; i < sizeof newer / sizeof *newer; i++)
        if (strcmp(name, newer[i]) == 0) return 0;
    if (strcmp(name, "curl_version_info") == 0) {
        *(uintptr_t *)&version_info = symbol->st_value;
        return (uintptr_t)old_version_info;
    }
    if (strcmp(name, "curl_easy_setopt") == 0) {
        *(uintptr_t *)&setopt = symbol->st_value;
        return (uintptr_t)old_setopt;
    }
    return symbol->st_value;
}
