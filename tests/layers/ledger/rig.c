#include "tests/layers/ledger/rig.h"

#include "base/access/access_change.h"
#include "base/containers/heap.h"
#include "layers/ledger/calls/batch.h"
#include "layers/ledger/check/check.h"
#include "layers/ledger/jobs/expirer.h"
#include "layers/ledger/rows/catalog_requests.h"
#include "layers/ledger/rows/keys.h"
#include "layers/ledger/rows/protection.h"
#include "range/deadlines.h"
#include "tests/range/harness/solo.h"
#include "txn/safeguards.h"

#define START_US (UINT64_C(1798761600) * SOLO_SECOND_US)
#define TIMEOUT_US (10 * SOLO_SECOND_US)

/* They part the accounts, the amounts of Ada's, the sections, the transfers, and other data. */
static const char *const range_starts[] = {
    "", (RIG_PREFIX "a:ada/held"), (RIG_PREFIX "a:bob/"), (RIG_PREFIX "d:bob"), (RIG_PREFIX "t:8"),
    "a"};

struct rig rig;

struct hanging_write {
    struct heap_node by_deadline;
    router_done_fn *done;
    void *ctx;
};

static struct state {
    struct router *router;
    struct range_session session;
    struct buf replies; /* frames on their way to the router */
    struct access_policy *policy;
    struct ledger_memory *memory;
    struct ledger_expirer *expirer;
    struct heap hanging;
    uint64_t seed;
    uint32_t open; /* calls and raw requests */
    struct ledger_call *paused;
    uint64_t resume_us;
} state;

/* ---- between the router and the store ---- */

static enum status pass_requests(void *ctx, uint64_t node_id, struct slice frame) {
    return node_id == 1 ? range_store_requests(solo.store, &state.session, frame)
                        : STATUS_UNAVAILABLE;
}

static void keep_replies(struct range_session *session, struct slice frame) {
    encode_bytes(&state.replies, frame);
}

static void ignore_lack(void *ctx, const struct router_lack *lack) {
    /* The router has the whole map, which never changes. */
}

/* Until nothing more happens; time stands still. */
static void settle(void) {
    for (;;) {
        router_tick(state.router, solo.now_us);
        router_flush(state.router, solo.now_us);
        solo_settle();
        if (state.replies.len == 0) return;
        struct decoder frames = decoder_make(solo_keep(&state.replies));
        while (!decoder_finished(&frames))
            ASSERT(router_replies(state.router, 1, decode_bytes(&frames), solo.now_us) ==
                   STATUS_OK);
    }
}

static void time_out_writes(uint64_t until_us) {
    while (state.hanging.count > 0 && heap_min(&state.hanging)->key <= until_us) {
        const struct hanging_write *write =
            CONTAINER_OF(heap_pop(&state.hanging), struct hanging_write, by_deadline);
        write->done(write->ctx,
                    &(struct router_reply){ROUTER_TIMEOUT, .text = SLICE_LITERAL("timed out")});
    }
}

static void tick(void) {
    struct ledger_call *paused = state.paused;
    solo_run_us(SOLO_TICK_US);
    time_out_writes(solo.now_us);
    if (paused && state.resume_us <= solo.now_us) {
        state.paused = NULL;
        ledger_call_resume(paused);
    }
    settle();
}

void rig_await(void) {
    const uint64_t end_us = solo.now_us + 2 * TIMEOUT_US;
    for (settle(); state.open > 0; tick())
        ASSERT_CMP(solo.now_us, <, end_us);
}

void rig_wait_ms(uint64_t ms, bool with_expirer) {
    uint64_t turn_us = 0;
    for (const uint64_t end_us = solo.now_us + ms * 1000; solo.now_us < end_us; tick())
        if (with_expirer && turn_us <= solo.now_us)
            turn_us = ledger_expirer_turn(state.expirer, solo.store);
}

uint64_t rig_now_ts(void) {
    return solo.next_ts++;
}

/* ---- calls ---- */

struct lost_answer {
    router_done_fn *done;
    void *ctx;
};

static void lose_answer(void *ctx, const struct router_reply *reply) {
    const struct lost_answer *lost = ctx;
    lost->done(lost->ctx,
               &(struct router_reply){ROUTER_UNKNOWN, .text = SLICE_LITERAL("contact was lost")});
}

static uint64_t now_us(void *ctx) {
    return solo.now_us;
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    router_open_rows_submit(&ledger_catalog_rows, state.router, request, solo.now_us, done,
                            done_ctx);
}

