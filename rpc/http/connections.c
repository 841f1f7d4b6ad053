#include "rpc/http/connections.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/log.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/resources/descriptors.h"
#include "rpc/http/metrics.h"

static struct http_connection *connection_of(struct list_node *node) {
    return CONTAINER_OF(node, struct http_connection, node);
}

static gnutls_session_t session_of(struct MHD_Connection *mhd) {
    return MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session;
}

static int fd_of(struct MHD_Connection *mhd) {
    return MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

static bool knows_host(const struct http_connections *connections, const char *host) {
    for (uint32_t i = 0; i < HTTP_KNOWN_HOSTS_MAX; i++)
        if (strcmp(connections->known_hosts[i], host) == 0) return true;
    return false;
}

static void attach_tls(struct http_connections *connections, struct http_connection *connection) {
    gnutls_session_t session = session_of(connection->mhd);
    connection->credentials = http_tls_attach(connections->tls, session);
    connection->transport =
        (struct http_transport){.fd = fd_of(connection->mhd),
                                .readable_bytes = HTTP_TLS_BYTES_PER_REQUEST_MAX,
                                .moved_bytes = &connections->moved_bytes};
    http_transport_attach(&connection->transport, session);
}

static void attach_api(struct http_connection *connection, uint64_t now_us) {
    connection->admitted = !connection->credentials;
    connection->deadline_us = now_us + HTTP_API_IDLE_US;
    connection->account = account_open(connection->owner->api->share, SLICE_EMPTY);
    account_charge(connection->account, ACCOUNT_REQUESTS, (size_t)HTTP_CONNECTION_BYTES);
    /* A quiet stream would otherwise never learn that its client's machine is gone. */
    const int on = 1;
    if (setsockopt(fd_of(connection->mhd), SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on)) != 0)
        http_connection_cut(connection);
}

void http_connections_init(struct http_connections *connections, struct http_tls *tls,
                           const struct http_api *api) {
    uint32_t share = descriptors_for_connections() / HTTP_DESCRIPTORS_DIVISOR;
    uint64_t wanted = HTTP_CONNECTIONS_MAX;
    if (api) {
        uint64_t bytes = client_share_view(api->share).bytes / HTTP_API_MEMORY_DIVISOR;
        wanted = min_u64(HTTP_API_CONNECTIONS_MAX, bytes / (size_t)HTTP_CONNECTION_BYTES);
    }
    *connections = (struct http_connections){
        .tls = tls, .api = api, .count_max = (uint32_t)min_u64(share, wanted)};
    list_init(&connections->all);
}

struct http_connection *http_connections_add(struct http_connections *connections,
                                             struct MHD_Connection *mhd, uint64_t now_us) {
    struct http_connection *connection = MEMORY_NEW(struct http_connection);
    connection->owner = connections;
    connection->mhd = mhd;
    connection->deadline_us = now_us + HTTP_FIRST_REQUEST_US;
    http_peer_locate(&connection->peer,
                     MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr);
    connection->known_host = knows_host(connections, connection->peer.host);
    if (connections->tls->source)
        attach_tls(connections, connection);
    else
        connection->peer.certificate.principal.kind = PRINCIPAL_INSECURE;
    if (connections->api) attach_api(connection, now_us);
    list_push_back(&connections->all, &connection->node);
    metric_add(&metric_http_connections_open, 1);
    return connection;
}

/* Without TLS there is no handshake to fail, and nobody is a stranger. */
static void note_unused(struct http_connections *connections,
                        const struct http_connection *connection, uint64_t now_us) {
    metric_add(&metric_http_connections_unused_total, 1);
    if (!connection->credentials || !rpc_log_throttle_admits(&connections->unused, now_us)) return;
    log_warn("http_connection_unused",
             "peer=%s total=%" PRId64
             " way_out=\"if it is a client of yours, check that it uses https and trusts ca.crt\"",
             connection->peer.host, atomic_load(&metric_http_connections_unused_total.value));
}

