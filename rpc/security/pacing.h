/* TLS handshakes run inside the gRPC core, on the loop thread that also carries Raft's heartbeats.
 * A thousand at once would hold that thread for seconds. So listeners and the connections that have
 * not authenticated share one time slice, and then all other ready sockets have their turn.
 *
 * Threads: any. The state is the process's, since system calls have no context. */
#ifndef FLOTILLA_RPC_SECURITY_PACING_H
#define FLOTILLA_RPC_SECURITY_PACING_H

#include <stdbool.h>

void rpc_pacing_enable(void); /* until a server listens for TLS, nothing is paced */

/* Before each accept4, and each recvmsg of such a connection. True: answer EAGAIN;
 * epoll will report the socket again. */
bool rpc_pacing_defers_accept(int listener);
bool rpc_pacing_defers_read(int fd);

#endif
