#include "rpc/grpc/channel.h"

#include "base/assert.h"
#include "base/memory.h"
#include "rpc/grpc/compat/compat.h"
#include "rpc/grpc/unreachable.h"
#include "rpc/limits.h"
#include "rpc/security/tls/tls_client.h"

#define CLIENT_ARGS_MAX (24 + RPC_CORE_ARGS_MAX)

/* Why each: the minimal stack saves a tenth of a call; retries are
 * made here, where it is known what may run twice; a pool of its own keeps each channel on its own
 * connection (snapshots must not share one with appends); pings notice a frozen or cut peer. */
static grpc_channel *new_core(const char *target, grpc_channel_credentials *credentials,
                              uint32_t connect_timeout_ms) {
    grpc_arg args[CLIENT_ARGS_MAX];
    size_t count = 0;
    rpc_args_add_int(args, &count, GRPC_ARG_MINIMAL_STACK, 1);
    rpc_args_add_int(args, &count, GRPC_ARG_ENABLE_RETRIES, 0);
    rpc_args_add_int(args, &count, GRPC_ARG_ENABLE_CHANNELZ, 0);
    rpc_args_add_int(args, &count, GRPC_ARG_HTTP2_BDP_PROBE, 0);
    rpc_args_add_int(args, &count, GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, RPC_WINDOW_BYTES);
    rpc_args_add_int(args, &count, GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    rpc_args_add_int(args, &count, GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    rpc_args_add_int(args, &count, GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
    rpc_args_add_int(args, &count, GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS,
                     RPC_CHANNEL_BACKOFF_MAX_MS);
    rpc_args_add_int(args, &count, GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, (int)connect_timeout_ms);
    rpc_args_add_int(args, &count, GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS,
                     RPC_CHANNEL_BACKOFF_MIN_MS);
    rpc_args_add_int(args, &count, GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, RPC_CHANNEL_BACKOFF_MAX_MS);
    rpc_args_add_int(args, &count, GRPC_ARG_KEEPALIVE_TIME_MS, RPC_KEEPALIVE_TIME_MS);
    rpc_args_add_int(args, &count, GRPC_ARG_KEEPALIVE_TIMEOUT_MS, RPC_KEEPALIVE_TIMEOUT_MS);
    rpc_args_add_int(args, &count, GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
    rpc_args_add_int(args, &count, GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
    rpc_core_add_channel_args(args, &count);
    ASSERT_CMP(count, <=, CLIENT_ARGS_MAX);
    grpc_channel_args channel_args = {.num_args = count, .args = args};
    return grpc_channel_create(target, credentials, &channel_args);
}

struct rpc_channel *rpc_channel_new(struct rpc_loop *loop, const char *address, const char *method,
                                    uint32_t connect_timeout_ms) {
    struct rpc_channel *channel = MEMORY_NEW(struct rpc_channel);
    channel->connect_timeout_ms = connect_timeout_ms;
    struct buf target = {0};
    rpc_target_from_address(&target, address);
    if (strcmp(address, RPC_NO_PRIMARY_ADDRESS) == 0) {
        channel->core = grpc_lame_client_channel_create(address, GRPC_STATUS_UNAVAILABLE,
                                                        "failed to connect: " RPC_NO_PRIMARY_CAUSE);
    } else if (rpc_tls_dials_plaintext(rpc_loop_tls(loop))) {
        grpc_channel_credentials *insecure = grpc_insecure_credentials_create();
        channel->core = new_core((const char *)target.data, insecure, connect_timeout_ms);
        grpc_channel_credentials_release(insecure);
    } else {
        channel->tls = tls_client_new(rpc_loop_tls(loop), method);
        channel->core = new_core((const char *)target.data, tls_client_credentials(channel->tls),
                                 connect_timeout_ms);
    }
    buf_done(&target);
    return rpc_channel_ref(channel);
}

struct rpc_channel *rpc_channel_ref(struct rpc_channel *channel) {
    channel->refs++;
    return channel;
}

void rpc_channel_unref(struct rpc_channel *channel) {
    if (!channel || --channel->refs > 0) return;
    grpc_channel_destroy(channel->core);
    tls_client_free(channel->tls);
    memory_free(channel);
}

void rpc_channel_note_end(struct rpc_channel *channel, struct slice status_text) {
    if (channel->connect_timeout_ms < RPC_CONNECT_TIMEOUT_MS_MAX &&
        rpc_connect_was_too_slow(status_text))
        channel->too_slow = true;
}

bool rpc_channel_usable(const struct rpc_channel *channel, const char *method) {
    if (channel->too_slow || channel->passed_over) return false;
    if (!channel->tls) return true;
    if (channel->server_renewed) return false;
    return tls_client_covers(channel->tls, method) && !tls_client_outdated(channel->tls);
}

bool rpc_channel_connecting(const struct rpc_channel *channel) {
    return grpc_channel_check_connectivity_state(channel->core, false) == GRPC_CHANNEL_CONNECTING;
}

bool rpc_channel_failed(const struct rpc_channel *channel) {
    return grpc_channel_check_connectivity_state(channel->core, false) ==
           GRPC_CHANNEL_TRANSIENT_FAILURE;
}

bool rpc_channel_lost(const struct rpc_channel *channel) {
    return channel->connected &&
           grpc_channel_check_connectivity_state(channel->core, false) != GRPC_CHANNEL_READY;
}

bool rpc_channel_outdated(const struct rpc_channel *channel) {
    return channel->tls && (channel->server_renewed || tls_client_renewed(channel->tls));
}

bool rpc_channel_stuck(const struct rpc_channel *channel) {
    return channel->tls && tls_client_outdated(channel->tls) && rpc_channel_failed(channel);
}
