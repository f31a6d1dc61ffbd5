/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An NGINX module that lets a worker serve other connections while a TLS handshake waits for the KMS. It works for
 * http, stream and mail, with TCP, QUIC and upstreams. It has no directives: timeouts, retries and the rate limit
 * belong to the PKCS#11 module.
 *
 * SSL_MODE_ASYNC stays off. For libssl and NGINX, the signature is an ordinary call that takes long.
 */
#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_event.h>

#include <openssl/async.h>

#include "ngx_kms_ciphers.h"
#include "ngx_kms_handshake.h"
#include "ngx_kms_log_mask.h"
#include "ngx_kms_provider.h"
#include "ngx_kms_quic.h"
#include "ngx_kms_reload.h"
#include "ngx_kms_shedding.h"
#include "ngx_kms_tcp.h"

/* A slot has up to 256 concurrent signatures. Each has a connection to the KMS, and more for hedged requests. */
enum { MAX_KMS_CONNECTIONS = 1024 };

static void (*nginx_info_callback)(const SSL *, int, int);

/* A handshake with an upstream can sign only if it has a key. */
static void info_callback(const SSL *ssl, int where, int value) {
    nginx_info_callback(ssl, where, value);
    if ((where & SSL_CB_HANDSHAKE_START) == 0 || !SSL_in_before(ssl)) return;
    ngx_connection_t *c = ngx_ssl_get_connection(ssl);
    if (c == NULL) return;
    if (c->type != SOCK_STREAM) {
        ngx_kms_quic_started();
    } else if (SSL_is_server(ssl) || SSL_get_privatekey(ssl) != NULL) {
        ngx_kms_tcp_adopt(c);
    }
}

/*
 * Every SSL_CTX has a cleanup handler in the cycle's pool. Finding them there needs no symbol of the http, stream or
 * mail module, so the order of the load_module lines does not matter.
 */
static ngx_int_t init_module(ngx_cycle_t *cycle) {
    for (ngx_pool_cleanup_t *cleanup = cycle->pool->cleanup; cleanup != NULL; cleanup = cleanup->next) {
        if (cleanup->handler != ngx_ssl_cleanup_ctx) continue;
        SSL_CTX *context = ((ngx_ssl_t *)cleanup->data)->ctx;
        if (context == NULL) continue;
        ngx_kms_ciphers_restrict(context);
        void (*callback)(const SSL *, int, int) = SSL_CTX_get_info_callback(context);
        if (nginx_info_callback == NULL) nginx_info_callback = callback;
        if (callback != NULL && callback == nginx_info_callback) SSL_CTX_set_info_callback(context, info_callback);
    }
    ngx_kms_reload_commit(cycle);
    return NGX_OK;
}

/* Each connection can need a notifier. worker_rlimit_nofile also sets the hard limit, so it takes precedence. */
static void raise_open_file_limit(const ngx_cycle_t *cycle) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
    rlim_t extra = cycle->connection_n + MAX_KMS_CONNECTIONS;
    limit.rlim_cur += ngx_min(extra, limit.rlim_max - limit.rlim_cur);
    setrlimit(RLIMIT_NOFILE, &limit);
}

static ngx_listening_t *listeners;
/* NGINX's own handler for each listener. */
static ngx_connection_handler_pt *nginx_handlers;

/* NGINX also calls this for each QUIC stream, which has c->ssl. It is then in the middle of a packet. */
static void on_accept(ngx_connection_t *c) {
    ngx_connection_handler_pt nginx_accept = nginx_handlers[c->listening - listeners];
    if (c->ssl == NULL) ngx_kms_shed();
    if (c->ssl == NULL && c->type == SOCK_DGRAM) {
        ngx_kms_quic_accept(c, nginx_accept);
    } else {
        nginx_accept(c);
    }
}

static ngx_int_t watch_listeners(ngx_cycle_t *cycle) {
    listeners = cycle->listening.elts;
    nginx_handlers = ngx_palloc(cycle->pool, cycle->listening.nelts * sizeof *nginx_handlers);
    if (nginx_handlers == NULL) return NGX_ERROR;
    for (ngx_uint_t i = 0; i < cycle->listening.nelts; i++) {
        nginx_handlers[i] = listeners[i].handler;
        listeners[i].handler = on_accept;
    }
    return NGX_OK;
}

/* A worker unloads its modules before it exits, but OpenSSL calls our ex_data callbacks after that. */
static void prevent_unloading(void) {
    Dl_info module;
    if (dladdr(&listeners, &module) != 0) dlopen(module.dli_fname, RTLD_NOW | RTLD_NOLOAD | RTLD_NODELETE);
}

static ngx_int_t init_process(ngx_cycle_t *cycle) {
    if ((ngx_event_flags & NGX_USE_EPOLL_EVENT) == 0 || !ASYNC_is_capable()) {
        ngx_log_error(
            NGX_LOG_WARN, cycle->log, 0,
            "kms_pause: signatures block the worker; pausing needs \"use epoll\" and an OpenSSL with async jobs");
        return NGX_OK;
    }
    raise_open_file_limit(cycle);
    prevent_unloading();
    ngx_kms_provider_start_worker();
    return ngx_kms_handshake_init(cycle) == NGX_OK ? watch_listeners(cycle) : NGX_ERROR;
}

/*
 * NGINX checks only its own version when it loads a module. With another major version of OpenSSL, this module would
 * pass NGINX's objects to a second libssl. A failure here rejects the configuration; in init_module it would end the
 * master process. The module has no settings, so any pointer serves as its configuration.
 */
static void *create_conf(ngx_cycle_t *cycle) {
    if (ngx_kms_log_mask_begin(cycle) != NGX_OK) return NULL;
    /* The search finds NGINX's library before the one that this module has brought. */
    unsigned long (*number)(void) = (unsigned long (*)(void))dlsym(RTLD_DEFAULT, "OpenSSL_version_num");
    unsigned long built = (unsigned long)OPENSSL_VERSION_NUMBER >> 28, used = number != NULL ? number() >> 28 : built;
    if (used == built) return ngx_kms_provider_load(cycle) == NGX_OK ? cycle : NULL;
    ngx_log_error(
        NGX_LOG_EMERG, cycle->log, 0,
        "kms_pause: the module is built for OpenSSL %ul, but NGINX uses OpenSSL %ul; build it with NGINX's OpenSSL",
        built, used);
    return NULL;
}

static char *init_conf(ngx_cycle_t *cycle, void *conf) {
    ngx_kms_log_mask_end();
    return ngx_kms_provider_check(cycle) == NGX_OK ? NGX_CONF_OK : NGX_CONF_ERROR;
}

static ngx_core_module_t module_context = {ngx_string("kms_pause"), create_conf, init_conf};

ngx_module_t ngx_kms_pause_module = {
    NGX_MODULE_V1,
    &module_context,
    NULL, /* directives */
    NGX_CORE_MODULE,
    NULL, /* init master */
    init_module,
    init_process,
    NULL, /* init thread */
    NULL, /* exit thread */
    NULL, /* exit process */
    NULL, /* exit master */
    NGX_MODULE_V1_PADDING};
