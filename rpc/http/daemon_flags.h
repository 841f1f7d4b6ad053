/* How every port uses libmicrohttpd: one thread of ours hands it the sockets and runs it. */
#ifndef FLOTILLA_RPC_HTTP_DAEMON_FLAGS_H
#define FLOTILLA_RPC_HTTP_DAEMON_FLAGS_H

#include <microhttpd.h>

/* Callers count on a connection being there when MHD_add_connection returns. Version 1 only queues
 * it for the next turn, unless it knows that there is a single thread. */
#if MHD_VERSION >= 0x01000000
#define HTTP_DAEMON_FLAGS (MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_USE_NO_THREAD_SAFETY)
#else
#define HTTP_DAEMON_FLAGS (MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET)
#endif

#endif
