/* Tells gRPC from HTTP/1 by what a client sends first.
 *
 * In plaintext, HTTP/2 begins with "PRI ", and HTTP/1 with another method. With TLS, the protocols
 * that the ClientHello offers (ALPN, RFC 7301) tell: gRPC's libraries offer h2, some with grpc-exp,
 * whereas HTTP clients also offer http/1.1, or nothing.
 *
 * Threads: any. */
#ifndef FLOTILLA_RPC_GRPC_SERVER_FIRST_BYTES_H
#define FLOTILLA_RPC_GRPC_SERVER_FIRST_BYTES_H

#include "base/slice.h"

#define RPC_FIRST_BYTES_MAX (5U + 16384U) /* one TLS record; so many always decide */

enum rpc_first_bytes {
    RPC_FIRST_BYTES_TOO_FEW,
    RPC_FIRST_BYTES_GRPC, /* or unreadable, which the gRPC core reports as at any other port */
    RPC_FIRST_BYTES_HTTP,
    RPC_FIRST_BYTES_HTTPS,
};

/* Further bytes change no answer but TOO_FEW. */
enum rpc_first_bytes rpc_first_bytes_classify(struct slice bytes);

#endif