void http_connections_remove(struct http_connections *connections,
                             struct http_connection *connection, uint64_t now_us) {
    metric_add(&metric_http_connections_open, -1);
    if (!connection->used) note_unused(connections, connection, now_us);
    if (connection->response) MHD_destroy_response(connection->response);
    account_unref(connection->account);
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

void http_connections_admit(struct http_connections *connections,
                            struct http_connection *connection, uint64_t now_us) {
    connection->admitted = true;
    connection->deadline_us = now_us + HTTP_NEXT_REQUEST_US;
    connection->transport.readable_bytes = HTTP_TLS_BYTES_PER_REQUEST_MAX;
    if (knows_host(connections, connection->peer.host)) return;
    memcpy(connections->known_hosts[connections->known_hosts_next], connection->peer.host,
           HTTP_HOST_BYTES);
    connections->known_hosts_next = (connections->known_hosts_next + 1) % HTTP_KNOWN_HOSTS_MAX;
}

/* ---- bounds ---- */

void http_connection_cut(struct http_connection *connection) {
    ASSERT(connection->state != HTTP_WAITING || connection->call);
    if (connection->state == HTTP_WAITING) MHD_resume_connection(connection->mhd);
    (void)shutdown(fd_of(connection->mhd), SHUT_RDWR); /* Or it has just ended. */
    connection->state = HTTP_CUT;
}

static void cut(struct http_connection *connection) {
    http_connection_cut(connection);
    metric_add(&metric_http_connections_cut_total, 1);
}

static bool is_full(struct http_connections *connections) {
    uint32_t count = 0;
    LIST_FOR_EACH (at, &connections->all)
        count += connection_of(at)->state != HTTP_CUT;
    return count >= connections->count_max;
}

/* The highest ends first. */
static uint32_t expendability(struct http_connections *connections,
                              const struct http_connection *connection) {
    uint32_t alike = 0;
    LIST_FOR_EACH (at, &connections->all) {
        const struct http_connection *each = connection_of(at);
        alike += each->state != HTTP_CUT && each->admitted == connection->admitted &&
                 strcmp(each->peer.host, connection->peer.host) == 0;
    }
    if (connection->admitted) return alike;
    return connections->count_max + alike * (connection->known_host ? 1 : HTTP_UNKNOWN_HOST_WEIGHT);
}

/* Of a full port. */
static struct http_connection *next_to_end(struct http_connections *connections) {
    struct http_connection *victim = NULL;
    uint32_t highest = 0;
    LIST_FOR_EACH (at, &connections->all) {
        struct http_connection *connection = connection_of(at);
        uint32_t each = connection->state == HTTP_CUT ? 0 : expendability(connections, connection);
        if (each <= highest) continue;
        highest = each;
        victim = connection;
    }
    ASSERT(victim);
    return victim;
}

bool http_connections_can_make_room(struct http_connections *connections) {
    return connections->api || !is_full(connections) ||
           next_to_end(connections)->state != HTTP_WAITING;
}

bool http_connections_make_room(struct http_connections *connections) {
    if (!is_full(connections)) return true;
    struct http_connection *victim = next_to_end(connections);
    if (connections->api && victim->admitted) return false;
    cut(victim);
    return true;
}

/* libmicrohttpd does not watch the socket of a suspended connection, and misses an end that arrives
 * with the last bytes. A client that has only stopped sending may still read its answer. */
static bool client_has_left(const struct http_connection *connection) {
    struct pollfd client = {.fd = fd_of(connection->mhd), .events = POLLRDHUP};
    if (connection->state == HTTP_WAITING) return poll(&client, 1, 0) > 0;
    if (connection->call && connection->call->request.code) return false;
    char byte;
    return recv(client.fd, &byte, 1, MSG_PEEK) == 0;
}

void http_connections_cut_overdue(struct http_connections *connections, uint64_t now_us) {
    LIST_FOR_EACH (at, &connections->all) {
        struct http_connection *connection = connection_of(at);
        if (connection->state == HTTP_CUT) continue;
        if ((connection->state == HTTP_READING && connection->deadline_us <= now_us) ||
            (connection->call && connection->call->aborted)) {
            cut(connection);
        } else if (connections->api && connection->probe_us <= now_us) {
            connection->probe_us = now_us + HTTP_API_PROBE_US;
            if (client_has_left(connection)) http_connection_cut(connection);
        }
    }
}
