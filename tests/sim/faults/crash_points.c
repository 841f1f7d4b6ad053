/* Something happens between any two messages of a transaction: by enumeration, not by chance.
 *
 * A seed names a case: a transaction, what happens to its ranges, who comes through the other
 * router, and whether the coordinator is killed. Any CASES seeds in a row have them all. The
 * coordinator's requests and their replies are held, and delivered one by one. The case is played
 * after none of them, after one, after two, and so on until the transaction is over before. Chance
 * only orders the messages of different streams, and picks the range and the cut.
 *
 * In the end each seed plays one transaction of which a range stalls, and one that is handed over
 * while its anchor hears nothing. */
#include "range/apply/apply.h"
#include "router/core/core.h"
#include "router/record_gc.h"
#include "tests/sim/clients/programs.h"
#include "tests/sim/rules/rules.h"
#include "txn/participant/open_records.h"

#define COORDINATOR 0u
#define OTHER_ROUTER 1u
#define RECORD_GC_TICK_US 100000u
#define RECORD_GC_PASSES_MAX 100u
#define RETENTION_MS 100u
#define VISIT_US_MAX (3 * SIM_SECOND_US)
#define PHASE_TIMEOUT_US 100000u
#define POINTS_MAX 40u
/* Far more than a round of consensus, and less than any time-out. */
#define ROUND_US 5000u

/* At birth the ranges have a to d, e to h, and i to l. */
static const char *const setup =
    "write put:a=1 delete:b delete:c put:d=1 put:e=1 delete:g put:h=1 put:i=1";
static const char *const rival = "write escrow:a=1 put:c escrow:d=1 escrow:e=1 put:g add:h=1 put:i";
static const struct shape {
    const char *program;
    bool refused;
} shapes[] = {
    {"write add:d=1 add:e=2 delete:a add:h=3 put:i", false},
    {"write escrow:a=1 escrow:d=1 escrow:e=1 escrow:h=1 insert:g", false},
    {"serializable get:a-h put:a", false},
    {"write exists:d put:a insert:e put:i", true},
    {"anonymous add:a=1 add:d=1", false},
    {"serializable claim:deh put:d delete:e put:h add:i=1", false},
};

enum event {
    NO_EVENT,
    LEADER_TRANSFER,
    LEADER_CRASH,
    SPLIT,
    MERGE,
    COLLECTION,
    LOST_REQUESTS,
    LOST_REPLIES,
    EVENTS
};
enum visitor { NOBODY, READER, WRITER, RETRY, STATUS, VISITORS };

#define SHAPES (sizeof(shapes) / sizeof(shapes[0]))
#define CASES (SHAPES * EVENTS * VISITORS * 2)
/* Prime to CASES: a few seeds in a row differ in every respect. */
#define STRIDE 119u
_Static_assert(CASES == 480, "README.md names the number");

struct crash_case {
    const struct shape *shape;
    enum event event;
    enum visitor visitor;
    bool kills;
};

struct sim_gate {
    struct list_node held; /* messages of one call each, as they arrived */
    uint32_t count;
    const struct sim_program *program;
};

static struct crash_case case_of(const struct sim *sim) {
    uint64_t number = sim->options.seed % CASES * STRIDE % CASES;
    return (struct crash_case){.shape = &shapes[number % SHAPES],
                               .event = (enum event)(number / SHAPES % EVENTS),
                               .visitor = (enum visitor)(number / SHAPES / EVENTS % VISITORS),
                               .kills = number >= CASES / 2};
}

static bool loses_messages(enum event event) {
    return event == LOST_REQUESTS || event == LOST_REPLIES;
}

void sim_crash_points_configure(struct sim *sim) {
    struct sim_config *config = &sim->config;
    config->members = 1;
    if (strstr(case_of(sim).shape->program, "claim") && case_of(sim).visitor != READER)
        config->claim_wait_ms = RANGE_CLAIM_TTL_US / 1000;
    config->delay_min_us = config->sync_us = 100;
    config->delay_max_us = 200;
    if (loses_messages(case_of(sim).event)) config->phase_timeout_us = PHASE_TIMEOUT_US;
    if (case_of(sim).event == COLLECTION) config->retention_ms = RETENTION_MS;
}

/* ---- the coordinator's messages ---- */

