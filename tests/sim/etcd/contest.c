#include "tests/sim/etcd/contest.h"

#include <inttypes.h>

#include "base/containers/list.h"
#include "layers/etcd/lock/lock.h"
#include "tests/sim/etcd/kv_clients.h"
#include "tests/sim/etcd/tenant.h"
#include "tests/sim/rules/rules.h"

#define CONTENDERS 3U
#define PAUSE_US 60000U
#define ROUND_US 6000000U /* turns are costly, so they are rare and begin together */

#define RULE_EXCLUSIVE "an etcd lock has one holder"
#define RULE_ORDER "etcd locks are granted in order"
#define RULE_PROCLAIM "only the elected leader proclaims"
#define RULE_OBSERVED "observers see the elected leader"

/* Each turn has a lease of its own, which does not run out. Steps are repeated until answered. */
enum step { GRANT, ACQUIRE, PROCLAIM, ASK_LEADER, RELEASE, PROCLAIM_LATE, REVOKE, OBSERVE, DONE };

struct client {
    struct contest *contest;
    struct sim_timer timer; /* its next step; during a call, when it gives up */
    enum step step;
    uint64_t rest_until_us;
    struct call *call;
    Etcdserverpb__LeaderKey key;
    uint32_t attempts;             /* to acquire, in this turn */
    uint64_t asked_ts, entered_ts; /* of the first attempt; 0: its key is not known to be put */
};

/* The gateway's side of a call. It may outlive the client's patience. */
struct call {
    struct list_node link;
    struct client *client;
    struct sim_router *router;
    struct etcd_lock_call *served;
    struct sim_timer wake, close;
    router_done_fn *entered;
    void *entered_ctx;
};

struct contest {
    struct sim *sim;
    bool elects;
    struct arena arena; /* calls and messages */
    struct list_node calls;
    struct etcd_lock_lines lines[SIM_ROUTERS];
    struct client contenders[CONTENDERS], observer;
    const struct client *holder; /* from its answer until it begins to release */
    int64_t held_since;
    int64_t observed_creation; /* the last that the observer has heard */
    bool observed_proclamation;
};

static void go(struct client *client, enum step step) {
    struct sim *sim = client->contest->sim;
    client->call = NULL;
    if (step == GRANT && client->step != GRANT)
        client->rest_until_us = (sim->now_us / ROUND_US + 1) * ROUND_US;
    client->step = step;
    sim_timer_start(sim, &client->timer, sim->now_us + sim_around(sim, PAUSE_US));
}

/* ---- answers ---- */

static void acquired(struct client *client, ProtobufCBinaryData key, int64_t revision) {
    struct contest *contest = client->contest;
    uint64_t earliest_ts = client->entered_ts ? client->entered_ts : client->asked_ts;
    for (uint32_t i = 0; i < CONTENDERS; i++) {
        const struct client *other = &contest->contenders[i];
        bool waits = other->step == ACQUIRE && other->call && other->attempts == 1;
        if (waits && other->entered_ts > 0 && other->entered_ts < earliest_ts)
            sim_broken(contest->sim, RULE_ORDER, "%" PRIx64 " overtakes %" PRIx64,
                       client->key.lease, other->key.lease);
    }
    if (contest->holder)
        sim_broken(contest->sim, RULE_EXCLUSIVE, "%" PRIx64 " joins %" PRIx64, client->key.lease,
                   contest->holder->key.lease);
    sim_note(contest->sim, "etcd grants %.*s", (int)key.len, (const char *)key.data);
    contest->holder = client;
    contest->held_since = revision;
    client->key.key = etcd_bytes(arena_copy(&contest->arena, etcd_slice(key)));
}

