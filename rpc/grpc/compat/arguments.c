/* Arguments of channels and servers that only some versions of the core have. They are spelled out,
 * because the other versions' headers lack their names. A core ignores those it does not know. */
#include <limits.h>

#include "rpc/grpc/compat/compat.h"
#include "rpc/grpc/core.h"
#include "rpc/limits.h"

#define HEADER_BYTES_MAX 8192 /* the default of 1.51 */

static void add_common_args(grpc_arg *args, size_t *count, int ping_timeout_ms) {
    /* Newer cores wait a minute for the answer to a ping, whatever the keepalive timeout is. */
    rpc_args_add_int(args, count, "grpc.http2.ping_timeout_ms", ping_timeout_ms);
    /* rpc/replaced_functions/ssl_read.c needs the thread that reads a socket to decrypt it too. */
    rpc_args_add_int(args, count, "grpc.secure_endpoint.decryption_offload_threshold", INT_MAX);
}

void rpc_core_add_channel_args(grpc_arg *args, size_t *count) {
    add_common_args(args, count, RPC_KEEPALIVE_TIMEOUT_MS);
    /* The minimal stack of older cores would switch deadlines off. */
    rpc_args_add_int(args, count, "grpc.enable_deadline_checking", 1);
}

/* Between a soft limit and a hard one, newer cores refuse calls at random. So the two are equal. */
void rpc_core_add_server_args(grpc_arg *args, size_t *count, uint32_t calls_max) {
    add_common_args(args, count, RPC_SERVER_KEEPALIVE_TIMEOUT_MS);
    rpc_args_add_int(args, count, "grpc.max_metadata_size", HEADER_BYTES_MAX);
    rpc_args_add_int(args, count, "grpc.absolute_max_metadata_size", HEADER_BYTES_MAX);
    rpc_args_add_int(args, count, "grpc.server.max_pending_requests", (int)calls_max);
    rpc_args_add_int(args, count, "grpc.server.max_pending_requests_hard_limit", (int)calls_max);
}