bool sim_crash_points_hold(struct sim *sim, const struct sim_message *message) {
    struct sim_gate *gate = sim->gate;
    uint32_t coordinator = sim->routers[COORDINATOR].host.index;
    if (!(message->kind == SIM_REQUESTS && message->from == coordinator) &&
        !(message->kind == SIM_REPLIES && message->to == coordinator))
        return false;
    if (gate->program->command.len == 0) return false; /* it still reads */
    struct decoder calls;
    struct slice call;
    ASSERT(range_frame_open(slice_from_buf(&message->frame), &calls) == STATUS_OK);
    while (range_frame_next(&calls, &call)) {
        struct sim_message *single = MEMORY_NEW(struct sim_message);
        *single = *message;
        single->frame = (struct buf){0};
        range_frame_begin(&single->frame);
        encode_u32(&single->frame, (uint32_t)call.len);
        buf_append(&single->frame, call);
        list_init(&single->in_backlog);
        list_push_back(&gate->held, &single->in_backlog);
        gate->count++;
    }
    return true;
}

/* The first one of any stream. */
static void deliver_one(struct sim *sim, struct sim_gate *gate) {
    struct list_node *drawn = gate->held.next;
    for (uint64_t skips = prng_below(&sim->prng, gate->count); skips > 0; skips--)
        drawn = drawn->next;
    const struct sim_message *stream = CONTAINER_OF(drawn, struct sim_message, in_backlog);
    LIST_FOR_EACH (node, &gate->held) {
        struct sim_message *message = CONTAINER_OF(node, struct sim_message, in_backlog);
        if (message->from != stream->from || message->to != stream->to) continue;
        list_remove(node);
        gate->count--;
        sim->messages_under_way++;
        sim_deliver(sim, message);
        return;
    }
}

static bool is_over(struct sim *sim) {
    return sim_programs_idle(sim) && sim_rules_routers_rest(sim);
}

static bool holds_or_is_over(struct sim *sim) {
    return sim->gate->count > 0 || is_over(sim);
}

/* False: the transaction has no more messages than that. */
static bool deliver(struct sim *sim, uint32_t count) {
    for (uint32_t i = 0;; i++) {
        sim_run_us(sim, ROUND_US);
        sim_run_until(sim, holds_or_is_over, "a coordinator goes on");
        if (sim->gate->count == 0) return false;
        if (i == count) return true;
        deliver_one(sim, sim->gate);
    }
}

/* ---- what happens between them ---- */

static void on_changed(void *ctx, const struct router_reply *reply) {
    *(int *)ctx = (int)reply->code;
}

static void ask_until_done(struct sim *sim, const struct router_request *request) {
    struct sim_router *router = &sim->routers[OTHER_ROUTER];
    for (int attempts = 0, code = -1; code != ROUTER_OK; attempts++) {
        if (attempts == 100)
            sim_broken(sim, "locks hold up no split, merge or transfer", "answer %d", code);
        code = -1;
        router_submit(router->router, request, sim_host_now_us(&router->host), on_changed, &code);
        sim_router_settle(router);
        while (code < 0)
            sim_run_us(sim, ROUND_US);
    }
}

static void change_ranges(struct sim *sim, enum router_op op, uint32_t key) {
    ask_until_done(sim, &(struct router_request){.op = op, .split_key = sim_program_key(key)});
    *(op == ROUTER_SPLIT ? &sim->life.splits : &sim->life.merges) += 1;
}

static void change_leaders(struct sim *sim, bool crashes) {
    if (crashes) {
        struct sim_host *host = &sim_rules_leader(sim, sim_some_range(sim))->host;
        sim_host_stop(host, SIM_END_CRASH);
        for (uint32_t i = 0; i < SIM_ROUTERS; i++) /* no stream outlives its machine unnoticed */
            sim_send(sim, SIM_STREAM_DOWN, host->index, sim->routers[i].host.index, SLICE_EMPTY,
                     NULL, 0);
        sim_run_us(sim, ROUND_US);
        sim_host_start(host);
    } else {
        SIM_EACH_RANGE(sim, slot, range_id) {
            uint64_t next = sim_rules_leader(sim, range_id)->node_id % sim->config.nodes + 1;
            ask_until_done(sim, &(struct router_request){
                                    .op = ROUTER_TRANSFER, .range_id = range_id, .to_node = next});
            sim->life.transfers_routed++;
        }
    }
    sim_run_until(sim, sim_rules_led, "ranges are led again");
}

