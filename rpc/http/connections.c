#include "rpc/http/connections.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/http/limits.h"
#include "rpc/http/metrics.h"

static struct http_connection *connection_of(struct list_node *node) {
    return CONTAINER_OF(node, struct http_connection, node);
}

static gnutls_session_t session_of(struct MHD_Connection *mhd) {
    return MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session;
}

static void read_address(struct MHD_Connection *mhd, struct http_peer *peer) {
    const void *address =
        MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
    const struct sockaddr_in *v4 = address;
    const struct sockaddr_in6 *v6 = address;
    bool is_v4 = v4->sin_family == AF_INET;
    char host[INET6_ADDRSTRLEN];
    ASSERT(inet_ntop(v4->sin_family, is_v4 ? (const void *)&v4->sin_addr : &v6->sin6_addr, host,
                     sizeof(host)));
    (void)snprintf(peer->host, sizeof(peer->host), is_v4 ? "ipv4:%s" : "ipv6:[%s]",
                   host); /* fits */
    peer->port = ntohs(is_v4 ? v4->sin_port : v6->sin6_port);
}

struct http_connection *http_connections_add(struct http_connections *connections,
                                             struct MHD_Connection *mhd, uint64_t now_us) {
    struct http_connection *connection = MEMORY_NEW(struct http_connection);
    connection->mhd = mhd;
    connection->deadline_us = now_us + HTTP_FIRST_REQUEST_US;
    read_address(mhd, &connection->peer);
    if (connections->tls->source)
        connection->credentials = http_tls_attach(connections->tls, session_of(mhd));
    else
        connection->peer.certificate.principal.kind = PRINCIPAL_INSECURE;
    list_push_back(&connections->all, &connection->node);
    metric_add(&metric_http_connections_open, 1);
    return connection;
}

void http_connection_free(struct http_connection *connection) {
    metric_add(&metric_http_connections_open, -1);
    if (!connection->used) metric_add(&metric_http_connections_unused_total, 1);
    if (connection->response) MHD_destroy_response(connection->response);
    http_tls_release(connection->credentials);
    list_remove(&connection->node);
    memory_free(connection);
}

const struct http_peer *http_connection_peer(struct http_connection *connection) {
    if (!connection->used && connection->credentials)
        http_tls_identify(connection->credentials, session_of(connection->mhd), &connection->peer);
    connection->used = true;
    return &connection->peer;
}

/* ---- bounds ---- */

static void cut(struct http_connection *connection) {
    int fd =
        MHD_get_connection_info(connection->mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    (void)shutdown(fd, SHUT_RDWR); /* Or it has just ended. */
    connection->state = HTTP_CUT;
    metric_add(&metric_http_connections_cut_total, 1);
}

/* `host` NULL: of any. */
static uint32_t count_open(struct http_connections *connections, const char *host) {
    uint32_t count = 0;
    LIST_FOR_EACH (at, &connections->all) {
        const struct http_connection *each = connection_of(at);
        count += each->state != HTTP_CUT && (!host || strcmp(each->peer.host, host) == 0);
    }
    return count;
}

/* The highest ends first; 0: it does not end. */
static uint32_t expendability(struct http_connections *connections,
                              const struct http_connection *connection) {
    if (connection->state != HTTP_READING) return 0;
    uint32_t of_its_host = count_open(connections, connection->peer.host);
    return connection->admitted ? of_its_host : HTTP_CONNECTIONS_MAX + of_its_host;
}

bool http_connections_make_room(struct http_connections *connections) {
    if (count_open(connections, NULL) < HTTP_CONNECTIONS_MAX) return true;
    struct http_connection *victim = NULL;
    uint32_t highest = 0;
    LIST_FOR_EACH (at, &connections->all) {
        uint32_t each = expendability(connections, connection_of(at));
        if (each <= highest) continue;
        highest = each;
        victim = connection_of(at);
    }
    if (victim) cut(victim);
    return victim != NULL;
}

void http_connections_cut_overdue(struct http_connections *connections, uint64_t now_us) {
    LIST_FOR_EACH (at, &connections->all) {
        struct http_connection *connection = connection_of(at);
        if (connection->state == HTTP_READING && connection->deadline_us <= now_us) cut(connection);
    }
}
