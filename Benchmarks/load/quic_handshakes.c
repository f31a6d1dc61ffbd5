/* SPDX-License-Identifier: Apache-2.0
 *
 * Full HTTP/3 handshakes with a server on 127.0.0.1, in turns (see turns.h).
 *
 *     quic_handshakes PORT CLIENTS
 *
 * Each client completes a handshake, waits for HANDSHAKE_DONE, closes the connection, and starts again. It verifies the
 * handshake's signature, but not the certificate chain. To leave the CPU to the server, this program adds to BoringSSL
 * only the part of RFC 9000 and RFC 9001 that a handshake over loopback needs.
 */
#include "clock.h"
#include "fail.h"
#include "turns.h"

#include <arpa/inet.h>
#include <openssl/aead.h>
#include <openssl/aes.h>
#include <openssl/bytestring.h>
#include <openssl/err.h>
#include <openssl/hkdf.h>
#include <openssl/rand.h>
#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { THREADS = 2, MAX_CLIENTS = 512, RETRANSMIT_MS = 250, TIMEOUT_MS = 30000 };
enum { ID_SIZE = 8, MAX_ID_SIZE = 20, SECRET_SIZE = 32, IV_SIZE = 12, TAG_SIZE = 16, INITIAL_SIZE = 1200 };
enum { PADDING = 0, PING = 1, ACK = 2, CRYPTO = 6, CONNECTION_CLOSE = 0x1c, HANDSHAKE_DONE = 0x1e };
typedef enum ssl_encryption_level_t level_t;

struct keys {
    bool is_set;
    EVP_AEAD_CTX payload;
    AES_KEY header;
    uint8_t iv[IV_SIZE];
};

/* A packet number space. */
struct space {
    struct keys read, write;
    uint32_t next_number, largest_received;
    size_t crypto_received;
};

struct client {
    int socket;
    /* NULL between connections. */
    SSL *tls;
    uint8_t id[ID_SIZE], server_id[MAX_ID_SIZE], server_id_size;
    struct space spaces[ssl_encryption_application + 1];
    /* The last TLS message: ClientHello or Finished. */
    level_t level;
    uint8_t message[1024];
    size_t message_size;
    bool is_done;
};

static SSL_CTX *context;
static struct sockaddr_in address;
static int clients_per_thread;

static void expand_label(uint8_t *out, uint8_t size, const uint8_t *secret, const char *label)
{
    uint8_t info[32] = {0, size};
    info[2] = (uint8_t)sprintf((char *)info + 3, "tls13 %s", label);
    if (!HKDF_expand(out, size, EVP_sha256(), secret, SECRET_SIZE, info, info[2] + 4u)) fail("HKDF failed");
}

static int derive_keys(struct keys *keys, const uint8_t *secret)
{
    uint8_t key[16];
    expand_label(keys->iv, IV_SIZE, secret, "quic iv");
    expand_label(key, sizeof key, secret, "quic hp");
    AES_set_encrypt_key(key, 128, &keys->header);
    expand_label(key, sizeof key, secret, "quic key");
    return keys->is_set = EVP_AEAD_CTX_init(&keys->payload, EVP_aead_aes_128_gcm(), key, sizeof key, TAG_SIZE, NULL);
}

static void derive_initial_keys(struct client *client)
{
    static const uint8_t salt[] = "\x38\x76\x2c\xf7\xf5\x59\x34\xb3\x4d\x17\x9a\xe6\xa4\xc8\x0c\xad\xcc\xbb\x7f\x0a";
    uint8_t initial[EVP_MAX_MD_SIZE], secret[SECRET_SIZE];
    size_t size;
    HKDF_extract(initial, &size, EVP_sha256(), client->server_id, client->server_id_size, salt, sizeof salt - 1);
    expand_label(secret, sizeof secret, initial, "client in");
    derive_keys(&client->spaces[ssl_encryption_initial].write, secret);
    expand_label(secret, sizeof secret, initial, "server in");
    derive_keys(&client->spaces[ssl_encryption_initial].read, secret);
}