/* Writes beside the transaction's keys give the safe points a reason to move. */
static void collect_garbage(struct sim *sim) {
    sim_program_start(sim, "write put:l", OTHER_ROUTER);
    sim_program_start(sim, "write put:f", OTHER_ROUTER);
    sim_program_start(sim, "write put:b", OTHER_ROUTER);
    sim_run_us(sim, 2 * RETENTION_MS * 1000);
}

/* Those of one node, or of all, for longer than the coordinator waits. The others pass. */
static void lose_messages(struct sim *sim, enum sim_message_kind kind) {
    uint32_t node = sim_rules_leader(sim, sim_some_range(sim))->host.index;
    bool all = sim_chance(sim, 300);
    for (uint64_t end_us = sim->now_us + 2 * PHASE_TIMEOUT_US; sim->now_us < end_us;) {
        LIST_FOR_EACH_SAFE (link, &sim->gate->held) {
            struct sim_message *message = CONTAINER_OF(link, struct sim_message, in_backlog);
            if (message->kind != kind || !(all || message->from == node || message->to == node))
                continue;
            list_remove(link);
            sim->gate->count--;
            sim_message_free(message);
        }
        while (sim->gate->count > 0)
            deliver_one(sim, sim->gate);
        sim_run_us(sim, ROUND_US);
    }
}

static bool other_router_rests(struct sim *sim) {
    struct router_view view;
    router_view(sim->routers[OTHER_ROUTER].router, &view);
    return view.outstanding == 0;
}

static void visit(struct sim *sim, enum visitor visitor, struct sim_program *program) {
    uint64_t began_us = sim->now_us;
    if (visitor == READER) sim_program_start(sim, "stale get:e", OTHER_ROUTER);
    if (visitor == READER) sim_program_start(sim, "read get:h", OTHER_ROUTER);
    if (visitor == READER) sim_program_start(sim, "serializable get:adeghi", OTHER_ROUTER);
    if (visitor == WRITER) sim_program_start(sim, rival, OTHER_ROUTER);
    if (visitor == RETRY) sim_program_resend(program, OTHER_ROUTER);
    if (visitor == STATUS) sim_program_ask_status(program, OTHER_ROUTER);
    sim_run_us(sim, ROUND_US);
    sim_run_until(sim, other_router_rests, "a silent coordinator holds nobody up");
    if (sim->now_us > began_us + VISIT_US_MAX + sim->config.claim_wait_ms * 1000)
        sim_broken(sim, "a silent coordinator holds nobody up for long", "%u ms",
                   (unsigned)((sim->now_us - began_us) / 1000));
}

/* ---- one point ---- */

static void run_alone(struct sim *sim, const char *text, uint32_t router) {
    sim_program_start(sim, text, router);
    sim_run_until(sim, is_over, "every request comes to an end");
}

static void check_outcome(struct sim *sim, const struct crash_case *play,
                          struct sim_program *program) {
    bool persists = !play->kills && !loses_messages(play->event);
    bool undisturbed = play->visitor == NOBODY && play->event == NO_EVENT;
    bool is_told = program->txn.mode != SERIAL_ANONYMOUS || undisturbed;
    bool may_abort = play->shape->refused || play->visitor == WRITER || play->visitor == STATUS ||
                     play->event == COLLECTION || program->first;
    if (persists && is_told &&
        (program->txn.end == SERIAL_OPEN || (program->txn.end == SERIAL_ABORTED && !may_abort)))
        sim_broken(sim, "a coordinator that lives sees its request through", "#%u",
                   program->txn.number);
    if (persists) sim_run_until(sim, sim_rules_unlocked, "a coordinator that lives leaves no lock");
    if (persists)
        sim_run_until(sim, sim_rules_records_ended, "a coordinator that lives ends its records");
    sim_program_ask_status(program, OTHER_ROUTER);
    sim_run_until(sim, is_over, "a status is told");
    sim_program_resend(program, COORDINATOR);
    run_alone(sim, "read get:abcdefghi", OTHER_ROUTER);
}

