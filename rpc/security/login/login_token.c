/* The token of a login, for the calls that carry it. Logging in makes calls itself, so it lies
 * above them, in login.c. */
#include "base/mutex.h"
#include "rpc/grpc/core.h"
#include "rpc/security/login/login_internal.h"

#define HASTEN_PAUSE_US 5000000U

uint64_t rpc_login_generation(const struct rpc_login *login) {
    return login ? atomic_load(&login->generation) : 0;
}

bool rpc_login_overdue(const struct rpc_login *login) {
    return login && rpc_loop_now_us(login->loop) >= atomic_load(&login->renewal_us);
}

static void hasten(struct rpc_login *login, uint64_t generation) {
    uint64_t now_us = rpc_loop_now_us(login->loop);
    uint64_t renewal_us = atomic_load(&login->renewal_us);
    if (renewal_us == UINT64_MAX || renewal_us <= now_us ||
        generation != rpc_login_generation(login) || now_us < atomic_load(&login->hasten_from_us) ||
        !atomic_compare_exchange_strong(&login->renewal_us, &renewal_us, now_us))
        return;
    atomic_store(&login->hasten_from_us, now_us + HASTEN_PAUSE_US);
    rpc_loop_post(login->loop, &login->hasten);
}

enum rpc_token_verdict rpc_login_rejected(struct rpc_login *login, uint64_t generation) {
    if (!login) return RPC_TOKEN_REFUSED;
    hasten(login, generation);
    if (rpc_login_overdue(login)) return RPC_TOKEN_RENEWING;
    return rpc_login_generation(login) != generation ? RPC_TOKEN_RENEWED : RPC_TOKEN_REFUSED;
}

void rpc_login_write(struct rpc_login *login, struct rpc_handshake_metadata *metadata) {
    if (!login) return;
    mutex_lock(&login->mutex);
    const struct slice parts[] = {SLICE_LITERAL("Bearer "), slice_from_secret(&login->token)};
    metadata->items[metadata->count++] =
        (grpc_metadata){.key = grpc_slice_from_static_string("authorization"),
                        .value = rpc_slice_join(parts, 2, parts[0].len + parts[1].len)};
    mutex_unlock(&login->mutex);
}
