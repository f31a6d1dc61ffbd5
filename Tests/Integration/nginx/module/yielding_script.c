/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An NGINX module that does what OpenResty does for an ssl_certificate_by_lua_block that sleeps during a QUIC handshake.
 * Its certificate callback yields. A timer resumes the handshake, but only with NGINX's own SSL object and handler.
 */
#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_event.h>

static ngx_event_t timer;
static SSL *waiting;

static void resume(ngx_event_t *event) {
    ngx_connection_t *c = event->data;
    Dl_info handler, nginx;
    dladdr((void *)c->read->handler, &handler);
    dladdr((void *)ngx_close_connection, &nginx);
    if (c->ssl->connection == waiting && handler.dli_fbase == nginx.dli_fbase) SSL_do_handshake(waiting);
}

static int on_certificate(SSL *ssl, void *data) {
    if (ssl == waiting) return 1;
    waiting = ssl;
    timer = (ngx_event_t){.data = ngx_ssl_get_connection(ssl), .handler = resume, .log = ngx_cycle->log};
    ngx_add_timer(&timer, 10);
    return -1;
}

static ngx_int_t init_module(ngx_cycle_t *cycle) {
    for (ngx_pool_cleanup_t *cleanup = cycle->pool->cleanup; cleanup != NULL; cleanup = cleanup->next) {
        SSL_CTX *context = cleanup->handler == ngx_ssl_cleanup_ctx ? ((ngx_ssl_t *)cleanup->data)->ctx : NULL;
        if (context != NULL) SSL_CTX_set_cert_cb(context, on_certificate, NULL);
    }
    return NGX_OK;
}

static ngx_core_module_t context = {ngx_string("yielding_script"), NULL, NULL};

ngx_module_t ngx_yielding_script_module = {
    NGX_MODULE_V1, &context, NULL, NGX_CORE_MODULE, NULL, init_module, NULL, NULL, NULL, NULL, NULL,
    NGX_MODULE_V1_PADDING};
