/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CCURL_SHIM_H
#define CCURL_SHIM_H

/* CURLOPT_PROTOCOLS is deprecated, and the only one of its kind before 7.85. */
#define CURL_DISABLE_DEPRECATION
#include <curl/curl.h>
#include <stddef.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Options that the headers of libcurl 7.76 lack. The libcurl that is loaded at run time can be newer than the headers. */
static const CURLoption CCURLOPT_CAINFO_BLOB = (CURLoption)(CURLOPTTYPE_BLOB + 309);
static const CURLoption CCURLOPT_PROXY_CAINFO_BLOB = (CURLoption)(CURLOPTTYPE_BLOB + 310);
static const CURLoption CCURLOPT_CA_CACHE_TIMEOUT = (CURLoption)(CURLOPTTYPE_LONG + 321);

/* Swift cannot call variadic C functions: one wrapper per argument type. */

static inline CURLcode CCurl_setopt_long(CURL *handle, CURLoption option, long value) {
    return curl_easy_setopt(handle, option, value);
}

static inline CURLcode CCurl_setopt_offset(CURL *handle, CURLoption option, curl_off_t value) {
    return curl_easy_setopt(handle, option, value);
}

static inline CURLcode CCurl_setopt_string(CURL *handle, CURLoption option, const char *value) {
    return curl_easy_setopt(handle, option, value);
}

static inline CURLcode CCurl_setopt_pointer(CURL *handle, CURLoption option, const void *value) {
    return curl_easy_setopt(handle, option, value);
}

/* libcurl keeps the pointer, not the bytes: they must outlive the handle. */
static inline CURLcode CCurl_setopt_blob(CURL *handle, CURLoption option, const void *bytes, size_t count) {
    struct curl_blob blob = {(void *)bytes, count, CURL_BLOB_NOCOPY};
    return curl_easy_setopt(handle, option, &blob);
}

static inline CURLcode CCurl_setopt_write(CURL *handle, CURLoption option, curl_write_callback callback) {
    return curl_easy_setopt(handle, option, callback);
}

static inline CURLcode CCurl_setopt_sockets(
    CURL *handle, curl_opensocket_callback open, curl_closesocket_callback close, void *context) {
    CURLcode code = curl_easy_setopt(handle, CURLOPT_OPENSOCKETFUNCTION, open);
    if (code == CURLE_OK) code = curl_easy_setopt(handle, CURLOPT_OPENSOCKETDATA, context);
    if (code == CURLE_OK) code = curl_easy_setopt(handle, CURLOPT_CLOSESOCKETFUNCTION, close);
    if (code == CURLE_OK) code = curl_easy_setopt(handle, CURLOPT_CLOSESOCKETDATA, context);
    return code;
}

/* socket(2). Its arguments are ints, and the upper halves of their registers may hold anything. But seccomp compares the
 * whole registers, so that systemd's RestrictAddressFamilies= would refuse a family that it allows. */
static inline int CCurl_socket(int family, int type, int protocol) {
    return (int)syscall(SYS_socket, (long)family, (long)type, (long)protocol);
}

static inline CURLcode CCurl_getinfo_long(CURL *handle, CURLINFO info, long *value) {
    return curl_easy_getinfo(handle, info, value);
}

static inline CURLcode CCurl_getinfo_offset(CURL *handle, CURLINFO info, curl_off_t *value) {
    return curl_easy_getinfo(handle, info, value);
}

/* The string belongs to the handle and lasts until its next transfer. */
static inline CURLcode CCurl_getinfo_string(CURL *handle, CURLINFO info, char **value) {
    return curl_easy_getinfo(handle, info, value);
}

/* The socket of the connection that the handle's last transfer has left open; CURL_SOCKET_BAD: it has left none. */
static inline CURLcode CCurl_getinfo_socket(CURL *handle, curl_socket_t *value) {
    return curl_easy_getinfo(handle, CURLINFO_ACTIVESOCKET, value);
}

/* The certificates belong to the handle. */
static inline CURLcode CCurl_getinfo_certificates(CURL *handle, struct curl_certinfo **value) {
    return curl_easy_getinfo(handle, CURLINFO_CERTINFO, value);
}

static inline CURLMcode CCurl_multi_setopt_long(CURLM *handle, CURLMoption option, long value) {
    return curl_multi_setopt(handle, option, value);
}

static inline CURLMcode CCurl_multi_setopt_events(CURLM *handle, curl_socket_callback callback, void *context) {
    CURLMcode code = curl_multi_setopt(handle, CURLMOPT_SOCKETFUNCTION, callback);
    return code == CURLM_OK ? curl_multi_setopt(handle, CURLMOPT_SOCKETDATA, context) : code;
}

static inline CURLSHcode CCurl_share(CURLSH *handle, curl_lock_data data) {
    return curl_share_setopt(handle, CURLSHOPT_SHARE, (long)data);
}

/* CURLVERSION_NOW is a macro that Swift does not see. */
static inline const curl_version_info_data *CCurl_version(void) { return curl_version_info(CURLVERSION_NOW); }

/*
 * Lets the handle trust the certificates of an X509_STORE and no others. The two OpenSSL declarations are repeated
 * here, so that this module does not define all of OpenSSL a second time.
 */
struct ssl_ctx_st;
struct x509_store_st;
void SSL_CTX_set1_cert_store(struct ssl_ctx_st *, struct x509_store_st *);

static inline CURLcode CCurl_use_store(CURL *handle, void *context, void *store) {
    (void)handle;
    SSL_CTX_set1_cert_store((struct ssl_ctx_st *)context, (struct x509_store_st *)store);
    return CURLE_OK;
}

static inline CURLcode CCurl_setopt_trust(CURL *handle, void *store) {
    CURLcode code = curl_easy_setopt(handle, CURLOPT_SSL_CTX_FUNCTION, CCurl_use_store);
    if (code == CURLE_OK) code = curl_easy_setopt(handle, CURLOPT_SSL_CTX_DATA, store);
    return code;
}

#endif
