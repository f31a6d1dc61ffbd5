/* SPDX-License-Identifier: Apache-2.0 */
#include "ngx_kms_clients.h"

struct ngx_kms_client_s {
    /* The keys of these nodes are the address and the number of waiters. */
    ngx_rbtree_node_t address, count;
    ngx_queue_t waiters;
    /* It never falls while the client has waiters, so a handshake cannot overtake an earlier one of its client. */
    ngx_uint_t niceness;
};

static ngx_rbtree_node_t no_address, no_count;
static ngx_rbtree_t by_address = {&no_address, &no_address, ngx_rbtree_insert_value};
static ngx_rbtree_t by_count = {&no_count, &no_count, ngx_rbtree_insert_value};
static ngx_queue_t waiters = {&waiters, &waiters};
static ngx_uint_t waiting;

/* The keys of IPv4 addresses lie in a reserved range of IPv6. */
static uint64_t ipv4_key(const void *address) {
    uint32_t number;
    ngx_memcpy(&number, address, sizeof number);
    return 1ULL << 32 | number;
}

/* One IPv6 client has a whole /64. */
static uint64_t ipv6_key(const struct in6_addr *address) {
    if (IN6_IS_ADDR_V4MAPPED(address)) return ipv4_key(&address->s6_addr[12]);
    uint64_t prefix = 0;
    for (int i = 0; i < 8; i++) prefix = prefix << 8 | address->s6_addr[i];
    return prefix;
}

/* Upstream connections and UNIX sockets have no client address, and share one key. */
static uint64_t address_key(const ngx_connection_t *c) {
    if (c->proxy_protocol != NULL) {
        ngx_str_t text = c->proxy_protocol->src_addr;
        in_addr_t ipv4 = ngx_inet_addr(text.data, text.len);
        if (ipv4 != INADDR_NONE) return ipv4_key(&ipv4);
        struct in6_addr ipv6;
        if (ngx_inet6_addr(text.data, text.len, ipv6.s6_addr) == NGX_OK) return ipv6_key(&ipv6);
    }
    switch (c->listening != NULL ? c->sockaddr->sa_family : AF_UNSPEC) {
        case AF_INET: return ipv4_key(&((struct sockaddr_in *)c->sockaddr)->sin_addr);
        case AF_INET6: return ipv6_key(&((struct sockaddr_in6 *)c->sockaddr)->sin6_addr);
        default: return 1;
    }
}

static ngx_kms_client_t *find_or_add(ngx_rbtree_key_t key) {
    ngx_rbtree_node_t *node = by_address.root;
    while (node != &no_address && node->key != key) node = key < node->key ? node->left : node->right;
    if (node != &no_address) return ngx_queue_data(node, ngx_kms_client_t, address);
    ngx_kms_client_t *client = ngx_calloc(sizeof *client, ngx_cycle->log);
    if (client == NULL) return NULL;
    ngx_queue_init(&client->waiters);
    client->address.key = key;
    ngx_rbtree_insert(&by_address, &client->address);
    return client;
}

static void set_count(ngx_kms_client_t *client, ngx_uint_t count) {
    if (client->count.key > 0) ngx_rbtree_delete(&by_count, &client->count);
    client->count.key = count;
    if (count > 0) {
        ngx_rbtree_insert(&by_count, &client->count);
    } else {
        ngx_rbtree_delete(&by_address, &client->address);
        ngx_free(client);
    }
}

ngx_uint_t ngx_kms_clients_add(ngx_kms_waiter_t *waiter, const ngx_connection_t *c) {
    ngx_kms_client_t *client = find_or_add(address_key(c));
    if (client == NULL) return 0;
    waiter->client = client;
    waiter->since = ngx_current_msec;
    ngx_queue_insert_tail(&client->waiters, &waiter->in_client);
    ngx_queue_insert_tail(&waiters, &waiter->in_worker);
    waiting++;
    ngx_uint_t niceness = client->niceness = ngx_max(client->niceness, client->count.key);
    set_count(client, client->count.key + 1);
    return niceness;
}

void ngx_kms_clients_remove(ngx_kms_waiter_t *waiter) {
    if (waiter->client == NULL) return;
    ngx_queue_remove(&waiter->in_client);
    ngx_queue_remove(&waiter->in_worker);
    waiting--;
    set_count(waiter->client, waiter->client->count.key - 1);
    waiter->client = NULL;
}

ngx_uint_t ngx_kms_clients_waiting(void) { return waiting; }

ngx_msec_t ngx_kms_clients_longest_wait(void) {
    ngx_kms_waiter_t *oldest = ngx_queue_data(ngx_queue_head(&waiters), ngx_kms_waiter_t, in_worker);
    return ngx_current_msec - oldest->since;
}

ngx_kms_waiter_t *ngx_kms_clients_first_to_refuse(void) {
    ngx_rbtree_node_t *node = by_count.root;
    while (node->right != &no_count) node = node->right;
    ngx_kms_client_t *client = ngx_queue_data(node, ngx_kms_client_t, count);
    return ngx_queue_data(ngx_queue_last(&client->waiters), ngx_kms_waiter_t, in_client);
}
