/* SPDX-License-Identifier: Apache-2.0 */
/* A placeholder is a TLS server that waits forever for its ClientHello. Its BIO makes the callbacks. */
#include "ngx_kms_placeholder.h"

enum { MAX_IDLE = 256 };

static const ngx_kms_placeholder_callbacks_t *events;
static SSL_CTX *context;
static BIO_METHOD *method;
static SSL *idle[MAX_IDLE];
static ngx_uint_t idle_count;

static int read_bio(BIO *bio, char *data, int length) {
    void *owner = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (owner == NULL || events->on_handshake(owner)) BIO_set_retry_read(bio);
    return -1;
}

static int write_bio(BIO *bio, const char *data, int length) {
    if (BIO_get_data(bio) != NULL) events->on_input(BIO_get_data(bio), data, length);
    return length;
}

static long control_bio(BIO *bio, int command, long number, void *pointer) { return command == BIO_CTRL_FLUSH; }

static int destroy_bio(BIO *bio) {
    if (BIO_get_data(bio) != NULL) events->on_free(BIO_get_data(bio));
    return 1;
}

ngx_int_t ngx_kms_placeholder_init(const ngx_kms_placeholder_callbacks_t *callbacks) {
    events = callbacks;
    context = SSL_CTX_new(TLS_server_method());
    method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "kms_pause placeholder");
    if (context == NULL || method == NULL) return NGX_ERROR;
    BIO_meth_set_read(method, read_bio);
    BIO_meth_set_write(method, write_bio);
    BIO_meth_set_ctrl(method, control_bio);
    BIO_meth_set_destroy(method, destroy_bio);
    return NGX_OK;
}

static SSL *create(void) {
    SSL *placeholder = SSL_new(context);
    BIO *bio = placeholder != NULL ? BIO_new(method) : NULL;
    if (bio == NULL) {
        SSL_free(placeholder);
        return NULL;
    }
    BIO_set_init(bio, 1);
    SSL_set_bio(placeholder, bio, bio);
    /* ngx_ssl_shutdown() sends nothing on an object that is still in its handshake. */
    SSL_set_accept_state(placeholder);
    return placeholder;
}

SSL *ngx_kms_placeholder_take(ngx_connection_t *c, void *owner) {
    SSL *placeholder = idle_count > 0 ? idle[--idle_count] : create();
    if (placeholder == NULL || !SSL_set_ex_data(placeholder, ngx_ssl_connection_index, c)) {
        SSL_free(placeholder);
        return NULL;
    }
    BIO_set_data(SSL_get_rbio(placeholder), owner);
    return placeholder;
}

void *ngx_kms_placeholder_owner(const SSL *placeholder) { return BIO_get_data(SSL_get_rbio(placeholder)); }

void ngx_kms_placeholder_release(SSL *placeholder) {
    BIO_set_data(SSL_get_rbio(placeholder), NULL);
    /* NGINX may still be inside a call of this placeholder, so another one makes room. */
    if (idle_count == MAX_IDLE) SSL_free(idle[--idle_count]);
    idle[idle_count++] = placeholder;
}

void ngx_kms_placeholder_free_idle(void) {
    while (idle_count > 0) SSL_free(idle[--idle_count]);
}