/* False: it was the last one. */
static bool play_point(struct sim *sim, const struct crash_case *play, uint32_t point) {
    struct sim_host *coordinator = &sim->routers[COORDINATOR].host;
    uint32_t cut = SIM_PROGRAM_RANGE_KEYS * (uint32_t)prng_between(&sim->prng, 1, 2);
    if (play->event == SPLIT)
        cut -= (uint32_t)prng_between(&sim->prng, 1, SIM_PROGRAM_RANGE_KEYS - 1);
    run_alone(sim, setup, COORDINATOR);
    struct sim_program *program = sim_program_start(sim, play->shape->program, COORDINATOR);
    struct sim_gate gate = {.program = program};
    program->passive = true;
    if (program->txn.mode == SERIAL_SERIALIZABLE && play->visitor == RETRY)
        sim_program_allow_reruns(program);
    list_init(&gate.held);
    sim->gate = &gate;
    bool more = deliver(sim, point);
    sim_note(sim, "#%u after %u messages: event %d, visitor %d", program->txn.number, point,
             (int)play->event, (int)play->visitor);
    if (play->kills) sim_host_stop(coordinator, SIM_END_KILL);
    if (play->event == LEADER_TRANSFER || play->event == LEADER_CRASH)
        change_leaders(sim, play->event == LEADER_CRASH);
    if (play->event == SPLIT) change_ranges(sim, ROUTER_SPLIT, cut);
    if (play->event == MERGE) change_ranges(sim, ROUTER_MERGE, cut);
    if (play->event == COLLECTION) collect_garbage(sim);
    if (loses_messages(play->event))
        lose_messages(sim, play->event == LOST_REQUESTS ? SIM_REQUESTS : SIM_REPLIES);
    visit(sim, play->visitor, program);
    sim->gate = NULL;
    while (gate.count > 0)
        deliver_one(sim, &gate);
    if (play->kills) sim_host_start(coordinator);
    sim_run_until(sim, is_over, "every request comes to an end");
    check_outcome(sim, play, program);
    if (play->event == SPLIT) change_ranges(sim, ROUTER_MERGE, cut);
    if (play->event == MERGE) change_ranges(sim, ROUTER_SPLIT, cut);
    sim->life.crash_points++;
    return more;
}

/* ---- a stalled range ---- */

/* The coordinator does not get through to one range. */
struct stalled_range {
    uint64_t range_id;
    enum sim_message_kind lost; /* if its replies are, all parts are locked */
    bool loses_heartbeats;      /* so that a recovery races with the coordinator */
    bool spares_prewrites;
};

static bool is_lost(const struct sim *sim, const struct stalled_range *stall,
                    const struct sim_message *message) {
    struct arena arena = {0};
    struct range_descriptor descriptor = {0};
    struct range_request request = {0};
    struct range_reply reply = {0};
    struct decoder calls;
    struct slice call;
    ASSERT(range_frame_open(slice_from_buf(&message->frame), &calls) == STATUS_OK);
    ASSERT(range_frame_next(&calls, &call));
    bool asks = message->kind == SIM_REQUESTS;
    enum status status = asks ? range_request_decode(call, &arena, &request)
                              : range_reply_decode(call, &arena, &descriptor, &reply);
    ASSERT(status == STATUS_OK);
    struct txn_command command = {0};
    if (asks && request.kind == RANGE_WRITE)
        ASSERT(txn_command_decode(request.command, &arena, &command) == STATUS_OK);
    bool heartbeat = command.part && (command.part->phase == TXN_HEARTBEAT ||
                                      command.part->phase == TXN_HEARTBEATS);
    bool spared = stall->spares_prewrites && command.part && command.part->phase == TXN_PREWRITE;
    range_descriptor_done(&descriptor);
    arena_done(&arena);
    const struct idmap_node *attempt = idmap_get(&sim->routers[COORDINATOR].router->attempts,
                                                 asks ? request.call_id : reply.call_id);
    if (!attempt) return true;
    const struct router_part *part = CONTAINER_OF(attempt, struct router_part, attempt);
    if (heartbeat) return stall->loses_heartbeats;
    return !spared && message->kind == stall->lost && part->range_id == stall->range_id;
}

