#include "rpc/etcd_json/server.h"

#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/etcd_json/connection.h"
#include "rpc/etcd_json/limits.h"

struct slot {
    struct etcd_json_server *server; /* NULL: there is no thread to join */
    struct http_arrival arrival;
    pthread_t thread;
    atomic_bool ended; /* set by that thread */
};

struct etcd_json_server {
    struct http_listener listener;
    char *grpc_address;
    pthread_t acceptor;
    atomic_bool stopping;
    struct slot slots[ETCD_JSON_CONNECTIONS_MAX]; /* the acceptor's */
};

static void *serve(void *ctx) {
    struct slot *slot = ctx;
    etcd_json_serve(&slot->arrival, slot->server->grpc_address, &slot->server->stopping);
    slot->ended = true;
    return NULL;
}

static void vacate(struct slot *slot) {
    if (slot->server) ASSERT(pthread_join(slot->thread, NULL) == 0);
    slot->server = NULL;
    slot->ended = false;
}

static bool start_thread(struct etcd_json_server *server, const struct http_arrival *arrival) {
    for (size_t i = 0; i < ETCD_JSON_CONNECTIONS_MAX; i++) {
        struct slot *slot = &server->slots[i];
        if (slot->ended) vacate(slot);
        if (slot->server) continue;
        slot->server = server;
        slot->arrival = *arrival;
        if (pthread_create(&slot->thread, NULL, serve, slot) != 0) slot->server = NULL;
        return slot->server != NULL;
    }
    return false;
}

static void turn_away(int fd) {
    static const char answer[] = "HTTP/1.1 503 Too many connections\r\nConnection: close\r\n"
                                 "Content-Length: 0\r\n\r\n";
    (void)send(fd, answer, sizeof(answer) - 1, MSG_NOSIGNAL); /* The close says as much. */
    (void)close(fd);
}

static void *accept_connections(void *ctx) {
    struct etcd_json_server *server = ctx;
    while (!server->stopping) {
        struct pollfd waiting = {.fd = server->listener.fd, .events = POLLIN};
        if (poll(&waiting, 1, ETCD_JSON_POLL_MS) <= 0) continue;
        struct http_arrival arrival;
        enum status status = http_listener_accept(&server->listener, &arrival);
        if (status == STATUS_BUSY) (void)poll(NULL, 0, ETCD_JSON_POLL_MS); /* only a pause */
        if (status == STATUS_OK && !start_thread(server, &arrival)) turn_away(arrival.fd);
    }
    for (size_t i = 0; i < ETCD_JSON_CONNECTIONS_MAX; i++)
        vacate(&server->slots[i]);
    return NULL;
}

enum status etcd_json_server_new(const char *listen, const char *grpc_address, struct buf *error,
                                 struct etcd_json_server **ret_server) {
    struct http_listener listener;
    enum status status = http_listener_open(listen, error, &listener);
    if (status != STATUS_OK) return status;
    struct etcd_json_server *server = MEMORY_NEW(struct etcd_json_server);
    server->listener = listener;
    server->grpc_address = memory_copy_text(grpc_address);
    ASSERT(pthread_create(&server->acceptor, NULL, accept_connections, server) == 0);
    *ret_server = server;
    return STATUS_OK;
}

void etcd_json_server_free(struct etcd_json_server *server) {
    if (!server) return;
    server->stopping = true;
    ASSERT(pthread_join(server->acceptor, NULL) == 0);
    http_listener_close(&server->listener);
    memory_free(server->grpc_address);
    memory_free(server);
}