static void make_nonce(uint8_t *nonce, const struct keys *keys, uint32_t number)
{
    memcpy(nonce, keys->iv, IV_SIZE);
    for (int i = 0; i < 4; i++) nonce[IV_SIZE - 1 - i] ^= (uint8_t)(number >> 8 * i);
}

static uint8_t *put(uint8_t *at, const void *bytes, size_t size)
{
    return (uint8_t *)memcpy(at, bytes, size) + size;
}

/* The value must be below 16,384. */
static uint8_t *put_varint(uint8_t *at, size_t value)
{
    return put(at, &(uint16_t){htons((uint16_t)(0x4000 | value))}, 2);
}

static uint64_t get_varint(CBS *input)
{
    CBS bytes;
    if (CBS_len(input) == 0 || !CBS_get_bytes(input, &bytes, 1u << (*CBS_data(input) >> 6))) fail("a truncated packet");
    uint64_t value = *CBS_data(&bytes) & 0x3f;
    for (size_t i = 1; i < CBS_len(&bytes); i++) value = value << 8 | CBS_data(&bytes)[i];
    return value;
}

/* A field that begins with its length. */
static CBS get_field(CBS *input)
{
    CBS field;
    if (!CBS_get_bytes(input, &field, get_varint(input))) fail("a truncated packet");
    return field;
}

static void send_packet(struct client *client, level_t level, const uint8_t *frames, size_t size)
{
    struct space *space = &client->spaces[level];
    bool is_long = level != ssl_encryption_application;
    uint8_t packet[INITIAL_SIZE + 100], nonce[IV_SIZE], mask[16], *at = packet;
    /* The packet number always has four bytes. */
    *at++ = level == ssl_encryption_initial ? 0xc3 : is_long ? 0xe3 : 0x43;
    if (is_long) at = put(at, (uint8_t[]){0, 0, 0, 1, client->server_id_size}, 5);
    at = put(at, client->server_id, client->server_id_size);
    if (is_long) {
        *at++ = ID_SIZE;
        at = put(at, client->id, ID_SIZE);
        if (level == ssl_encryption_initial) *at++ = 0; /* no token */
        at = put_varint(at, 4 + size + TAG_SIZE);
    }
    at = put(at, &(uint32_t){htonl(space->next_number)}, 4);
    make_nonce(nonce, &space->write, space->next_number++);
    size_t header = (size_t)(at - packet);
    if (!EVP_AEAD_CTX_seal(&space->write.payload, at, &size, sizeof packet - header, nonce, IV_SIZE, frames, size, packet,
                           header)) fail("cannot encrypt a packet");
    AES_encrypt(at, mask, &space->write.header);
    packet[0] ^= mask[0] & (is_long ? 0x0f : 0x1f);
    for (int i = 0; i < 4; i++) at[i - 4] ^= mask[1 + i];
    if (send(client->socket, packet, header + size, 0) < 0) fail("cannot send");
}

static int send_message(SSL *tls)
{
    struct client *client = SSL_get_app_data(tls);
    uint8_t frames[INITIAL_SIZE] = {PADDING}, *at = frames;
    bool is_initial = client->level == ssl_encryption_initial;
    if (!is_initial) {
        uint32_t largest = client->spaces[client->level].largest_received;
        *at++ = ACK;
        /* No delay and no gaps. */
        at = put_varint(put(put_varint(at, largest), (uint8_t[]){0, 0}, 2), largest);
    }
    at = put(at, (uint8_t[]){CRYPTO, 0}, 2);
    at = put(put_varint(at, client->message_size), client->message, client->message_size);
    send_packet(client, client->level, frames, is_initial ? sizeof frames : (size_t)(at - frames));
    return 1;
}

static void advance(struct client *client)
{
    int result = SSL_connect(client->tls);
    if (result != 1 && SSL_get_error(client->tls, result) != SSL_ERROR_WANT_READ) fail("a TLS handshake failed");
}