static void run_stalled(struct sim *sim, const struct stalled_range *stall, uint64_t until_us) {
    while (sim->now_us < until_us) {
        LIST_FOR_EACH_SAFE (link, &sim->gate->held) {
            struct sim_message *message = CONTAINER_OF(link, struct sim_message, in_backlog);
            if (!is_lost(sim, stall, message)) continue;
            list_remove(link);
            sim->gate->count--;
            sim_message_free(message);
        }
        for (uint32_t count = sim->gate->count; count > 0; count--)
            deliver_one(sim, sim->gate);
        sim_run_us(sim, ROUND_US);
    }
}

static uint64_t range_of(const struct sim *sim, struct slice key) {
    uint64_t range_id = 0, leader_node = 0;
    ASSERT(router_locate(sim->routers[COORDINATOR].router, key, &range_id, &leader_node));
    return range_id;
}

static void require_unlocked(struct sim *sim, struct slice key, const char *when) {
    uint64_t range_id = range_of(sim, key);
    const struct range_replica *leader = sim_replica_on(sim_rules_leader(sim, range_id), range_id);
    struct arena arena = {0};
    struct txn_lock lock;
    if (txn_locks_find(leader->worker->locks, key, &(struct txn_lock_filter){0}, &arena, &lock))
        sim_broken(sim, "a stalled range keeps no key of another range locked", "%s", when);
    arena_done(&arena);
}

/* The key beside the locked one is written, and read from any replica. */
static void check_neighbour(struct sim *sim, const struct stalled_range *stall) {
    const struct sim_program *writer = sim_program_start(sim, "write put:b", OTHER_ROUTER);
    /* A follower hears of the commit with a heartbeat, gathers commands for half a second, and
     * applies them a tick later. */
    run_stalled(sim, stall, sim->now_us + (SIM_SECOND_US / 2) + (SIM_SECOND_US / 8));
    const struct sim_program *reader = sim_program_start(sim, "stale get:b", OTHER_ROUTER);
    run_stalled(sim, stall, sim->now_us + SIM_SECOND_US / 4);
    if (writer->txn.commit_ts == 0 || reader->txn.steps[0].rows[1].version != writer->txn.commit_ts)
        sim_broken(sim, "a lock holds back only those who read its keys", "#%u",
                   reader->txn.number);
}

static void play_stall(struct sim *sim) {
    static const char *const programs[] = {"write add:a=1 escrow:e=1 put:i",
                                           "anonymous escrow:a=1 add:e=1 put:i",
                                           "serializable get:a put:a put:e put:i"};
    const struct slice healthy = sim_program_key(0);
    const uint64_t patience_us =
        ROUTER_STALL_ATTEMPT_TIMEOUTS * sim->routers[COORDINATOR].router->config.attempt_timeout_us;
    run_alone(sim, setup, COORDINATOR);
    struct sim_program *program =
        sim_program_start(sim, programs[prng_below(&sim->prng, 3)], COORDINATOR);
    struct sim_gate gate = {.program = program};
    list_init(&gate.held);
    sim->gate = &gate;
    sim_run_until(sim, holds_or_is_over, "a coordinator goes on");
    const uint64_t began_us = sim->now_us;
    struct stalled_range stall = {.range_id = range_of(sim, sim_program_key(8)),
                                  .lost = sim_chance(sim, 500) ? SIM_REQUESTS : SIM_REPLIES,
                                  .loses_heartbeats = sim_chance(sim, 500)};
    if (stall.range_id == range_of(sim, slice_from_buf(&program->anchor)))
        stall.range_id = range_of(sim, sim_program_key(4));
    run_stalled(sim, &stall, began_us + 4 * ROUND_US);
    check_neighbour(sim, &stall);
    run_stalled(sim, &stall, began_us + patience_us - prng_below(&sim->prng, 300000));
    sim_program_start(sim, "read get:a", OTHER_ROUTER);
    run_stalled(sim, &stall, began_us + 2 * patience_us + SIM_SECOND_US / 2);
    require_unlocked(sim, healthy, "while its client waits");
    sim_program_start(sim, "write put:a put:e put:i", COORDINATOR);
    run_stalled(sim, &stall, sim->now_us + patience_us / 4);
    require_unlocked(sim, healthy, "by the next write");
    sim->gate = NULL;
    while (gate.count > 0)
        deliver_one(sim, &gate);
    sim_run_until(sim, is_over, "a write goes on when its stalled range is back");
    run_alone(sim, "read get:abcdefghi", OTHER_ROUTER);
}

/* ---- in the end ---- */