/* A campaign's value is empty, so a late attempt may undo the proclamation. */
static void saw_leader(const struct client *client, const Etcdserverpb__LeaderResponse *response) {
    struct contest *contest = client->contest;
    const Etcdserverpb__KeyValue *row = response->kv;
    bool asks = client->step == ASK_LEADER;
    if (contest->holder && (asks || response->header->revision >= contest->held_since) &&
        (row->lease != contest->holder->key.lease ||
         row->create_revision != contest->holder->key.rev))
        sim_broken(contest->sim, RULE_OBSERVED, "%" PRIx64 " does not lead", row->lease);
    if (asks ? client->attempts == 1 && row->value.len == 0
             : row->create_revision < contest->observed_creation)
        sim_broken(contest->sim, RULE_OBSERVED, "the row of %" PRIx64 " is stale", row->lease);
    if (asks) return;
    contest->observed_creation = row->create_revision;
    contest->observed_proclamation = row->value.len > 0;
}

static void on_reply(void *ctx, const ProtobufCMessage *response) {
    const struct call *call = ctx;
    struct client *client = call->client;
    if (client->call != call) return;
    if (response->descriptor == &etcdserverpb__lock_response__descriptor) {
        const Etcdserverpb__LockResponse *lock = (const void *)response;
        acquired(client, lock->key, lock->header->revision);
    } else if (response->descriptor == &etcdserverpb__campaign_response__descriptor) {
        const Etcdserverpb__CampaignResponse *campaign = (const void *)response;
        client->key.rev = campaign->leader->rev;
        acquired(client, campaign->leader->key, campaign->header->revision);
    } else if (response->descriptor == &etcdserverpb__leader_response__descriptor) {
        saw_leader(client, (const void *)response);
    }
}

/* An earlier attempt may still put the key, which then only the lease's end removes. */
static enum step next_step(const struct client *client) {
    bool elects = client->contest->elects;
    if (client->step == (elects ? PROCLAIM_LATE : RELEASE))
        return client->attempts > 1 ? REVOKE : GRANT;
    if (client->step == (elects ? ASK_LEADER : ACQUIRE))
        return sim_chance(client->contest->sim, 200) ? REVOKE : RELEASE;
    return client->step + 1;
}

static void end_call(struct call *call, bool answered) {
    struct client *client = call->client;
    sim_timer_start(client->contest->sim, &call->close, client->contest->sim->now_us);
    if (client->call == call) go(client, answered ? next_step(client) : client->step);
}

static void on_end(void *ctx, enum etcd_code code, const char *text) {
    struct call *call = ctx;
    const struct client *client = call->client;
    enum step step = client->call == call ? client->step : DONE;
    if (step == (code == ETCD_OK ? PROCLAIM_LATE : PROCLAIM))
        sim_broken(client->contest->sim, RULE_PROCLAIM, "%" PRIx64 " hears \"%s\"",
                   client->key.lease, text);
    if (step == ASK_LEADER && code != ETCD_OK)
        sim_broken(client->contest->sim, RULE_OBSERVED, "%s", text);
    end_call(call, code == ETCD_OK || step == PROCLAIM_LATE);
}

static void on_failure(void *ctx, enum router_code code, struct slice text) {
    end_call(ctx, false);
}

static void on_lease(void *ctx, const struct lease_reply *reply) {
    struct client *client = ctx;
    if (reply->code != ROUTER_OK) {
        go(client, client->step);
        return;
    }
    client->key.lease = reply->lease.id;
    client->attempts = 0;
    client->asked_ts = client->contest->sim->rules->last_timestamp;
    client->entered_ts = 0;
    go(client, client->step == GRANT ? ACQUIRE : GRANT);
}

/* ---- the gateway around a call ---- */

static uint64_t now_us(void *ctx) {
    const struct call *call = ctx;
    return sim_host_now_us(&call->router->host);
}

static void on_entered(void *ctx, const struct router_reply *reply) {
    const struct call *call = ctx;
    if (call->client->call == call && reply->code == ROUTER_OK &&
        reply->outcome->result == TXN_DONE)
        call->client->entered_ts = reply->outcome->commit_ts;
    call->entered(call->entered_ctx, reply);
}