static void submit_for_expirer(void *ctx, const struct router_request *request,
                               router_done_fn *done, void *done_ctx) {
    rig.expirer_requests++;
    if (rig.unwritable.len == 0 || request->op != ROUTER_WRITE ||
        !slice_has_prefix(request->command->ops->key, rig.unwritable)) {
        submit(ctx, request, done, done_ctx);
        return;
    }
    struct hanging_write *write = arena_alloc(&rig.arena, sizeof(*write));
    *write = (struct hanging_write){.done = done, .ctx = done_ctx};
    heap_push(&state.hanging, &write->by_deadline, request->deadline_us);
}

static void submit_for_call(void *ctx, const struct router_request *request, router_done_fn *done,
                            void *done_ctx) {
    const struct rig_call *call = ctx;
    struct router_request named = *request;
    named.user = call->user;
    named.account = call->account;
    if (rig.before_request) rig.before_request(request);
    if (request->op != ROUTER_WRITE || call->loss == RIG_LOSES_NOTHING) {
        submit(NULL, &named, done, done_ctx);
        return;
    }
    struct lost_answer *lost = arena_alloc(&rig.arena, sizeof(*lost));
    *lost = (struct lost_answer){done, done_ctx};
    if (call->loss == RIG_LOSES_ANSWER)
        submit(NULL, &named, lose_answer, lost);
    else
        lose_answer(lost, NULL);
}

static void pause_call(void *ctx, struct ledger_call *call, uint64_t pause_us) {
    ASSERT(!state.paused);
    state.paused = call;
    state.resume_us = solo.now_us + pause_us;
}

static void on_answer(void *ctx, const struct ledger_reply *reply) {
    const struct rig_call *call = ctx;
    state.open--;
    call->done(call->ctx, reply);
}

void rig_submit(struct rig_call *call) {
    const struct ledger_env env = {state.memory,
                                   {call, submit_for_call, now_us},
                                   pause_call,
                                   .user = call->user,
                                   .clock = solo.store->clock};
    call->request.deadline_us = solo.now_us + TIMEOUT_US;
    state.open++;
    if (call->outcome)
        ledger_submit_batch(&env, &call->request,
                            (struct ledger_batch_events){call->outcome, on_answer}, call);
    else
        ledger_submit(&env, &call->request, on_answer, call);
}

void rig_forget(void) {
    ledger_memory_free(state.memory);
    state.memory = ledger_memory_new(++state.seed);
}

/* ---- raw rows ---- */

struct awaited {
    router_done_fn *done;
    void *ctx;
};

static void on_awaited(void *ctx, const struct router_reply *reply) {
    const struct awaited *awaited = ctx;
    state.open--;
    awaited->done(awaited->ctx, reply);
}

static void submit_awaited(void *ctx, const struct router_request *request, router_done_fn *done,
                           void *done_ctx) {
    struct awaited *awaited = arena_alloc(&rig.arena, sizeof(*awaited));
    *awaited = (struct awaited){done, done_ctx};
    state.open++;
    submit(NULL, request, on_awaited, awaited);
}

struct router_port rig_port(void) {
    return (struct router_port){NULL, submit_awaited, now_us};
}

static void on_written(void *ctx, const struct router_reply *reply) {
    ASSERT(reply->code == ROUTER_OK && reply->outcome->result == TXN_DONE);
    state.open--;
}

static void write_raw(struct txn_op op) {
    txn_op_consent(&op);
    const struct txn_command command = {.op_count = 1, .ops = &op};
    state.open++;
    submit(NULL, &(struct router_request){ROUTER_WRITE, .command = &command}, on_written, NULL);
}

void rig_put(struct slice key, struct slice value) {
    write_raw((struct txn_op){TXN_OP_PUT, .key = key, .value = value});
}

void rig_delete(struct slice key) {
    write_raw((struct txn_op){TXN_OP_DELETE, .key = key});
}

struct scan {
    struct router_request request;
    struct rig_rows found;
    bool more;
};

