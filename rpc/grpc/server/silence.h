/* For how long a client has sent nothing on its connection, not even the answer to a ping.
 *
 * The core pings a connection that has been silent for RPC_KEEPALIVE_TIME_MS, but tells nobody of
 * the answer. So the kernel is asked when bytes last came in on that socket. */
#ifndef FLOTILLA_RPC_GRPC_SERVER_SILENCE_H
#define FLOTILLA_RPC_GRPC_SERVER_SILENCE_H

#include <stdint.h>
#include <sys/socket.h>

struct rpc_server;
struct rpc_stream;

/* Remembers a stream's socket from one question to the next. Zeroed at first. */
struct rpc_silence {
    int fd;
};

/* This process has accepted a connection from `peer`, which may be NULL. Any thread. */
void rpc_silence_accepted(int fd, const struct sockaddr *peer);
/* Of a client's stream at that server. 0 if its socket is unknown. The loop thread. */
uint64_t rpc_silence_us(struct rpc_silence *silence, const struct rpc_server *server,
                        const struct rpc_stream *stream);

#endif