/* Short pages make a look at the queue take several requests. */
static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct call *call = ctx;
    struct router_request paged = *request;
    if (request->op == ROUTER_SCAN) paged.row_limit = 2;
    if (request->op == ROUTER_WRITE && call->client->step == ACQUIRE &&
        call->client->attempts == 1) {
        call->entered = done;
        call->entered_ctx = done_ctx;
        done = on_entered;
        done_ctx = call;
    }
    kv_submit(call->router, paged, done, done_ctx);
}

static void wake_at(void *ctx, uint64_t at_us) {
    struct call *call = ctx;
    struct sim *sim = call->router->host.sim;
    if (at_us == UINT64_MAX)
        sim_timer_stop(sim, &call->wake);
    else
        sim_timer_start(sim, &call->wake,
                        at_us > now_us(call) ? sim_host_when(&call->router->host, at_us)
                                             : sim->now_us);
}

static void close_call(struct sim *sim, struct call *call) {
    etcd_lock_close(call->served);
    sim_timer_stop(sim, &call->wake);
    sim_timer_stop(sim, &call->close);
    list_remove(&call->link);
    if (call->client->call == call) go(call->client, call->client->step);
}

static void fire(struct sim *sim, struct call *call, struct sim_timer *timer) {
    if (call->router->host.paused) {
        sim_timer_start(sim, timer, sim->now_us + PAUSE_US);
        return;
    }
    if (timer == &call->close)
        close_call(sim, call);
    else if (call->client->call == call) /* A call that was given up is stuck until its close. */
        etcd_lock_turn(call->served);
    sim_router_settle(call->router);
}

static void on_wake(struct sim *sim, struct sim_timer *timer) {
    fire(sim, CONTAINER_OF(timer, struct call, wake), timer);
}

static void on_close(struct sim *sim, struct sim_timer *timer) {
    fire(sim, CONTAINER_OF(timer, struct call, close), timer);
}

/* ---- requests ---- */

static enum etcd_lock_method method_of(const struct client *client) {
    static const enum etcd_lock_method methods[DONE] = {
        [ACQUIRE] = ETCD_CAMPAIGN, [PROCLAIM] = ETCD_PROCLAIM,      [ASK_LEADER] = ETCD_LEADER,
        [RELEASE] = ETCD_RESIGN,   [PROCLAIM_LATE] = ETCD_PROCLAIM, [OBSERVE] = ETCD_OBSERVE};
    if (client->contest->elects) return methods[client->step];
    return client->step == ACQUIRE ? ETCD_LOCK : ETCD_UNLOCK;
}

