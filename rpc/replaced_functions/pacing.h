/* TLS handshakes run inside the gRPC core, on the loop thread that also carries Raft's heartbeats.
 * A thousand at once would hold that thread for seconds. So listeners and the connections that have
 * not authenticated share one time slice, and then all other ready sockets have their turn.
 *
 * Threads: any. The state is the process's, since system calls have no context. */
#ifndef FLOTILLA_RPC_REPLACED_FUNCTIONS_PACING_H
#define FLOTILLA_RPC_REPLACED_FUNCTIONS_PACING_H

#include <stdbool.h>
#include <sys/socket.h>

/* A burst is what is read from one socket before the others have their turn. The core works
 * through all of it first, and nine bytes can begin a call. It can only be given whole TLS records
 * of up to 16 KiB, so a burst may complete one that earlier bursts have begun. */
#define RPC_PACING_STRANGER_BYTES 2048u
#define RPC_PACING_USER_BYTES 16384u
#define RPC_PACING_SERVER_BYTES 131072u /* one connection carries Raft for all users */

void rpc_pacing_enable(void); /* until a server listens for TLS, nothing is paced */
bool rpc_pacing_is_enabled(void);

/* Before each accept4, and each recvmsg of such a connection. True: answer EAGAIN;
 * epoll will report the socket again. */
bool rpc_pacing_defers_accept(int listener);
bool rpc_pacing_defers_read(int fd);

/* recvmsg(2) for every connection. The core reads a socket for as long as bytes come, so one
 * user could stop the loop. After a burst from one socket this answers EAGAIN in the same way. */
ssize_t rpc_pacing_receive(int fd, struct msghdr *message, int flags, size_t burst_bytes);
/* The socket that this thread has read last is a server's: this burst may be as long as theirs. */
void rpc_pacing_extend_burst(void);

#endif
