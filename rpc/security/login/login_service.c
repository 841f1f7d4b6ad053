#include "rpc/security/login/login_service.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/prng.h"
#include "flotilla/v1/auth.pb-c.h"
#include "rpc/metrics.h"
#include "rpc/placement/placement_messages.h"
#include "rpc/security/login/password.h"
#include "rpc/security/login/token.h"

#define REQUEST_BYTES_MAX (2u * PASSWORD_BYTES_MAX)
#define WAIT_US_MAX 15000000U
/* A wait ends early enough for a slow check, which stands behind the others that have begun. Else a
 * crowd would get only answers that come too late, and would keep asking. */
#define MARGIN_DIVISOR 2U
#define MARGIN_US_MAX 5000000U

struct login_service {
    struct rpc_loop *loop;
    struct rpc_server *server;
    login_check_fn *check;
    void *ctx;
    struct arena arena; /* of the request at hand */
    struct login_queue queue;
    struct rpc_timer timer; /* of the queue's next turn */
    struct login_tokens *tokens;
};

struct login_tokens {
    struct rpc_server *server;
    struct token_cache cache;
};

/* ---- answers ---- */

static void answer_wrong(struct rpc_call *call) {
    rpc_call_fail_status(call, &(struct rpc_status){RPC_UNAUTHENTICATED, SLICE_LITERAL(LOGIN_WRONG),
                                                    REASON_WRONG_LOGIN});
}

static const struct login_answers own_answers = {
    .accept = rpc_call_reply, .wrong = answer_wrong, .busy = RPC_RESOURCE_EXHAUSTED};

static void audit(const struct login_attempt *attempt, enum rpc_code code) {
    struct buf detail = {0};
    bool checked = code == RPC_OK || code == RPC_UNAUTHENTICATED;
    buf_printf(&detail, "user=%s client=%s outcome=%s", attempt->user, attempt->address,
               rpc_code_name(code));
    rpc_call_audit(attempt->call,
                   &(struct audit_event){.kind = checked ? AUDIT_LOGIN : AUDIT_REFUSAL,
                                         .action = "login",
                                         .detail = slice_from_buf(&detail),
                                         .succeeded = code == RPC_OK});
    metric_add(code == RPC_OK ? &metric_rpc_logins_total : &metric_rpc_logins_failed_total, 1);
    buf_done(&detail);
}

static void attempt_free(struct login_attempt *attempt, bool wrong) {
    struct login_service *service = attempt->service;
    if (attempt->ticket.checking) {
        login_queue_end_check(&service->queue, &attempt->ticket, wrong);
        rpc_timer_start(service->loop, &service->timer, 0);
    }
    secret_done(&attempt->password);
    memory_free(attempt);
}

void login_accept(struct login_attempt *attempt, struct slice response) {
    audit(attempt, RPC_OK);
    attempt->answers->accept(attempt->call, response);
    attempt_free(attempt, false);
}

void login_refuse(struct login_attempt *attempt, enum rpc_code code) {
    audit(attempt, code);
    if (code == RPC_UNAUTHENTICATED)
        attempt->answers->wrong(attempt->call);
    else if (code == RPC_RESOURCE_EXHAUSTED)
        rpc_call_fail(attempt->call, attempt->answers->busy,
                      "too many logins; try again in a second");
    else
        rpc_call_fail(attempt->call, code, "placement cannot check the password now; try again");
    attempt_free(attempt, code == RPC_UNAUTHENTICATED);
}

/* ---- the queue ---- */

static struct login_attempt *attempt_of(struct login_ticket *ticket) {
    return CONTAINER_OF(ticket, struct login_attempt, ticket);
}

static void refuse_expired(struct login_service *service, uint64_t now_us, enum rpc_code code) {
    for (struct login_ticket *ticket; (ticket = login_queue_pop_expired(&service->queue, now_us));)
        login_refuse(attempt_of(ticket), code);
}

static void check_password(struct login_service *service, struct login_attempt *attempt) {
    if (rpc_call_is_cut_off(attempt->call))
        login_refuse(attempt, RPC_UNAVAILABLE);
    else if (attempt->password.len > PASSWORD_BYTES_MAX)
        login_refuse(attempt, RPC_UNAUTHENTICATED);
    else
        service->check(service->ctx, attempt);
}

static void turn(struct rpc_timer *timer) {
    struct login_service *service = CONTAINER_OF(timer, struct login_service, timer);
    uint64_t now_us = rpc_loop_now_us(service->loop);
    refuse_expired(service, now_us, RPC_RESOURCE_EXHAUSTED);
    for (struct login_ticket *ticket; (ticket = login_queue_begin_check(&service->queue, now_us));)
        check_password(service, attempt_of(ticket));
    uint64_t due_us = login_queue_due_us(&service->queue);
    if (due_us != UINT64_MAX) rpc_timer_start(service->loop, timer, due_us);
}

static uint64_t wait_us(const struct rpc_call *call) {
    uint64_t timeout_us = rpc_call_timeout_us(call);
    return min_u64(timeout_us - min_u64(timeout_us / MARGIN_DIVISOR, MARGIN_US_MAX), WAIT_US_MAX);
}

