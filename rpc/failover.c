#include "rpc/failover.h"

#include "base/memory.h"
#include "rpc/client_internal.h"
#include "rpc/security/login.h"
#include "rpc/unreachable.h"

struct endpoint {
    struct buf address;        /* with a zero byte */
    struct rpc_client *client; /* NULL: not asked since another one has taken a call */
};

struct round {
    uint32_t failed;                   /* attempts */
    bool connecting;                   /* one of them may only be slow */
    enum rpc_failover_verdict verdict; /* the one that says most: the greatest */
    struct buf reason;                 /* of that one */
};

struct rpc_failover {
    struct rpc_loop *loop;
    struct buf addresses; /* with a zero byte */
    const char *server;
    struct endpoint *endpoints;
    uint32_t count, at;
    struct round round;
    struct buf reason;
    uint64_t patient_until_us; /* so long, silence is no failure; 0: the search has not begun */
    /* ---- of the attempt ---- */
    struct rpc_timer turn_timer;
    uint64_t login; /* generation of its token */
    bool taken;
    bool turn_lost;
};

static uint64_t newest_login(const struct rpc_failover *failover) {
    return rpc_login_generation(rpc_loop_login(failover->loop));
}

/* Than those of the attempt. */
static bool has_newer_credentials(const struct rpc_failover *failover) {
    return failover->login != newest_login(failover) ||
           rpc_channel_outdated(failover->endpoints[failover->at].client->channel);
}

static void explain_unreachable(const struct rpc_failover *failover, struct slice status_text,
                                struct buf *out) {
    const struct rpc_dialled all = {(const char *)failover->addresses.data, failover->server};
    rpc_explain_unreachable(out, all, status_text);
}

static void reset_reason(struct rpc_failover *failover) {
    buf_clear(&failover->reason);
    explain_unreachable(failover, SLICE_LITERAL(RPC_NO_ANSWER), &failover->reason);
}

/* ---- rounds ---- */

static void move_on(struct rpc_failover *failover) {
    failover->at = (failover->at + 1) % failover->count;
}

static void begin_round(struct rpc_failover *failover) {
    buf_done(&failover->round.reason);
    failover->round = (struct round){0};
}

static enum rpc_failover_verdict end_round(struct rpc_failover *failover) {
    const struct round *round = &failover->round;
    enum rpc_failover_verdict verdict = round->verdict;
    if (verdict == RPC_FAILOVER_UNREACHABLE && round->connecting) verdict = RPC_FAILOVER_CONNECTING;
    buf_assign(&failover->reason, slice_from_buf(&round->reason));
    begin_round(failover);
    return verdict;
}

static enum rpc_failover_verdict judge(const struct rpc_failover *failover,
                                       const struct rpc_status *status) {
    /* The kernel and the keepalive give up on a silent server sooner than we do. */
    bool patient = rpc_loop_now_us(failover->loop) < failover->patient_until_us;
    if (failover->turn_lost || (patient && rpc_connect_was_too_slow(status->text)))
        return RPC_FAILOVER_CONNECTING;
    if (status->code == RPC_UNAUTHENTICATED || status->code == RPC_PERMISSION_DENIED)
        return RPC_FAILOVER_DENIED;
    if (status->code == RPC_RESOURCE_EXHAUSTED) return RPC_FAILOVER_BUSY;
    return rpc_is_unreachable(status->text) ? RPC_FAILOVER_UNREACHABLE : RPC_FAILOVER_REFUSED;
}

static void note_failure(struct rpc_failover *failover, enum rpc_failover_verdict verdict,
                         struct slice text) {
    struct round *round = &failover->round;
    round->failed++;
    round->connecting |= verdict == RPC_FAILOVER_CONNECTING;
    if (verdict < round->verdict) return;
    round->verdict = verdict;
    buf_clear(&round->reason);
    if (verdict == RPC_FAILOVER_REFUSED || verdict == RPC_FAILOVER_BUSY)
        buf_printf(&round->reason,
                   "%s: ", (const char *)failover->endpoints[failover->at].address.data);
    if (rpc_is_unreachable(text))
        explain_unreachable(failover, text, &round->reason);
    else
        buf_append(&round->reason, text);
}

