#include "rpc/http/transport.h"

#include <errno.h>
#include <sys/socket.h>

#include "rpc/http/limits.h"
#include "rpc/http/metrics.h"

static void charge(struct http_transport *transport, size_t bytes) {
    if (bytes < HTTP_TLS_READ_BYTES_MIN) bytes = HTTP_TLS_READ_BYTES_MIN;
    if (bytes > transport->readable_bytes) bytes = transport->readable_bytes;
    transport->readable_bytes -= bytes;
}

static ssize_t pull(gnutls_transport_ptr_t ctx, void *data, size_t len) {
    struct http_transport *transport = ctx;
    if (transport->readable_bytes == 0) {
        metric_add(&metric_http_connections_cut_total, 1);
        errno = ECONNRESET;
        return -1;
    }
    if (len > transport->readable_bytes) len = transport->readable_bytes;
    ssize_t received = recv(transport->fd, data, len, 0);
    if (received <= 0) return received;
    charge(transport, (size_t)received);
    *transport->moved_bytes += (uint64_t)received;
    return received;
}

static ssize_t push(gnutls_transport_ptr_t ctx, const giovec_t *pieces, int count) {
    const struct http_transport *transport = ctx;
    /* It only reads them. */
    const struct msghdr message = {.msg_iov = (struct iovec *)pieces, .msg_iovlen = (size_t)count};
    ssize_t sent = sendmsg(transport->fd, &message, MSG_NOSIGNAL);
    if (sent > 0) *transport->moved_bytes += (uint64_t)sent;
    return sent;
}

void http_transport_attach(struct http_transport *transport, gnutls_session_t session) {
    gnutls_transport_set_ptr(session, transport);
    gnutls_transport_set_pull_function(session, pull);
    gnutls_transport_set_vec_push_function(session, push);
}