static void read_frames(struct client *client, level_t level, CBS frames)
{
    for (uint8_t type; CBS_get_u8(&frames, &type);) {
        if (type == CONNECTION_CLOSE) fail("the server closed a connection");
        if (type == ACK) {
            get_varint(&frames); /* the largest number */
            get_varint(&frames); /* the delay */
            for (uint64_t fields = 1 + 2 * get_varint(&frames); fields > 0; fields--) get_varint(&frames);
        } else if (type == CRYPTO) {
            uint64_t offset = get_varint(&frames);
            CBS data = get_field(&frames);
            if (level == ssl_encryption_application || offset != client->spaces[level].crypto_received) continue;
            client->spaces[level].crypto_received += CBS_len(&data);
            if (!SSL_provide_quic_data(client->tls, level, CBS_data(&data), CBS_len(&data))) fail("unexpected TLS data");
            advance(client);
        } else if (type != PADDING && type != PING) {
            /* NGINX sends HANDSHAKE_DONE before all other kinds of frames. */
            client->is_done |= type == HANDSHAKE_DONE;
            return;
        }
    }
}

/* Consumes one packet. It ignores those that it cannot decrypt, such as for an earlier client with the same port. */
static void read_packet(struct client *client, CBS *datagram)
{
    uint8_t *packet = (uint8_t *)CBS_data(datagram), nonce[IV_SIZE], mask[16];
    bool is_long = packet[0] & 0x80;
    level_t level = !is_long ? ssl_encryption_application : packet[0] & 0x30 ? ssl_encryption_handshake : ssl_encryption_initial;
    CBS server_id = {0}, body;
    if (!CBS_skip(datagram, (is_long ? 6 : 1) + ID_SIZE)) fail("a truncated packet");
    if (is_long) {
        server_id = get_field(datagram);
        if (level == ssl_encryption_initial) get_field(datagram); /* the token */
        body = get_field(datagram);
    } else {
        CBS_get_bytes(datagram, &body, CBS_len(datagram));
    }
    struct space *space = &client->spaces[level];
    if (!space->read.is_set || CBS_len(&body) < 4 + sizeof mask || CBS_len(&server_id) > MAX_ID_SIZE) return;

    uint8_t *at = (uint8_t *)CBS_data(&body), *end = at + CBS_len(&body);
    AES_encrypt(at + 4, mask, &space->read.header);
    packet[0] ^= mask[0] & (is_long ? 0x0f : 0x1f);
    uint32_t number = 0;
    for (int i = 0; i <= (packet[0] & 3); i++) number = number << 8 | (*at++ ^= mask[1 + i]);
    make_nonce(nonce, &space->read, number);
    size_t size = (size_t)(end - at);
    if (!EVP_AEAD_CTX_open(&space->read.payload, at, &size, size, nonce, IV_SIZE, at, size, packet, (size_t)(at - packet))) {
        ERR_clear_error();
        return;
    }
    if (number > space->largest_received) space->largest_received = number;
    if (is_long) put(client->server_id, CBS_data(&server_id), client->server_id_size = (uint8_t)CBS_len(&server_id));
    CBS_init(&body, at, size);
    read_frames(client, level, body);
}

static int set_read_secret(SSL *tls, level_t level, const SSL_CIPHER *cipher, const uint8_t *secret, size_t size)
{
    struct client *client = SSL_get_app_data(tls);
    if (SSL_CIPHER_get_cipher_nid(cipher) != NID_aes_128_gcm) fail("the server must choose TLS_AES_128_GCM_SHA256");
    return size == SECRET_SIZE && derive_keys(&client->spaces[level].read, secret);
}

static int set_write_secret(SSL *tls, level_t level, const SSL_CIPHER *cipher, const uint8_t *secret, size_t size)
{
    (void)cipher;
    struct client *client = SSL_get_app_data(tls);
    return size == SECRET_SIZE && derive_keys(&client->spaces[level].write, secret);
}

static int set_message(SSL *tls, level_t level, const uint8_t *message, size_t size)
{
    struct client *client = SSL_get_app_data(tls);
    if (size > sizeof client->message) return 0;
    client->level = level;
    put(client->message, message, client->message_size = size);
    return 1;
}

