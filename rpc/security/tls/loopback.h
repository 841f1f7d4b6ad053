/* Where plaintext stays on this machine. Threads: any. */
#ifndef FLOTILLA_RPC_SECURITY_LOOPBACK_H
#define FLOTILLA_RPC_SECURITY_LOOPBACK_H

#include "base/slice.h"

/* Every HOST:PORT of a comma-separated list is in 127.0.0.0/8, or is [::1] or localhost. No name is
 * looked up. True of "". */
bool rpc_all_loopback(const char *addresses);
/* The same of one HOST or HOST:PORT, as in the Host header of HTTP. */
bool rpc_host_is_loopback(const char *host);
/* Appends the host of a peer as gRPC names it ("ipv4:10.0.0.1:41234", "ipv6:%5B::1%5D:41234"), in
 * the form that it has in HOST:PORT. Appends nothing for any other text. */
void rpc_peer_host(const char *peer, struct buf *out);

#endif