/* ---- requests ---- */

/* Wipes the request's password. */
static void begin(struct login_service *service, struct rpc_call *call,
                  const struct login_answers *answers, const char *user,
                  ProtobufCBinaryData password, const char *address) {
    struct login_attempt *attempt = MEMORY_NEW(struct login_attempt);
    *attempt = (struct login_attempt){.answers = answers, .service = service, .call = call};
    /* What is no name stays empty: no user has that, and nothing odd reaches the audit log. */
    if (access_name_valid(slice_from_text(user))) memcpy(attempt->user, user, strlen(user));
    (void)snprintf(attempt->address, sizeof(attempt->address), "%s", address); /* may be cut */
    attempt->ticket.until_us = rpc_loop_now_us(service->loop) + wait_us(call);
    struct login_ticket *over =
        login_queue_add(&service->queue, &attempt->ticket, attempt->address);
    if (over != &attempt->ticket)
        attempt->password = secret_from_slice(rpc_slice_from_bytes(password));
    if (password.len) explicit_bzero(password.data, password.len);
    if (over) login_refuse(attempt_of(over), RPC_RESOURCE_EXHAUSTED);
    rpc_timer_start(service->loop, &service->timer, 0);
}

void login_service_begin(struct login_service *service, struct rpc_call *call,
                         const struct login_answers *answers, const char *user, uint8_t *password,
                         size_t password_len) {
    struct buf address = {0};
    rpc_call_address(call, &address);
    begin(service, call, answers, user, (ProtobufCBinaryData){password_len, password},
          buf_text(&address));
    buf_done(&address);
}

static void serve_login(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct login_service *service = ctx;
    const Flotilla__V1__LoginRequest *request =
        rpc_call_unpack(call, &service->arena, &flotilla__v1__login_request__descriptor, bytes);
    if (request)
        login_service_begin(service, call, &own_answers, request->user, request->password.data,
                            request->password.len);
}

static void serve_forwarded(void *ctx, struct rpc_call *call, struct slice bytes) {
    struct login_service *service = ctx;
    const Flotilla__V1__ForwardLoginRequest *request = rpc_call_unpack(
        call, &service->arena, &flotilla__v1__forward_login_request__descriptor, bytes);
    if (request) begin(ctx, call, &own_answers, request->user, request->password, request->address);
}

/* ---- tokens ---- */

static enum status verify(void *ctx, struct slice token, struct rpc_token_claims *ret_claims) {
    struct login_tokens *tokens = ctx;
    const struct access_policy *policy = rpc_server_policy(tokens->server);
    if (!policy) return STATUS_UNAVAILABLE;
    return token_verify(&tokens->cache, policy, token, ret_claims) ? STATUS_OK : STATUS_INVALID;
}

static bool holds(void *ctx, const struct rpc_token_claims *claims) {
    const struct login_tokens *tokens = ctx;
    return token_holds(rpc_server_policy(tokens->server), claims);
}

struct login_tokens *login_tokens_new(struct rpc_server *server) {
    struct login_tokens *tokens = MEMORY_NEW(struct login_tokens);
    tokens->server = server;
    token_cache_init(&tokens->cache);
    rpc_server_set_token_verifier(server, &(struct rpc_token_verifier){verify, holds, tokens});
    return tokens;
}

void login_tokens_free(struct login_tokens *tokens) {
    if (!tokens) return;
    token_cache_done(&tokens->cache);
    memory_free(tokens);
}

/* ---- the service ---- */

struct login_service *login_service_new(struct rpc_loop *loop, struct rpc_server *server,
                                        login_check_fn *check, void *ctx) {
    static const struct rpc_method method = {RPC_METHOD(LOGIN_METHOD, RPC_ROLE_ANYONE),
                                             .unary = serve_login, .bytes_max = REQUEST_BYTES_MAX};
    struct login_service *service = MEMORY_NEW(struct login_service);
    service->loop = loop;
    service->server = server;
    service->check = check;
    service->ctx = ctx;
    login_queue_init(&service->queue, prng_seed_from_system());
    service->timer.fire = turn;
    service->tokens = login_tokens_new(server);
    rpc_server_add(server, &method, 1, service);
    return service;
}

void login_service_serve_forwarded(struct login_service *service) {
    static const struct rpc_method method = {
        RPC_METHOD(PLACEMENT_METHOD("ForwardLogin"), RPC_ROLE_ROUTER), .unary = serve_forwarded,
        .bytes_max = REQUEST_BYTES_MAX};
    rpc_server_add(service->server, &method, 1, service);
}

void login_service_free(struct login_service *service) {
    ASSERT_CMP(service->queue.all.checks, ==, 0);
    refuse_expired(service, UINT64_MAX, RPC_UNAVAILABLE);
    rpc_timer_stop(service->loop, &service->timer);
    rpc_server_set_token_verifier(service->server, NULL);
    login_tokens_free(service->tokens);
    arena_done(&service->arena);
    memory_free(service);
}
