#include "rpc/replaced_functions/connect.h"

#include <netinet/in.h>
#include <sys/syscall.h>
#include <unistd.h>

#define OPTION_RTO_MIN_US 45 /* TCP_RTO_MIN_US of Linux 6.15 */

void rpc_retransmit_sooner(int fd) {
    const int rto_min_us = 50000; /* a peer may delay its acknowledgement by 40 ms */
    /* Other sockets and older kernels refuse it (docs/troubleshooting.md). */
    (void)setsockopt(fd, IPPROTO_TCP, OPTION_RTO_MIN_US, &rto_min_us, sizeof(rto_min_us));
}

__attribute__((used)) int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t address_len) {
    rpc_retransmit_sooner(fd);
    return (int)syscall(SYS_connect, fd, address.__sockaddr__, address_len);
}
