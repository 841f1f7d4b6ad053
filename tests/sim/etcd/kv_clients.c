/* A call's place in the history is its revision. To learn that of a call with an unknown outcome,
 * the client sends the call's last write again under its request id, as a slow network might. */
#include "tests/sim/etcd/kv_clients.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "layers/etcd/kv/kv.h"
#include "layers/etcd/revision.h"
#include "router/bulk.h"
#include "tests/sim/etcd/kv_model.h"

#define CLIENTS 4U
#define BEAT_US 400000U /* clients begin their calls together, so that they conflict */
#define RESHAPES 4U
#define ROOM_BYTES 65536U     /* for answers; any one of them fits */
#define HOG_BYTES_MAX 100000U /* of one that is alone there */
#define HOGS 3U

#define RULE_SERIAL "etcd transactions are serializable by revision"
#define RULE_TIME "etcd revisions follow real time"
#define RULE_REFUSED "a refused etcd transaction changes nothing"
#define RULE_REPLICAS "replicas serve a serializable read at one revision"
#define RULE_ROOM "an etcd answer that fits alone is not refused"
#define RULE_COMPACTED "compacted etcd revisions are refused"

struct record {
    const Etcdserverpb__RequestOp *op; /* NULL: Compact */
    int64_t floor, compacted; /* the highest that any client had been told before the call */
    int64_t revision;         /* 0: it has neither an answer nor an effect */
    uint64_t stale_us;        /* from then on replicas may serve it; 0: never */
    bool committed, stale;
    struct buf answer; /* empty: none came */
};

struct client {
    struct kv_clients *all;
    struct sim_timer timer;
    struct sim_router *router;
    struct record record;
    Etcdserverpb__CompactionRequest compaction;
    struct txn_command write; /* the call's last */
    struct slice cuts[KV_KEYS];
    uint32_t cut_count;
    router_done_fn *written;
    void *written_ctx;
    struct { /* of a call that waits for room */
        struct sim_timer timer;
        uint64_t incarnation;
        etcd_resume_fn *resume;
        void *ctx;
    } pause;
    bool undecided, audits, done;
};

struct kv_clients {
    struct sim *sim;
    struct arena arena;
    struct etcd_counts *counts;
    struct account *account;
    struct answer_ticket *hogs[HOGS]; /* other clients' answers, which fill the room for a while */
    struct sim_timer hog_timer;
    struct client clients[CLIENTS];
    struct record *history;
    uint32_t count, cap, calls, reshapes;
    int64_t newest, compacted;
    int64_t listed; /* the revision of the list that clients page through */
};

static void pause_client(struct client *client) {
    struct sim *sim = client->all->sim;
    sim_timer_start(sim, &client->timer,
                    (sim->now_us / BEAT_US + 1) * BEAT_US + prng_below(&sim->prng, 1000));
}

static void finish(struct client *client) {
    struct kv_clients *all = client->all;
    if (client->record.op && client->record.revision > 0) {
        MEMORY_RESERVE(all->history, all->cap, all->count + 1);
        all->history[all->count++] = client->record;
    }
    if (!client->done) pause_client(client);
}

/* ---- the gateway around a call ---- */

void kv_submit(struct sim_router *router, struct router_request request, router_done_fn *done,
               void *ctx) {
    struct txn_command command;
    if (request.command && router->host.sim->config.attempt_life_ms < TXN_ATTEMPT_LIFE_MS) {
        command = *request.command;
        command.short_lived = false;
        request.command = &command;
    }
    router_submit_narrowed(router->router, &request, sim_host_now_us(&router->host), done, ctx);
}

static uint64_t now_us(void *ctx) {
    const struct client *client = ctx;
    return sim_host_now_us(&client->router->host);
}

static void note_outcome(struct client *client, const struct router_reply *reply) {
    if (reply->code == ROUTER_UNKNOWN) client->undecided = true;
    if (reply->code != ROUTER_OK) return;
    client->undecided = false;
    if (reply->outcome->result != TXN_DONE) return;
    client->record.committed = true;
    client->record.revision = etcd_revision_from_ts(reply->outcome->commit_ts);
}

static void on_written(void *ctx, const struct router_reply *reply) {
    struct client *client = ctx;
    note_outcome(client, reply);
    client->written(client->written_ctx, reply);
}

