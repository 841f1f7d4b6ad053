/* Where plaintext stays on this machine. Threads: any. */
#ifndef FLOTILLA_RPC_SECURITY_LOOPBACK_H
#define FLOTILLA_RPC_SECURITY_LOOPBACK_H

#include <stdbool.h>

/* Every HOST:PORT of a comma-separated list is in 127.0.0.0/8, or is [::1] or localhost. No name is
 * looked up. True of "". */
bool rpc_all_loopback(const char *addresses);
/* The same of one HOST or HOST:PORT, as in the Host header of HTTP. */
bool rpc_host_is_loopback(const char *host);

#endif