static int send_alert(SSL *tls, level_t level, uint8_t alert)
{
    (void)tls, (void)level;
    fail(SSL_alert_desc_string_long(alert));
}

static void start_client(struct client *client, int epoll)
{
    *client = (struct client){.socket = socket(AF_INET, SOCK_DGRAM, 0), .tls = SSL_new(context), .server_id_size = ID_SIZE};
    RAND_bytes(client->id, ID_SIZE);
    RAND_bytes(client->server_id, ID_SIZE);
    derive_initial_keys(client);
    /* Three unidirectional streams with 4,096 bytes for HTTP/3, and initial_source_connection_id. */
    uint8_t parameters[13 + ID_SIZE] = {0x09, 1, 3, 0x07, 2, 0x50, 0, 0x04, 2, 0x50, 0, 0x0f, ID_SIZE};
    put(parameters + sizeof parameters - ID_SIZE, client->id, ID_SIZE);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};
    if (!client->tls || !SSL_set_app_data(client->tls, client) ||
        !SSL_set_quic_transport_params(client->tls, parameters, sizeof parameters) ||
        connect(client->socket, (struct sockaddr *)&address, sizeof address) != 0 ||
        epoll_ctl(epoll, EPOLL_CTL_ADD, client->socket, &event) != 0) fail("cannot set up a client");
    advance(client);
}

/* Returns true when the handshake is complete and the connection is closed. */
static bool receive(struct client *client)
{
    uint8_t bytes[65536];
    ssize_t size = recv(client->socket, bytes, sizeof bytes, 0);
    if (size < 0) fail("cannot receive");
    CBS datagram;
    for (CBS_init(&datagram, bytes, (size_t)size); CBS_len(&datagram) > 0;) read_packet(client, &datagram);
    if (!client->is_done) return false;
    send_packet(client, ssl_encryption_application, (uint8_t[]){CONNECTION_CLOSE, 0, 0, 0}, 4);
    close(client->socket);
    SSL_free(client->tls);
    client->tls = NULL;
    return true;
}

static size_t turn(void *state, uint64_t deadline)
{
    (void)state;
    struct client *clients = calloc((size_t)clients_per_thread, sizeof *clients);
    if (!clients) fail("out of memory");
    int epoll = epoll_create1(0), idle_ms = 0;
    size_t started = 0, completed = 0;
    for (; started < (size_t)clients_per_thread; started++) start_client(&clients[started], epoll);
    while (completed < started) {
        struct epoll_event events[MAX_CLIENTS];
        int ready = epoll_wait(epoll, events, MAX_CLIENTS, RETRANSMIT_MS);
        if (ready == 0) {
            if ((idle_ms += RETRANSMIT_MS) >= TIMEOUT_MS) fail("no handshake completed for 30 s");
            for (int i = 0; i < clients_per_thread; i++)
                if (clients[i].tls) send_message(clients[i].tls);
        }
        for (int i = 0; i < ready; i++) {
            if (!receive(events[i].data.ptr)) continue;
            completed++;
            idle_ms = 0;
            if (now_ns() >= deadline) continue;
            start_client(events[i].data.ptr, epoll);
            started++;
        }
    }
    close(epoll);
    free(clients);
    return completed;
}

int main(int argc, char **argv)
{
    static const SSL_QUIC_METHOD method = {set_read_secret, set_write_secret, set_message, send_message, send_alert};
    if (argc != 3) fail("usage: quic_handshakes PORT CLIENTS");
    address.sin_family = AF_INET;
    address.sin_port = htons((uint16_t)atoi(argv[1]));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    clients_per_thread = atoi(argv[2]) / THREADS;
    if (clients_per_thread < 1 || clients_per_thread > MAX_CLIENTS) fail("CLIENTS must be from 2 to 1024");
    context = SSL_CTX_new(TLS_client_method());
    if (!context || !SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) || !SSL_CTX_set_quic_method(context, &method) ||
        SSL_CTX_set_alpn_protos(context, (const uint8_t *)"\2h3", 3) != 0) fail("out of memory");
    turns_serve(THREADS, NULL, turn);
    return 0;
}
