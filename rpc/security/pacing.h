/* TLS handshakes run inside the gRPC core, on the loop thread that also carries Raft's heartbeats.
 * A thousand at once would hold that thread for seconds. So listeners and the connections that have
 * not authenticated share one time slice, and then all other ready sockets have their turn.
 *
 * Threads: any. The state is the process's, since system calls have no context. */
#ifndef FLOTILLA_RPC_SECURITY_PACING_H
#define FLOTILLA_RPC_SECURITY_PACING_H

#include <stdbool.h>
#include <sys/socket.h>

#define RPC_PACING_BURST_BYTES 131072u

void rpc_pacing_enable(void); /* until a server listens for TLS, nothing is paced */

/* Before each accept4, and each recvmsg of such a connection. True: answer EAGAIN;
 * epoll will report the socket again. */
bool rpc_pacing_defers_accept(int listener);
bool rpc_pacing_defers_read(int fd);

/* recvmsg(2) for every other connection. The core reads a socket for as long as bytes come, so one
 * user could stop the loop. After a burst from one socket this answers EAGAIN in the same way. */
ssize_t rpc_pacing_receive(int fd, struct msghdr *message, int flags);

#endif
