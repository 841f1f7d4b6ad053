#include "rpc/security/login/login.h"

#include <pthread.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "flotilla/v1/auth.pb-c.h"
#include "rpc/grpc/core.h"
#include "rpc/grpc/message.h"
#include "rpc/link/failover.h"
#include "rpc/security/login/login_internal.h"
#include "rpc/security/login/login_service.h"

#define FIRST_LOGIN_US (10u * 1000u * 1000u)
#define MOVED_LOGIN_US 1000000u
#define RETRY_US 250000u
/* Rarely, or an outdated password would use up the attempts of its host. */
#define RETRY_WRONG_US (60u * 1000u * 1000u)

/* Returns when to renew it. */
static uint64_t take_token(struct rpc_login *login, const Flotilla__V1__LoginResponse *response) {
    size_t len = strlen(response->token);
    uint64_t half_us = (uint64_t)response->lifetime_s * 500000;
    mutex_lock(&login->mutex);
    secret_done(&login->token);
    login->token = secret_from_slice(slice_make(response->token, len));
    mutex_unlock(&login->mutex);
    explicit_bzero(response->token, len);
    atomic_fetch_add(&login->generation, 1);
    atomic_store(&login->renewal_us, rpc_loop_now_us(login->loop) + half_us);
    return half_us > RETRY_US ? half_us : RETRY_US;
}

/* NULL: it is none, or its token would not go into a header. */
static const Flotilla__V1__LoginResponse *read_response(struct arena *arena, struct slice bytes,
                                                        struct buf *error) {
    ProtobufCMessage *message;
    if (rpc_message_unpack_response(arena, &flotilla__v1__login_response__descriptor, bytes, error,
                                    &message))
        return NULL;
    const Flotilla__V1__LoginResponse *response = (const void *)message;
    if (grpc_header_nonbin_value_is_legal(grpc_slice_from_static_string(response->token)))
        return response;
    buf_printf(error, "its token is not text");
    return NULL;
}

/* These two return the pause before the next attempt. */
static uint64_t hear_failure(struct rpc_login *login, const struct rpc_status *status) {
    enum rpc_failover_verdict verdict = rpc_failover_end(login->servers, status);
    login->decided = verdict == RPC_FAILOVER_DENIED;
    if (login->decided) atomic_store(&login->renewal_us, UINT64_MAX);
    if (verdict == RPC_FAILOVER_NEXT) return 0;
    return login->decided ? RETRY_WRONG_US : RETRY_US;
}

static uint64_t hear_response(struct rpc_login *login, struct slice bytes) {
    struct arena arena = {.block_bytes = 1024};
    struct buf error = {0};
    uint64_t pause_us;
    const Flotilla__V1__LoginResponse *response = read_response(&arena, bytes, &error);
    if (response) {
        rpc_failover_taken(login->servers);
        login->decided = true;
        pause_us = take_token(login, response);
    } else {
        pause_us = hear_failure(login, &(struct rpc_status){RPC_INTERNAL, slice_from_buf(&error)});
    }
    buf_done(&error);
    arena_done(&arena);
    return pause_us;
}

static void answered(void *ctx, const struct rpc_status *status, struct slice bytes) {
    struct rpc_login *login = ctx;
    login->asking = false;
    if (login->closing) return;
    uint64_t pause_us =
        status->code == RPC_OK ? hear_response(login, bytes) : hear_failure(login, status);
    rpc_timer_start(login->loop, &login->timer, rpc_loop_now_us(login->loop) + pause_us);
}

static void attempt(struct rpc_timer *timer) {
    struct rpc_login *login = CONTAINER_OF(timer, struct rpc_login, timer);
    const struct rpc_call_options options = {.timeout_us = LOGIN_TIMEOUT_US, .unexplained = true};
    Flotilla__V1__LoginRequest request = FLOTILLA__V1__LOGIN_REQUEST__INIT;
    request.user = (char *)login->user.data;
    request.password = rpc_bytes_from_slice(slice_from_secret(&login->password));
    login->asking = true;
    rpc_client_call_message(rpc_failover_begin(login->servers), LOGIN_METHOD, &request.base,
                            &options, answered, login);
}

static void hasten(struct rpc_task *task) {
    struct rpc_login *login = CONTAINER_OF(task, struct rpc_login, hasten);
    if (!login->closing && !login->asking)
        rpc_timer_start(login->loop, &login->timer, rpc_loop_now_us(login->loop));
}

static void destroy(struct rpc_login *login) {
    login->closing = true;
    rpc_failover_free(login->servers);
    rpc_timer_stop(login->loop, &login->timer);
    rpc_loop_free(login->loop);
    ASSERT(pthread_mutex_destroy(&login->mutex) == 0);
    secret_done(&login->token);
    secret_done(&login->password);
    buf_done(&login->user);
    memory_free(login);
}

enum status rpc_login_new(const struct rpc_login_config *config, struct buf *error,
                          struct rpc_login **ret_login) {
    ASSERT(!rpc_tls_dials_plaintext(config->tls));
    struct rpc_login *login = MEMORY_NEW(struct rpc_login);
    login->user = buf_from_slice(slice_make(config->user, strlen(config->user) + 1));
    login->password = secret_from_slice(config->password);
    login->timer.fire = attempt;
    login->hasten.run = hasten;
    ASSERT(pthread_mutex_init(&login->mutex, NULL) == 0);
    login->loop = rpc_loop_new();
    rpc_loop_take_tls(login->loop, rpc_tls_copy(config->tls));
    login->servers = rpc_failover_new(login->loop, config->addresses, "a Flotilla server");
    attempt(&login->timer);
    bool decided = rpc_loop_run_until(login->loop, &login->decided, FIRST_LOGIN_US);
    if (rpc_login_generation(login) == 0) {
        buf_printf(error, "cannot log in as %s at %s: ", config->user, config->addresses);
        buf_append(error, rpc_failover_reason(login->servers));
        destroy(login);
        return decided ? STATUS_MISMATCH : STATUS_UNAVAILABLE;
    }
    rpc_loop_spawn_without_signals(login->loop);
    *ret_login = login;
    return STATUS_OK;
}

void rpc_login_move(struct rpc_login *login, const char *addresses) {
    if (!login) return;
    rpc_loop_join(login->loop);
    login->closing = true;
    rpc_failover_free(login->servers);
    login->servers = rpc_failover_new(login->loop, addresses, "a Flotilla server");
    login->closing = login->decided = false;
    atomic_store(&login->renewal_us, 0);
    rpc_timer_start(login->loop, &login->timer, 0);
    (void)rpc_loop_run_until(login->loop, &login->decided, MOVED_LOGIN_US); /* it goes on */
    rpc_loop_spawn_without_signals(login->loop);
}

struct rpc_login *rpc_login_share(struct rpc_login *login) {
    if (login) atomic_fetch_add(&login->sharers, 1);
    return login;
}

void rpc_login_free(struct rpc_login *login) {
    if (!login || atomic_fetch_sub(&login->sharers, 1) > 0) return;
    rpc_loop_join(login->loop);
    destroy(login);
}