static struct txn_command copy_command(struct arena *arena, const struct txn_command *command) {
    struct txn_command copy = *command;
    copy.request_id = arena_copy(arena, command->request_id);
    copy.guards = ARENA_NEW_ARRAY(arena, struct txn_guard, copy.guard_count);
    copy.ops = ARENA_NEW_ARRAY(arena, struct txn_op, copy.op_count);
    for (uint32_t i = 0; i < copy.guard_count; i++) { /* values are the request's */
        copy.guards[i] = command->guards[i];
        copy.guards[i].key = arena_copy(arena, copy.guards[i].key);
        copy.guards[i].end = arena_copy(arena, copy.guards[i].end);
    }
    for (uint32_t i = 0; i < copy.op_count; i++) {
        copy.ops[i] = command->ops[i];
        copy.ops[i].key = arena_copy(arena, copy.ops[i].key);
        copy.ops[i].value = arena_copy(arena, copy.ops[i].value);
    }
    return copy;
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct client *client = ctx;
    if (!client->router->router) {
        done(done_ctx, &(struct router_reply){.code = ROUTER_UNAVAILABLE});
        return;
    }
    if (request->op == ROUTER_WRITE) {
        client->write = copy_command(&client->all->arena, request->command);
        client->cut_count = request->key_count;
        for (uint32_t i = 0; i < client->cut_count; i++)
            client->cuts[i] = arena_copy(&client->all->arena, request->keys[i]);
        client->written = done;
        client->written_ctx = done_ctx;
        done = on_written;
        done_ctx = client;
    }
    kv_submit(client->router, *request, done, done_ctx);
}

static void check_compacted(struct sim *sim, const struct record *record, int64_t revision) {
    if (revision > 0 && revision < record->compacted)
        sim_broken(sim, RULE_COMPACTED, "%" PRId64 " is below %" PRId64, revision,
                   record->compacted);
}

static void note_answer(struct kv_clients *all, struct record *record,
                        const ProtobufCMessage *response) {
    record->revision = kv_print(response, &record->answer);
    sim_note(all->sim, "etcd answers at %" PRId64 ": %s", record->revision,
             buf_text(&record->answer));
    if (!record->stale && record->revision < record->floor + record->committed)
        sim_broken(all->sim, RULE_TIME, "%" PRId64 " follows %" PRId64, record->revision,
                   record->floor);
    if (record->revision > all->newest) all->newest = record->revision;
    if (!record->stale && response->descriptor == &etcdserverpb__range_response__descriptor)
        check_compacted(all->sim, record, record->op->request_range->revision);
}

static void on_reply(void *ctx, const ProtobufCMessage *response) {
    struct client *client = ctx;
    struct kv_clients *all = client->all;
    client->record.stale = client->record.stale_us > 0 && now_us(client) >= client->record.stale_us;
    if (client->record.op)
        note_answer(all, &client->record, response);
    else if (client->compaction.revision > all->compacted)
        all->compacted = client->compaction.revision;
    client->done = client->audits;
    finish(client);
}

static void check_refusal(const struct client *client) {
    if (client->record.committed || client->undecided)
        sim_broken(client->all->sim, RULE_REFUSED, "its write is %s",
                   client->undecided ? "undecided" : "committed");
}

static void on_end(void *ctx, enum etcd_code code, const char *text) {
    const struct client *client = ctx;
    if (code == ETCD_RESOURCE_EXHAUSTED) sim_broken(client->all->sim, RULE_ROOM, "%s", text);
    ASSERT(code == ETCD_INVALID_ARGUMENT || code == ETCD_OUT_OF_RANGE);
    check_refusal(ctx);
    finish(ctx);
}

/* etcd's clients hear "request timed out" for either of these two codes. */
static void on_failure(void *ctx, enum router_code code, struct slice text) {
    if (code != ROUTER_UNKNOWN && code != ROUTER_TIMEOUT) check_refusal(ctx);
    finish(ctx);
}

static enum router_code check_read(void *ctx, const struct router_interval *interval,
                                   struct buf *error) {
    return ROUTER_OK;
}

static void note_read(void *ctx, struct slice key, int64_t revision) {}

/* ---- room for answers ---- */

static void on_parts(void *ctx, struct etcd_parts *parts) {
    const struct client *client = ctx;
    const ProtobufCMessageDescriptor *request = kv_request_of(client->record.op)->descriptor;
    struct buf bytes = {0};
    for (size_t i = 0; i < parts->count; i++)
        buf_append(&bytes, parts->slices[i]);
    ProtobufCMessage *response =
        protobuf_c_message_unpack(request == &etcdserverpb__range_request__descriptor
                                      ? &etcdserverpb__range_response__descriptor
                                      : &etcdserverpb__txn_response__descriptor,
                                  NULL, bytes.len, bytes.data);
    on_reply(ctx, response);
    protobuf_c_message_free_unpacked(response, NULL);
    buf_done(&bytes);
}

static void end_pause(struct sim *sim, struct sim_timer *timer) {
    struct client *client = CONTAINER_OF(timer, struct client, pause.timer);
    struct sim_router *router = client->router;
    bool gone = !router->host.up || router->host.incarnation != client->pause.incarnation;
    if (!gone && router->host.paused) {
        sim_timer_start(sim, timer, sim->now_us + BEAT_US);
        return;
    }
    client->pause.resume(client->pause.ctx, gone);
    if (!gone) sim_router_settle(router);
}

