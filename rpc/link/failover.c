#include "rpc/link/failover.h"

#include "base/memory.h"
#include "rpc/grpc/client_internal.h"
#include "rpc/grpc/unreachable.h"
#include "rpc/link/address_list.h"
#include "rpc/security/login/login.h"

/* A search looks at the clock so often. If a look is that late, the loop has stood still. */
#define PULSE_US 250000u
#define STALL_US 750000u
/* An address that keeps refusing gets a new connection at most so often. */
#define RECONNECT_US 1000000u

#define TOKEN_OVERDUE \
    "the token has expired, and the new login got no answer; is placement running?"

struct endpoint {
    struct rpc_client *client; /* NULL: not asked since another one has taken a call */
    uint64_t keep_until_us;    /* its connection is not given up before */
    bool took_plaintext;
};

struct round {
    uint32_t failed;                   /* attempts */
    bool connecting;                   /* one of them may only be slow */
    enum rpc_failover_verdict verdict; /* the one that says most: the greatest */
    struct buf reason;                 /* of that one */
    bool hinted;                       /* it has a question of its own (rpc_unreachable_hint) */
};

struct rpc_failover {
    struct rpc_loop *loop;
    struct buf addresses; /* with a zero byte */
    const char *server;
    struct rpc_address_list list;
    struct endpoint *endpoints; /* one for each address */
    uint32_t at;
    struct round round;
    bool failed;               /* a round of this search has */
    struct buf reason;         /* why */
    uint64_t patient_until_us; /* so long, silence is no failure; 0: the search has not begun */
    struct rpc_timer pulse_timer;
    uint64_t pulse_us; /* when that is due; 0: no search is under way */
    bool stalled;      /* the loop has stood still since the last attempt began */
    bool excused;      /* the present server has had an attempt that did not count */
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

/* A hint is about one address. */
static void explain_unreachable(const struct rpc_failover *failover, struct slice status_text,
                                struct buf *out) {
    const char *where = rpc_unreachable_hint(status_text) ? failover->list.items[failover->at]
                                                          : (const char *)failover->addresses.data;
    const struct rpc_dialled dialled = {where, failover->server,
                                        failover->endpoints[failover->at].took_plaintext};
    rpc_explain_unreachable(out, dialled, status_text);
}

static void reset_reason(struct rpc_failover *failover) {
    buf_clear(&failover->reason);
    explain_unreachable(failover, SLICE_LITERAL(RPC_NO_ANSWER), &failover->reason);
}

/* ---- rounds ---- */

static void move_on(struct rpc_failover *failover) {
    failover->at = (failover->at + 1) % failover->list.count;
    failover->excused = false;
}

/* Behind a balancer, only a new connection can lead to another server. */
static void give_up_connection(struct rpc_failover *failover) {
    struct endpoint *endpoint = &failover->endpoints[failover->at];
    uint64_t now_us = rpc_loop_now_us(failover->loop);
    if (now_us < endpoint->keep_until_us) return;
    endpoint->keep_until_us = now_us + RECONNECT_US;
    endpoint->client->channel->passed_over = true;
}

static void begin_round(struct rpc_failover *failover) {
    buf_done(&failover->round.reason);
    failover->round = (struct round){0};
}

static enum rpc_failover_verdict end_round(struct rpc_failover *failover) {
    const struct round *round = &failover->round;
    enum rpc_failover_verdict verdict = round->verdict;
    if (verdict <= RPC_FAILOVER_REFUSED && round->connecting) verdict = RPC_FAILOVER_CONNECTING;
    failover->failed = true;
    buf_assign(&failover->reason, slice_from_buf(&round->reason));
    begin_round(failover);
    return verdict;
}

static bool is_patient(const struct rpc_failover *failover) {
    return rpc_loop_now_us(failover->loop) < failover->patient_until_us;
}

static enum rpc_failover_verdict judge(const struct rpc_failover *failover,
                                       const struct rpc_status *status) {
    /* The kernel and the keepalive give up on a silent server sooner than we do. */
    if (failover->turn_lost || (is_patient(failover) && rpc_connect_was_too_slow(status->text)))
        return RPC_FAILOVER_CONNECTING;
    if (status->code == RPC_UNAUTHENTICATED || status->code == RPC_PERMISSION_DENIED)
        return RPC_FAILOVER_DENIED;
    if (status->code == RPC_RESOURCE_EXHAUSTED) return RPC_FAILOVER_BUSY;
    return rpc_is_unreachable(status->text) ? RPC_FAILOVER_UNREACHABLE : RPC_FAILOVER_REFUSED;
}

static void note_failure(struct rpc_failover *failover, enum rpc_failover_verdict verdict,
                         const struct rpc_status *status) {
    const struct slice text = status->text;
    struct round *round = &failover->round;
    round->failed++;
    round->connecting |= verdict == RPC_FAILOVER_CONNECTING;
    bool passes = status->reason == REASON_NO_PLACEMENT ||
                  slice_has_prefix(text, SLICE_LITERAL(RPC_PROXY_ANSWERED));
    round->connecting |= is_patient(failover) && passes;
    if (verdict < round->verdict) return;
    bool hinted = rpc_unreachable_hint(text) != NULL;
    if (verdict == round->verdict && round->hinted && !hinted) return;
    round->verdict = verdict;
    round->hinted = hinted;
    buf_clear(&round->reason);
    if (verdict == RPC_FAILOVER_REFUSED || verdict == RPC_FAILOVER_BUSY)
        buf_printf(&round->reason, "%s: ", failover->list.items[failover->at]);
    if (rpc_is_unreachable(text))
        explain_unreachable(failover, text, &round->reason);
    else
        buf_append(&round->reason, text);
}

/* ---- a loop that stands still ---- */

static void take_pulse(struct rpc_failover *failover) {
    uint64_t now_us = rpc_loop_now_us(failover->loop);
    failover->stalled |= failover->pulse_us > 0 && now_us > failover->pulse_us + STALL_US;
    failover->pulse_us = now_us + PULSE_US;
    rpc_timer_start(failover->loop, &failover->pulse_timer, failover->pulse_us);
}

static void on_pulse(struct rpc_timer *timer) {
    take_pulse(CONTAINER_OF(timer, struct rpc_failover, pulse_timer));
}

static void drop_client(struct endpoint *endpoint) {
    rpc_client_free(endpoint->client);
    endpoint->client = NULL;
}

static void forget_search(struct rpc_failover *failover) {
    failover->stalled = failover->failed = false;
    failover->patient_until_us = 0;
    reset_reason(failover);
    begin_round(failover);
}

/* A channel that has failed would repeat its last error without asking. */
static void search_anew(struct rpc_failover *failover) {
    forget_search(failover);
    for (uint32_t i = 0; i < failover->list.count; i++) {
        struct endpoint *endpoint = &failover->endpoints[i];
        if (endpoint->client && rpc_channel_failed(endpoint->client->channel))
            drop_client(endpoint);
    }
}

/* The server is asked again, but only once: the program's calls may all be shorter than a turn. */
static enum rpc_failover_verdict excuse(struct rpc_failover *failover) {
    if (failover->excused)
        move_on(failover);
    else
        failover->excused = true;
    return RPC_FAILOVER_NEXT;
}

/* ---- attempts ---- */

static void end_turn(struct rpc_timer *timer) {
    struct rpc_failover *failover = CONTAINER_OF(timer, struct rpc_failover, turn_timer);
    failover->turn_lost = rpc_client_stop_waiting(failover->endpoints[failover->at].client);
}

struct rpc_client *rpc_failover_begin(struct rpc_failover *failover) {
    take_pulse(failover);
    if (failover->stalled) search_anew(failover);
    struct endpoint *endpoint = &failover->endpoints[failover->at];
    if (!endpoint->client)
        endpoint->client =
            rpc_client_new_patient(failover->loop, failover->list.items[failover->at]);
    uint64_t now_us = rpc_loop_now_us(failover->loop);
    if (failover->patient_until_us == 0)
        failover->patient_until_us = now_us + RPC_CONNECT_TIMEOUT_MS_MAX * UINT64_C(1000);
    failover->login = newest_login(failover);
    failover->taken = failover->turn_lost = false;
    if (failover->list.count > 1)
        rpc_timer_start(failover->loop, &failover->turn_timer,
                        now_us + RPC_FAILOVER_TURN_MS * UINT64_C(1000));
    return endpoint->client;
}

void rpc_failover_taken(struct rpc_failover *failover) {
    rpc_timer_stop(failover->loop, &failover->turn_timer);
    rpc_timer_stop(failover->loop, &failover->pulse_timer);
    failover->pulse_us = 0;
    failover->taken = true;
    failover->endpoints[failover->at].took_plaintext = !rpc_loop_tls(failover->loop);
    failover->excused = false;
    forget_search(failover);
    for (uint32_t i = 0; i < failover->list.count; i++)
        if (i != failover->at) drop_client(&failover->endpoints[i]);
}

enum rpc_failover_verdict rpc_failover_end(struct rpc_failover *failover,
                                           const struct rpc_status *status) {
    rpc_timer_stop(failover->loop, &failover->turn_timer);
    if (failover->taken) {
        if (status->code == RPC_UNAVAILABLE) give_up_connection(failover);
        /* A call that has ended for new credentials stays with its server. */
        if (status->code == RPC_UNAVAILABLE || status->code == RPC_RESOURCE_EXHAUSTED)
            move_on(failover);
        return RPC_FAILOVER_LOST;
    }
    take_pulse(failover);
    if (failover->stalled) return excuse(failover);
    const struct rpc_status overdue = {RPC_UNAVAILABLE, SLICE_LITERAL(TOKEN_OVERDUE),
                                       REASON_NO_PLACEMENT};
    if (status->code == RPC_UNAUTHENTICATED &&
        rpc_login_rejected(rpc_loop_login(failover->loop), failover->login) == RPC_TOKEN_RENEWING)
        status = &overdue;
    enum rpc_failover_verdict verdict = judge(failover, status);
    if (verdict == RPC_FAILOVER_DENIED && has_newer_credentials(failover))
        return RPC_FAILOVER_NEXT; /* the same server, with those */
    note_failure(failover, verdict, status);
    if (verdict == RPC_FAILOVER_REFUSED) give_up_connection(failover);
    move_on(failover);
    bool over = verdict == RPC_FAILOVER_DENIED || failover->round.failed == failover->list.count;
    return over ? end_round(failover) : RPC_FAILOVER_NEXT;
}

bool rpc_failover_failed(const struct rpc_failover *failover) {
    return failover->failed;
}

struct slice rpc_failover_reason(const struct rpc_failover *failover) {
    return slice_from_buf(&failover->reason);
}

/* ---- beginning and end ---- */

struct rpc_failover *rpc_failover_new(struct rpc_loop *loop, const char *addresses,
                                      const char *server) {
    struct rpc_failover *failover = MEMORY_NEW(struct rpc_failover);
    failover->loop = loop;
    failover->server = server;
    failover->turn_timer.fire = end_turn;
    failover->pulse_timer.fire = on_pulse;
    buf_printf(&failover->addresses, "%s", addresses);
    rpc_address_list_init(&failover->list, addresses);
    failover->endpoints = memory_zalloc(failover->list.count * sizeof(struct endpoint));
    reset_reason(failover);
    return failover;
}

void rpc_failover_free(struct rpc_failover *failover) {
    if (!failover) return;
    for (uint32_t i = 0; i < failover->list.count; i++)
        rpc_client_free(failover->endpoints[i].client);
    rpc_address_list_done(&failover->list);
    rpc_timer_stop(failover->loop, &failover->turn_timer);
    rpc_timer_stop(failover->loop, &failover->pulse_timer);
    memory_free(failover->endpoints);
    buf_done(&failover->round.reason);
    buf_done(&failover->reason);
    buf_done(&failover->addresses);
    memory_free(failover);
}