static void on_rows(void *ctx, const struct router_reply *page) {
    struct scan *scan = ctx;
    struct rig_rows *found = &scan->found;
    ASSERT_CMP(page->code, ==, ROUTER_OK);
    struct range_row *rows =
        ARENA_NEW_ARRAY(&rig.arena, struct range_row, found->count + page->row_count + 1);
    for (uint32_t i = 0; i < found->count; i++)
        rows[i] = found->rows[i];
    for (uint32_t i = 0; i < page->row_count; i++)
        rows[found->count++] =
            (struct range_row){.key = arena_copy(&rig.arena, page->rows[i].key),
                               .value = arena_copy(&rig.arena, page->rows[i].value),
                               .version = page->rows[i].version};
    found->rows = rows;
    scan->more = page->more;
    if (page->more) scan->request.start = arena_copy(&rig.arena, page->resume);
    state.open--;
}

struct rig_rows rig_scan(struct slice prefix) {
    struct scan scan = {{ROUTER_SCAN, .start = prefix}};
    if (prefix.len > 0) scan.request.end = ledger_span_of(&rig.arena, prefix).end;
    do {
        state.open++;
        submit(NULL, &scan.request, on_rows, &scan);
        rig_await();
    } while (scan.more);
    return scan.found;
}

static void note_finding(void *ctx, const struct ledger_finding *finding) {
    *(unsigned *)ctx |= 1U << finding->damage;
}

unsigned rig_check(void) {
    unsigned damages = 0;
    const struct rig_rows all = rig_scan(SLICE_LITERAL(RIG_PREFIX));
    struct ledger_check *check = ledger_check_new(&(struct ledger_check_config){
        .ledger = SLICE_LITERAL(RIG_LEDGER), .found = note_finding, .ctx = &damages});
    do {
        for (uint32_t i = 0; i < all.count; i++)
            ledger_check_row(check, &all.rows[i]);
    } while (!ledger_check_end_pass(check));
    ledger_check_free(check);
    return damages;
}

/* ---- life ---- */

static void add_user(struct slice name, uint32_t permissions) {
    const struct access_change changes[] = {{.kind = ACCESS_USER_ADD, .user = name},
                                            {.kind = ACCESS_ROLE_ADD, .role = name},
                                            {.kind = ACCESS_USER_GRANT, .user = name, .role = name},
                                            {.kind = ACCESS_ROLE_GRANT,
                                             .role = name,
                                             .prefix = SLICE_LITERAL(RIG_PREFIX),
                                             .permissions = permissions}};
    struct buf error = {0};
    for (size_t i = 0; i < COUNT_OF(changes); i++)
        ASSERT(access_policy_change(&state.policy, &changes[i], &error) == STATUS_OK);
    range_store_set_policy(solo.store, state.policy);
}

static void create_ranges(size_t count) {
    struct router_range ranges[COUNT_OF(range_starts)];
    for (size_t i = 0; i < count; i++) {
        solo_create(i + 1, range_starts[i], i + 1 < count ? range_starts[i + 1] : "", true);
        solo_settle();
        ranges[i] = (struct router_range){solo_replica(i + 1)->descriptor, .leader_node = 1};
    }
    router_set_ranges(state.router, ranges, count, solo.now_us);
}

void rig_start(enum rig_layout layout) {
    solo_init();
    solo.now_us = START_US;
    solo.config.protected_prefix = &ledger_protected_prefix;
    ASSERT(solo_open() == STATUS_OK);
    range_deadlines_set_filter(solo.store, ledger_deadlines_of_key);
    rig = (struct rig){0};
    state = (struct state){
        .router = router_new(
            &(struct router_config){.seed = 1, .protected_prefix = &ledger_protected_prefix},
            &(struct router_io){NULL, pass_requests, ignore_lack}),
        .session = {keep_replies, solo.session.retain, solo.session.release},
        .policy = access_policy_new(),
        .expirer = ledger_expirer_new(&(struct router_port){NULL, submit_for_expirer, now_us},
                                      solo.store->clock, 0)};
    router_set_cluster_version(state.router, CLUSTER_VERSION_NEWEST);
    router_set_near_node(state.router, 1);
    create_ranges(layout == RIG_ONE_RANGE ? 1 : COUNT_OF(range_starts));
    add_user(SLICE_LITERAL("reader"), ACCESS_READ);
    add_user(SLICE_LITERAL("clerk"), ACCESS_LEDGER);
    rig_forget();
}

void rig_stop(void) {
    ledger_expirer_free(state.expirer);
    router_free(state.router);
    time_out_writes(UINT64_MAX);
    heap_done(&state.hanging);
    ledger_memory_free(state.memory);
    access_policy_unref(state.policy);
    solo_done();
    buf_done(&state.replies);
    arena_done(&rig.arena);
}