static void begin_pause(void *ctx, uint64_t until_us, etcd_resume_fn *resume, void *resume_ctx) {
    struct client *client = ctx;
    struct sim *sim = client->all->sim;
    client->pause.timer.fire = end_pause;
    client->pause.incarnation = client->router->host.incarnation;
    client->pause.resume = resume;
    client->pause.ctx = resume_ctx;
    sim_timer_start(sim, &client->pause.timer, sim->now_us + sim_around(sim, 10000));
}

static void free_hogs(struct kv_clients *all) {
    for (uint32_t i = 0; i < HOGS; i++) {
        answer_ticket_free(all->hogs[i]);
        all->hogs[i] = NULL;
    }
}

/* The first two leave the side lane a few rows at most, and the third takes the main lane. */
static void hog(struct sim *sim, struct sim_timer *timer) {
    struct kv_clients *all = CONTAINER_OF(timer, struct kv_clients, hog_timer);
    bool begins = sim->hurting && !all->hogs[0] && sim_chance(sim, 500);
    free_hogs(all);
    for (uint32_t i = 0; begins && i < HOGS; i++) {
        uint64_t pause_us = 0;
        size_t bytes = i < 2 ? ROOM_BYTES / 8 - prng_below(&sim->prng, 500) : HOG_BYTES_MAX;
        all->hogs[i] = answer_ticket_new(all->account);
        (void)answer_ticket_grow(all->hogs[i], bytes, &pause_us); /* In line it hinders too. */
    }
    if (sim->hurting) sim_timer_start(sim, timer, sim->now_us + sim_around(sim, BEAT_US / 2));
}

/* ---- requests ---- */

/* Pages come in any order, so each finds the count of one before or behind it. */
static const Etcdserverpb__RequestOp *draw_page(struct client *client, int64_t past) {
    struct kv_clients *all = client->all;
    struct sim *sim = all->sim;
    Etcdserverpb__RequestOp *op = kv_read_all(&all->arena);
    Etcdserverpb__RangeRequest *range = op->request_range;
    if (all->listed == 0 || sim_chance(sim, 150)) all->listed = past;
    range->key = kv_key((uint32_t)prng_below(&sim->prng, KV_KEYS / 2));
    range->serializable = sim_chance(sim, 600);
    if (range->serializable) client->record.stale_us = now_us(client) + SIM_SECOND_US;
    if (range->serializable && sim_chance(sim, 700)) return op;
    range->limit = 1;
    range->revision = all->listed;
    return op;
}

static const ProtobufCMessage *choose_request(struct client *client) {
    struct kv_clients *all = client->all;
    struct sim *sim = all->sim;
    uint32_t back = (uint32_t)prng_between(&sim->prng, 1, 12);
    int64_t past = back <= all->count ? all->history[all->count - back].revision : 0;
    client->record = (struct record){.floor = all->newest, .compacted = all->compacted};
    client->audits = !sim->hurting;
    if (sim->hurting && sim_chance(sim, 40)) {
        etcdserverpb__compaction_request__init(&client->compaction);
        client->compaction.revision = all->newest;
        return &client->compaction.base;
    }
    if (sim->hurting && sim_chance(sim, 300)) {
        client->record.op = draw_page(client, past);
        return kv_request_of(client->record.op);
    }
    char value[16];
    (void)snprintf(value, sizeof(value), "%u", ++all->calls * 7 % 10); /* it fits */
#define HOG_BYTES_MAX 100000U /* of one that is alone there */
    client->record.op = client->audits
                            ? kv_read_all(&all->arena)
                            : kv_draw(&all->arena, &sim->prng, slice_from_text(value), past);
    return kv_request_of(client->record.op);
}

static void call(struct client *client) {
    static const struct etcd_io io = {now_us,     submit,     on_reply,  on_end,
                                      on_failure, check_read, note_read, NULL};
    static const struct etcd_answer_io answers = {begin_pause, on_parts};
    struct sim *sim = client->all->sim;
    uint64_t timeout_us = sim_around(sim, sim_chance(sim, 150) ? 10000 : 2 * SIM_SECOND_US);
    etcd_kv_serve(&(struct etcd_kv_call){.caller = {&io, client, client->router->router, &sim->prng,
                                                    ETCDSERVERPB__RESPONSE_HEADER__INIT},
                                         .counts = client->all->counts,
                                         .account = client->all->account,
                                         .answers = &answers,
                                         .deadline_us = sim_deadline_us(client->router, timeout_us),
                                         .limits.part_weight = (uint32_t)(sim->options.seed % 3),
                                         .request = choose_request(client)});
}

static void on_resent(void *ctx, const struct router_reply *reply) {
    note_outcome(ctx, reply);
    finish(ctx);
}

