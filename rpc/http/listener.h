/* The listening sockets, one for each address of the name. They are ours and not libmicrohttpd's,
 * which would call the program's accept4: that one paces gRPC's handshakes on the loop, and must
 * not see other listeners (rpc/replaced_functions/accept4.c).
 *
 * Threads: one at a time. */
#ifndef FLOTILLA_RPC_HTTP_LISTENER_H
#define FLOTILLA_RPC_HTTP_LISTENER_H

#include <sys/socket.h>

#include "base/slice.h"
#include "base/status.h"
#include "rpc/grpc/server/listen_addresses.h"

struct http_listener {
    int fd; /* an epoll set of the sockets: readable while somebody waits at one */
    int sockets[RPC_LISTEN_ADDRESSES_MAX];
    uint32_t socket_count;
    uint16_t port;
    int adopted[2]; /* a pipe of descriptors, with its reading end in the set; or both -1 */
};

/* As http_server_start. With `adopts`, it also takes connections from http_listener_adopt. */
enum status http_listener_open(const char *listen, bool adopts, struct buf *error,
                               struct http_listener *ret_listener) MUST_CHECK;
void http_listener_close(struct http_listener *listener);
/* As http_server_adopt. Beside the one thread that accepts. */
void http_listener_adopt(const struct http_listener *listener, int fd);

struct http_arrival {
    int fd; /* the caller's */
    struct sockaddr_storage address;
    socklen_t address_len;
};

/* NOT_FOUND: nobody waits any more. BUSY: connections have used up their share of the descriptors
 * (base/resources/descriptors.h), or the system has no room; try again after a pause. */
enum status http_listener_accept(const struct http_listener *listener,
                                 struct http_arrival *ret_arrival) MUST_CHECK;

#endif