static const ProtobufCMessage *request_of(struct client *client, enum etcd_lock_method method) {
    const ProtobufCMessage base = PROTOBUF_C_MESSAGE_INIT(etcd_lock_request_type(method));
    Etcdserverpb__LeaderKey *key = &client->key;
    void *request = arena_alloc(&client->contest->arena, base.descriptor->sizeof_message);
#define SET(type, ...) \
    (*(Etcdserverpb__##type *)request = (Etcdserverpb__##type){base, __VA_ARGS__})
    if (method == ETCD_LOCK) SET(LockRequest, .name = key->name, .lease = key->lease);
    if (method == ETCD_UNLOCK) SET(UnlockRequest, .key = key->key);
    if (method == ETCD_CAMPAIGN) SET(CampaignRequest, .name = key->name, .lease = key->lease);
    if (method == ETCD_PROCLAIM) SET(ProclaimRequest, .leader = key, .value = key->key);
    if (method == ETCD_RESIGN) SET(ResignRequest, .leader = key);
    if (method == ETCD_LEADER || method == ETCD_OBSERVE) SET(LeaderRequest, .name = key->name);
#undef SET
    return request;
}

static void open_call(struct client *client, struct sim_router *router) {
    static const struct etcd_io io = {now_us, submit,     on_reply,
                                      on_end, on_failure, .wake_at = wake_at};
    struct sim *sim = client->contest->sim;
    struct call *call = client->call = ARENA_NEW_ARRAY(&client->contest->arena, struct call, 1);
    *call = (struct call){
        .client = client, .router = router, .wake.fire = on_wake, .close.fire = on_close};
    list_push_back(&client->contest->calls, &call->link);
    client->attempts += client->step == ACQUIRE;
    if (client->step == ACQUIRE && sim->hurting && sim_chance(sim, 500))
        sim_timer_start(sim, &client->timer, sim->now_us + prng_below(&sim->prng, PAUSE_US));
    const struct etcd_caller caller = {&io, call, router->router, &sim->prng,
                                       ETCDSERVERPB__RESPONSE_HEADER__INIT};
    struct etcd_lock_lines *lines = &client->contest->lines[router - sim->routers];
    call->served =
        etcd_lock_open(&caller, lines, method_of(client), request_of(client, method_of(client)));
}

/* A leader stays until the observer has heard of it. */
static bool awaits_observer(const struct client *client) {
    const struct contest *contest = client->contest;
    return client->step == ASK_LEADER &&
           (contest->observed_creation != client->key.rev ||
            (client->attempts == 1 && !contest->observed_proclamation));
}

static void act(struct sim *sim, struct sim_timer *timer) {
    struct client *client = CONTAINER_OF(timer, struct client, timer);
    struct contest *contest = client->contest;
    struct sim_router *router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (client->step == GRANT && !sim->hurting) client->step = DONE;
    if (client->step == DONE || contest_is_done(contest)) return;
    if (client->call) /* It gives up, and the gateway learns that later. */
        sim_timer_start(sim, &client->call->close,
                        sim->now_us + 4 * prng_below(&sim->prng, PAUSE_US));
    if (!router->host.up || router->host.paused || sim->now_us < client->rest_until_us ||
        awaits_observer(client)) {
        go(client, client->step);
        return;
    }
    if (contest->holder == client && client->step >= RELEASE) contest->holder = NULL;
    const struct lease_env env = tenant_env(router);
    if (client->step == GRANT)
        lease_submit(&env, &(struct lease_request){.op = LEASE_GRANT, .ttl_ms = LEASE_TTL_MS_MAX},
                     on_lease, client);
    else if (client->step == REVOKE)
        lease_submit(&env, &(struct lease_request){.op = LEASE_REVOKE, .id = client->key.lease},
                     on_lease, client);
    else
        open_call(client, router);
    sim_router_settle(router);
}

/* ---- life ---- */

struct contest *contest_new(struct sim *sim, bool elects) {
    struct contest *contest = MEMORY_NEW(struct contest);
    const struct client first = {.contest = contest,
                                 .timer.fire = act,
                                 .key.name =
                                     etcd_bytes(slice_from_text(elects ? "vote" : "mutex"))};
    *contest = (struct contest){.sim = sim, .elects = elects, .observer = first};
    list_init(&contest->calls);
    for (uint32_t i = 1; i < SIM_ROUTERS; i++) /* The first has room for only one key. */
        contest->lines[i].bytes_max = ETCD_LOCK_LINES_BYTES;
    for (uint32_t i = 0; i < CONTENDERS; i++) {
        contest->contenders[i] = first;
        go(&contest->contenders[i], GRANT);
    }
    if (elects) go(&contest->observer, OBSERVE);
    return contest;
}

void contest_stop(struct contest *contest, const struct sim_router *router) {
    LIST_FOR_EACH_SAFE (link, &contest->calls) {
        struct call *call = CONTAINER_OF(link, struct call, link);
        if (call->router == router) close_call(contest->sim, call);
    }
}

bool contest_is_done(const struct contest *contest) {
    for (uint32_t i = 0; i < CONTENDERS; i++)
        if (contest->contenders[i].step != DONE) return false;
    return true;
}

void contest_free(struct contest *contest) {
    for (uint32_t i = 0; i < CONTENDERS; i++)
        sim_timer_stop(contest->sim, &contest->contenders[i].timer);
    sim_timer_stop(contest->sim, &contest->observer.timer);
    arena_done(&contest->arena);
    memory_free(contest);
}