static void resend(struct client *client) {
    struct router_request request = {.op = ROUTER_WRITE,
                                     .command = &client->write,
                                     .deadline_us = now_us(client) + 2 * SIM_SECOND_US};
    router_request_set_cuts(&request, client->cuts, client->cut_count);
    kv_submit(client->router, request, on_resent, client);
}

static void on_reshaped(void *ctx, const struct router_reply *reply) {
    pause_client(ctx);
}

/* The scenario's splitter cuts only the ledger's keys. */
static void reshape(struct client *client) {
    uint32_t number = client->all->reshapes++;
    const struct router_request request = {.op =
                                               number < RESHAPES / 2 ? ROUTER_SPLIT : ROUTER_MERGE,
                                           .split_key = etcd_slice(kv_key(number % 2 ? 3 : 5))};
    router_submit(client->router->router, &request, now_us(client), on_reshaped, client);
}

static void act(struct sim *sim, struct sim_timer *timer) {
    struct client *client = CONTAINER_OF(timer, struct client, timer);
    uint32_t reshapes = client->all->reshapes;
    client->router = &sim->routers[prng_below(&sim->prng, SIM_ROUTERS)];
    if (!client->router->host.up || client->router->host.paused) {
        pause_client(client);
        return;
    }
    if (client->undecided)
        resend(client);
    else if (sim->hurting && reshapes < RESHAPES && sim_chance(sim, reshapes ? 30 : 300))
        reshape(client);
    else
        call(client);
    sim_router_settle(client->router);
}

/* ---- the history ---- */

/* A read at a write's revision follows that write. */
static int compare_records(const void *a, const void *b) {
    const struct record *left = a;
    const struct record *right = b;
    if (left->revision != right->revision) return left->revision < right->revision ? -1 : 1;
    return right->committed - left->committed;
}

static void judge(struct sim *sim, struct record *record, struct kv_state *state) {
    struct buf expected = {0};
    kv_model_run(state, record->op, &expected);
    if (record->answer.len > 0 &&
        !slice_equal(slice_from_buf(&expected), slice_from_buf(&record->answer)))
        sim_broken(sim, record->stale ? RULE_REPLICAS : RULE_SERIAL,
                   "at %" PRId64 " the answer is %s and not %s", record->revision,
                   buf_text(&record->answer), buf_text(&expected));
    if (record->committed && state->revision == state->before->revision)
        sim_broken(sim, RULE_SERIAL, "two writes share %" PRId64, record->revision);
    for (uint32_t i = 0; !record->committed && i < KV_KEYS; i++)
        if (state->rows[i].version != state->before->rows[i].version)
            sim_broken(sim, RULE_SERIAL, "the write at %" PRId64 " is lost", record->revision);
    buf_done(&expected);
}

uint64_t kv_clients_judge(struct kv_clients *clients) {
    qsort(clients->history, clients->count, sizeof(*clients->history), compare_records);
    struct kv_state *states = ARENA_NEW_ARRAY(&clients->arena, struct kv_state, clients->count + 1);
    states[0] = (struct kv_state){0};
    for (uint32_t i = 0; i < clients->count; i++) {
        states[i + 1] = states[i];
        states[i + 1].before = &states[i];
        states[i + 1].revision = clients->history[i].revision;
        judge(clients->sim, &clients->history[i], &states[i + 1]);
    }
    return clients->count;
}

/* ---- life ---- */

struct kv_clients *kv_clients_new(struct sim *sim) {
    struct kv_clients *all = MEMORY_NEW(struct kv_clients);
    all->sim = sim;
    all->counts = etcd_counts_new();
    struct client_share *share = client_share_new(&(struct client_share_config){
        .bytes = ROOM_BYTES, .user_percent = 100, .answer_bytes_max = HOG_BYTES_MAX});
    all->account = account_open(share, SLICE_EMPTY);
    client_share_unref(share);
    all->hog_timer.fire = hog;
    sim_timer_start(sim, &all->hog_timer, sim->now_us + BEAT_US);
    for (uint32_t i = 0; i < CLIENTS; i++) {
        all->clients[i] = (struct client){.all = all, .timer.fire = act};
        pause_client(&all->clients[i]);
    }
    return all;
}

bool kv_clients_are_done(const struct kv_clients *clients) {
    for (uint32_t i = 0; i < CLIENTS; i++)
        if (!clients->clients[i].done) return false;
    return true;
}

void kv_clients_free(struct kv_clients *clients) {
    for (uint32_t i = 0; i < clients->count; i++)
        buf_done(&clients->history[i].answer);
    memory_free(clients->history);
    etcd_counts_free(clients->counts);
    free_hogs(clients);
    account_unref(clients->account);
    arena_done(&clients->arena);
    memory_free(clients);
}