/* One pass of a node, as if a day had gone by. */
static void collect_records(struct sim *sim, const struct sim_node *node) {
    struct sim_router *router = &sim->routers[OTHER_ROUTER];
    struct router_record_gc *gc = router_record_gc_new(router->router, node->host.engine, 0);
    do {
        if (router_record_gc_due(gc, sim_host_now_us(&router->host))) {
            router_record_gc_read(gc);
            router_record_gc_go_on(gc, sim_host_now_us(&router->host));
        }
        sim_router_settle(router);
        sim_run_us(sim, RECORD_GC_TICK_US);
    } while (router_record_gc_busy(gc));
    router_record_gc_free(gc);
}

struct early_parts {
    struct slice anchor;
    uint32_t count;
};

static void count_early_part(void *ctx, const struct txn_open_record *record) {
    struct early_parts *parts = ctx;
    parts->count += slice_equal(record->anchor, parts->anchor);
}

static void require_released_early(const struct sim_node *node, const struct sim_program *program,
                                   const char *rule) {
    struct early_parts parts = {.anchor = slice_from_buf(&program->anchor)};
    struct buf cursor = {0};
    ASSERT(txn_open_records_scan(node->host.engine, STORAGE_LOCK, &cursor, UINT32_MAX,
                                 count_early_part, &parts) == STATUS_OK);
    buf_done(&cursor);
    if (parts.count != 2) sim_broken(program->sim, rule, "%u of 2 parts", parts.count);
}

/* The rules read the engine of one node, whose followers must not gather meanwhile. */
static void keep_up(struct sim_node *node) {
    for (uint32_t i = 0; i < node->host.sim->config.workers; i++)
        LIST_FOR_EACH (at, &range_store_worker(node->store, i)->all)
            (void)range_apply_keep_up(CONTAINER_OF(at, struct range_replica, in_all));
}

/* The anchor's range has no write, so no lock holds the collection of records back. */
static void play_hand_over(struct sim *sim) {
    struct sim_host *coordinator = &sim->routers[COORDINATOR].host;
    run_alone(sim, setup, COORDINATOR);
    struct sim_program *program =
        sim_program_start(sim, "serializable claim:ae put:a put:e", COORDINATOR);
    program->request_id[1] = 'l';
    struct sim_gate gate = {.program = program};
    const struct stalled_range stall = {.range_id =
                                            range_of(sim, slice_from_text(program->request_id)),
                                        .lost = SIM_REQUESTS,
                                        .spares_prewrites = true};
    list_init(&gate.held);
    sim->gate = &gate;
    sim_run_until(sim, holds_or_is_over, "a coordinator goes on");
    keep_up(sim->nodes);
    run_stalled(sim, &stall, sim->now_us + SIM_SECOND_US / 4);
    sim_host_stop(coordinator, SIM_END_KILL);
    sim->gate = NULL;
    for (struct list_node *link; (link = list_pop_front(&gate.held));)
        sim_message_free(CONTAINER_OF(link, struct sim_message, in_backlog));
    require_released_early(sim->nodes, program, "keys are handed over without the anchor");
    collect_records(sim, sim->nodes);
    require_released_early(sim->nodes, program,
                           "an early release is kept until the anchor decides");
    sim_host_start(coordinator);
    if (sim_chance(sim, 500)) sim_program_ask_status(program, OTHER_ROUTER);
    run_alone(sim, "read get:abcdefghi", OTHER_ROUTER);
}

static void check_records_end(struct sim *sim) {
    sim_orphans_start(sim);
    sim_run_until(sim, sim_rules_unlocked, "locks end though nobody meets them");
    for (uint32_t pass = 0; !sim_rules_records_ended(sim); pass++) {
        if (pass == RECORD_GC_PASSES_MAX)
            sim_broken(sim, "the records of a dead coordinator end", "not in %u passes", pass);
        collect_records(sim, &sim->nodes[pass % sim->config.nodes]);
    }
}

void sim_crash_points_run(struct sim *sim) {
    const struct crash_case play = case_of(sim);
    for (uint32_t point = 0; play_point(sim, &play, point); point++)
        if (point == POINTS_MAX)
            sim_broken(sim, "a transaction takes few messages", "more than %u", POINTS_MAX);
    play_stall(sim);
    play_hand_over(sim);
    check_records_end(sim);
}
