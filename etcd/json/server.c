#include "etcd/json/server.h"

#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/resources/descriptors.h"
#include "etcd/json/connection.h"
#include "etcd/json/limits.h"
#include "rpc/http/tls.h"

struct slot {
    struct etcd_json_server *server; /* NULL: there is no thread to join */
    struct http_arrival arrival;
    struct http_peer peer; /* only its host */
    uint64_t number;       /* in order of arrival */
    pthread_t thread;
    atomic_bool admitted, ended; /* set by that thread */
};

struct etcd_json_server {
    struct etcd_json_config config;
    struct http_listener listener;
    pthread_t acceptor;
    atomic_bool stopping;
    uint64_t arrivals;                            /* the acceptor's */
    struct slot slots[ETCD_JSON_CONNECTIONS_MAX]; /* likewise */
};

static void hang_up(const struct slot *slot) {
    (void)shutdown(slot->arrival.fd, SHUT_RDWR); /* Or the client has hung up first. */
}

static void *serve(void *ctx) {
    struct slot *slot = ctx;
    etcd_json_serve(&slot->server->config, &slot->arrival, &slot->admitted);
    slot->ended = true;
    hang_up(slot);
    return NULL;
}

static void vacate(struct slot *slot) {
    if (!slot->server) return;
    hang_up(slot);
    ASSERT(pthread_join(slot->thread, NULL) == 0);
    (void)close(slot->arrival.fd); /* It is shut down, so there is nothing to report. */
    slot->server = NULL;
}

static void vacate_ended(struct etcd_json_server *server) {
    for (size_t i = 0; i < ETCD_JSON_CONNECTIONS_MAX; i++)
        if (server->slots[i].ended) vacate(&server->slots[i]);
}

static bool is_stranger(const struct slot *slot) {
    return slot->server && !slot->admitted;
}

/* The oldest stranger of the host that has most, so that one host cannot end all others' logins.
 * Also counts the strangers. */
static struct slot *most_expendable(struct etcd_json_server *server, uint32_t *ret_strangers) {
    struct slot *chosen = NULL;
    uint32_t most = 0;
    *ret_strangers = 0;
    for (struct slot *slot = server->slots; slot < server->slots + ETCD_JSON_CONNECTIONS_MAX;
         slot++) {
        if (!is_stranger(slot)) continue;
        ++*ret_strangers;
        uint32_t alike = 0;
        for (size_t i = 0; i < ETCD_JSON_CONNECTIONS_MAX; i++)
            alike += is_stranger(&server->slots[i]) &&
                     strcmp(server->slots[i].peer.host, slot->peer.host) == 0;
        if (chosen && (alike < most || (alike == most && chosen->number < slot->number))) continue;
        chosen = slot;
        most = alike;
    }
    return chosen;
}

/* Strangers can fill neither the port, nor the descriptors that it shares with the other ports. */
static struct slot *make_room(struct etcd_json_server *server) {
    struct slot *free_slot = NULL;
    for (size_t i = 0; i < ETCD_JSON_CONNECTIONS_MAX && !free_slot; i++)
        if (!server->slots[i].server) free_slot = &server->slots[i];
    uint32_t strangers = 0;
    struct slot *victim = most_expendable(server, &strangers);
    bool few = strangers < descriptors_connection_end() / ETCD_JSON_DESCRIPTORS_PER_STRANGER;
    if (!victim || (free_slot && few)) return free_slot;
    vacate(victim);
    return victim;
}

static bool start_thread(struct etcd_json_server *server, const struct http_arrival *arrival) {
    struct slot *slot = make_room(server);
    if (!slot) return false;
    *slot = (struct slot){.server = server,
                          .arrival = *arrival,
                          .number = server->arrivals++,
                          .admitted = !server->config.tls};
    http_peer_locate(&slot->peer, (const struct sockaddr *)&arrival->address);
    if (pthread_create(&slot->thread, NULL, serve, slot) != 0) slot->server = NULL;
    return slot->server != NULL;
}

static void turn_away(const struct etcd_json_server *server, int fd) {
    static const char answer[] = "HTTP/1.1 503 Too many connections\r\nConnection: close\r\n"
                                 "Content-Length: 0\r\n\r\n";
    if (!server->config.tls)
        (void)send(fd, answer, sizeof(answer) - 1, MSG_NOSIGNAL); /* The close says as much. */
    (void)close(fd);
}

static void *accept_connections(void *ctx) {
    struct etcd_json_server *server = ctx;
    while (!server->stopping) {
        struct pollfd waiting = {.fd = server->listener.fd, .events = POLLIN};
        int ready = poll(&waiting, 1, ETCD_JSON_POLL_MS);
        vacate_ended(server);
        if (ready <= 0) continue;
        struct http_arrival arrival;
        enum status status = http_listener_accept(&server->listener, &arrival);
        if (status == STATUS_BUSY) (void)poll(NULL, 0, ETCD_JSON_POLL_MS); /* only a pause */
        if (status == STATUS_OK && !start_thread(server, &arrival)) turn_away(server, arrival.fd);
    }
    for (size_t i = 0; i < ETCD_JSON_CONNECTIONS_MAX; i++) /* all at once: each takes a moment */
        if (server->slots[i].server) hang_up(&server->slots[i]);
    for (size_t i = 0; i < ETCD_JSON_CONNECTIONS_MAX; i++)
        vacate(&server->slots[i]);
    return NULL;
}

enum status etcd_json_server_new(const struct etcd_json_config *config, struct buf *error,
                                 struct etcd_json_server **ret_server) {
    struct http_tls tls; /* Each connection has its own; this one shows a problem early. */
    enum status status = http_tls_init(&tls, config->tls, error);
    http_tls_done(&tls);
    struct http_listener listener;
    if (status == STATUS_OK) status = http_listener_open(config->listen, error, &listener);
    if (status != STATUS_OK) return status;
    struct etcd_json_server *server = MEMORY_NEW(struct etcd_json_server);
    server->listener = listener;
    server->config = *config;
    ASSERT(pthread_create(&server->acceptor, NULL, accept_connections, server) == 0);
    *ret_server = server;
    return STATUS_OK;
}

void etcd_json_server_free(struct etcd_json_server *server) {
    if (!server) return;
    server->stopping = true;
    ASSERT(pthread_join(server->acceptor, NULL) == 0);
    http_listener_close(&server->listener);
    memory_free(server);
}