/* ---- attempts ---- */

static void end_turn(struct rpc_timer *timer) {
    struct rpc_failover *failover = CONTAINER_OF(timer, struct rpc_failover, turn_timer);
    failover->turn_lost = rpc_client_stop_waiting(failover->endpoints[failover->at].client);
}

struct rpc_client *rpc_failover_begin(struct rpc_failover *failover) {
    struct endpoint *endpoint = &failover->endpoints[failover->at];
    if (!endpoint->client)
        endpoint->client =
            rpc_client_new_patient(failover->loop, (const char *)endpoint->address.data);
    uint64_t now_us = rpc_loop_now_us(failover->loop);
    if (failover->patient_until_us == 0)
        failover->patient_until_us = now_us + RPC_CONNECT_TIMEOUT_MS_MAX * UINT64_C(1000);
    failover->login = newest_login(failover);
    failover->taken = failover->turn_lost = false;
    if (failover->count > 1)
        rpc_timer_start(failover->loop, &failover->turn_timer,
                        now_us + RPC_FAILOVER_TURN_MS * UINT64_C(1000));
    return endpoint->client;
}

void rpc_failover_taken(struct rpc_failover *failover) {
    rpc_timer_stop(failover->loop, &failover->turn_timer);
    failover->taken = true;
    failover->patient_until_us = 0;
    reset_reason(failover);
    begin_round(failover);
    for (uint32_t i = 0; i < failover->count; i++) {
        if (i == failover->at) continue;
        rpc_client_free(failover->endpoints[i].client);
        failover->endpoints[i].client = NULL;
    }
}

enum rpc_failover_verdict rpc_failover_end(struct rpc_failover *failover,
                                           const struct rpc_status *status) {
    rpc_timer_stop(failover->loop, &failover->turn_timer);
    if (failover->taken) {
        /* A call that has ended for new credentials stays with its server. */
        if (status->code == RPC_UNAVAILABLE || status->code == RPC_RESOURCE_EXHAUSTED)
            move_on(failover);
        return RPC_FAILOVER_LOST;
    }
    enum rpc_failover_verdict verdict = judge(failover, status);
    if (verdict == RPC_FAILOVER_DENIED && has_newer_credentials(failover))
        return RPC_FAILOVER_NEXT; /* the same server, with those */
    note_failure(failover, verdict, status->text);
    move_on(failover);
    bool over = verdict == RPC_FAILOVER_DENIED || failover->round.failed == failover->count;
    return over ? end_round(failover) : RPC_FAILOVER_NEXT;
}

struct slice rpc_failover_reason(const struct rpc_failover *failover) {
    return slice_from_buf(&failover->reason);
}

/* ---- beginning and end ---- */

static void split_addresses(struct rpc_failover *failover, const char *list) {
    failover->count = 1;
    for (const char *at = list; *at; at++)
        failover->count += *at == ',';
    failover->endpoints = memory_zalloc(failover->count * sizeof(struct endpoint));
    for (uint32_t i = 0; i < failover->count; i++) {
        size_t len = strcspn(list, ",");
        buf_printf(&failover->endpoints[i].address, "%.*s", (int)len, list);
        list += len + 1;
    }
}

struct rpc_failover *rpc_failover_new(struct rpc_loop *loop, const char *addresses,
                                      const char *server) {
    struct rpc_failover *failover = MEMORY_NEW(struct rpc_failover);
    failover->loop = loop;
    failover->server = server;
    failover->turn_timer.fire = end_turn;
    buf_printf(&failover->addresses, "%s", addresses);
    split_addresses(failover, addresses);
    reset_reason(failover);
    return failover;
}

void rpc_failover_free(struct rpc_failover *failover) {
    if (!failover) return;
    for (uint32_t i = 0; i < failover->count; i++) {
        rpc_client_free(failover->endpoints[i].client);
        buf_done(&failover->endpoints[i].address);
    }
    rpc_timer_stop(failover->loop, &failover->turn_timer);
    memory_free(failover->endpoints);
    buf_done(&failover->round.reason);
    buf_done(&failover->reason);
    buf_done(&failover->addresses);
    memory_free(failover);
}
