/* Beside what serial.c checks in the end:
 *
 *   all answers about one request agree: the first, those to its copies, and those of Status
 *   a write that was told "nothing was changed" never commits
 *   a write without a request id is done once at most, and so is one of the attempts under an id
 *   without faults every request is decided at the first asking, and soon */
#include "tests/sim/clients/programs.h"

#include <inttypes.h>
#include <stdio.h>

#include "router/core/core.h"
#include "storage/mvcc.h"
#include "tests/sim/rules/rules.h"
#include "txn/number.h"
#include "txn/reserved.h"

#define RETRY_US 20000u
#define WITNESSES_AT_ONCE 16u
#define CALL_US (20 * SIM_SECOND_US)
/* A copy of a request may be on its way for so long after its router has given it up. */
#define STRAGGLER_US (3 * SIM_SECOND_US)

_Static_assert(SERIAL_OWN_VERSION == ROUTER_TXN_OWN_VERSION, "versions are kept as they are told");

struct call {
    struct sim_program *program;
    uint64_t due_us; /* 0: it may fail, and take any time */
    router_done_fn *done;
    void *ctx;
    bool gives_way; /* to higher priorities: it is a write of several ranges */
    bool commits;   /* an interactive transaction, for the first time */
    bool keeps_interval;
    bool waits_behind_fence; /* for a key, while it holds an interval */
    uint32_t router;
    uint64_t begun_us, standoff_us; /* the latter as of then */
};

/* Behind what other clients scan. */
struct slice sim_program_key(uint32_t key) {
    static const char *const names[SERIAL_KEYS + 1] = {"wa", "wb", "wc", "wd", "we", "wf", "wg",
                                                       "wh", "wi", "wj", "wk", "wl", "wm"};
    ASSERT_CMP(key, <=, SERIAL_KEYS);
    return slice_from_text(names[key]);
}

/* A bit for each key before this one. */
static uint32_t keys_before(struct slice name) {
    uint32_t key = 0;
    while (key < SERIAL_KEYS && slice_compare(sim_program_key(key), name) < 0)
        key++;
    return (1u << key) - 1;
}

static void require(const struct sim_program *program, bool holds, const char *rule) {
    if (holds) return;
    struct buf text = {0};
    serial_print(&text, &program->txn);
    sim_broken(program->sim, rule, "%.*s", (int)text.len, (const char *)text.data);
}

static void raise_to(uint64_t *ts, uint64_t other) {
    if (*ts < other) *ts = other;
}

static bool may_be_forgotten(const struct sim *sim, uint64_t ts) {
    uint64_t retention_ts = sim->config.retention_ms << MVCC_TS_COUNTER_BITS;
    return retention_ts > 0 && ts + retention_ts < sim->rules->last_timestamp;
}

/* ---- calls ---- */

static bool lies_in_one_range(struct sim *sim, const struct txn_command *command) {
    SIM_EACH_RANGE(sim, slot, range_id) {
        const struct sim_node *node = sim_rules_leader(sim, range_id);
        if (!node) continue;
        const struct range_descriptor *range = &sim_replica_on(node, range_id)->descriptor;
        if (txn_command_within(command, slice_from_buf(&range->start), slice_from_buf(&range->end)))
            return true;
    }
    return false;
}

static void note_traffic(const struct sim_program *program) {
    for (enum txn_priority other = 0; other <= TXN_PRIORITY_HIGH; other++)
        if (txn_age(program->priority, 0) < txn_age(other, 0))
            program->sim->programs->outranked_us[other] = program->sim->now_us;
}

/* Nothing is promised to a transaction while a higher priority has traffic (docs/transactions.md).
 * Its time runs from the end of that. Nor does the time count in which the holder of an interval
 * has waited in vain for a key, whose holder was probably waiting for it. */
static bool is_in_time(const struct call *call) {
    const struct sim *sim = call->program->sim;
    uint64_t outranked_us = sim->programs->outranked_us[call->program->priority];
    return sim->now_us <= call->due_us + (sim->programs->standoff_us - call->standoff_us) ||
           (call->gives_way && sim->now_us <= outranked_us + sim->programs->patience_us);
}

/* Now and then the answer to a commit is lost on its way from the router. */
static void pass_answer(const struct call *call, const struct router_reply *reply) {
    struct sim_program *program = call->program;
    struct sim *sim = program->sim;
    if (call->commits && reply->code == ROUTER_OK) {
        const struct slice written = reply->outcome->detail;
        const bool names_key = reply->outcome->result == TXN_REFUSED_GUARD && written.len > 0;
        program->written_key = names_key ? keys_before(written) + 1 : 0;
        if (program->varies && sim_chance(sim, 100)) {
            sim->life.programs_unanswered++;
            call->done(call->ctx, &(struct router_reply){.code = ROUTER_UNKNOWN});
            return;
        }
    }
    call->done(call->ctx, reply);
}

static void on_call(void *ctx, const struct router_reply *reply) {
    struct call call = *(struct call *)ctx;
    struct sim *sim = call.program->sim;
    memory_free(ctx);
    sim->programs->calls--;
    call.program->calls--;
    call.program->active_us = sim->now_us;
    note_traffic(call.program);
    sim_trace(sim, UINT64_C(19) << 40 | reply->code, SLICE_EMPTY);
    if (reply->code != ROUTER_OK)
        sim_note(sim, "#%u hears %d: %.*s", call.program->txn.number, (int)reply->code,
                 (int)reply->text.len, reply->text.len ? (const char *)reply->text.data : "");
    if (call.waits_behind_fence && reply->code == ROUTER_OK && reply->as_of == 0 &&
        reply->rows[0].version == RANGE_CLAIM_WAITING)
        sim->programs->standoff_us += sim->now_us - call.begun_us;
    bool decided = reply->code == ROUTER_OK || reply->code == ROUTER_INVALID;
    require(call.program, call.due_us == 0 || (decided && is_in_time(&call)),
            "without faults a request is decided soon");
    if (call.keeps_interval && reply->code == ROUTER_OK)
        sim->programs->claimed_us[call.router] = sim->routers[call.router].router->now_us;
    pass_answer(&call, reply);
}

static bool claims_interval(const struct router_request *request, enum range_claim_action action) {
    return request->op == ROUTER_SCAN && request->claim && request->claim->action == action;
}

static void submit_to(struct sim_program *program, uint32_t index, struct router_request request,
                      router_done_fn *done, void *ctx) {
    struct sim *sim = program->sim;
    struct sim_router *router = &sim->routers[index];
    uint64_t patience_us = sim->programs->patience_us, timeout_us = CALL_US;
    struct call *call = MEMORY_NEW(struct call);
    *call = (struct call){program, patience_us ? sim->now_us + patience_us : 0, done, ctx};
    call->gives_way =
        patience_us > 0 && request.op == ROUTER_WRITE && !lies_in_one_range(sim, request.command);
    call->commits =
        request.op == ROUTER_WRITE && program->interactive && ctx == program->interactive;
    call->keeps_interval = claims_interval(&request, RANGE_CLAIM_ACQUIRE) ||
                           claims_interval(&request, RANGE_CLAIM_RENEW);
    call->waits_behind_fence = request.op == ROUTER_GET && request.claim &&
                               request.claim->action == RANGE_CLAIM_ACQUIRE &&
                               router_txn_view(program->interactive).intervals.count > 0;
    call->router = index;
    call->begun_us = sim->now_us;
    call->standoff_us = sim->programs->standoff_us;
    note_traffic(program);
    sim->programs->calls++;
    program->calls++;
    const bool is_lost = claims_interval(&request, RANGE_CLAIM_RELEASE) && !sim->config.faultless &&
                         sim_chance(sim, 100);
    if (!router->host.up || router->host.paused || is_lost) {
        on_call(call, &(struct router_reply){.code = ROUTER_UNAVAILABLE});
        return;
    }
    /* A lock for update whose release is lost makes others wait until it expires. */
    if (!(request.claim && sim->config.faultless) &&
        sim_chance(sim, sim->programs->hasty_per_mille)) {
        timeout_us =
            sim_around(sim, 4000u << prng_below(&sim->prng, sim->config.faultless ? 3 : 10));
        call->due_us = 0;
    }
    uint64_t host_us = sim_host_now_us(&router->host);
    request.priority = program->priority;
    request.deadline_us = sim_deadline_us(router, timeout_us);
    router_submit_narrowed(router->router, &request, host_us, on_call, call);
    sim_router_settle(router);
}

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct sim_program *program = ctx;
    bool commits = request->op == ROUTER_WRITE && program->next_step == program->txn.step_count;
    if (commits && program->command.len == 0) {
        txn_command_encode(&program->command, request->command);
        program->may_commit++;
    }
    const bool is_interval_claim = request->op == ROUTER_SCAN && request->claim;
    submit_to(program, is_interval_claim ? program->fence_router : program->router, *request, done,
              done_ctx);
}

static uint64_t now_us(void *ctx) {
    const struct sim_program *program = ctx;
    return program->sim->now_us;
}

static struct router_port port_of(struct sim_program *program) {
    return (struct router_port){.ctx = program, .submit = submit, .now_us = now_us};
}

static void go_on_after(struct sim_program *program, uint64_t pause_us) {
    struct sim *sim = program->sim;
    sim_timer_start(sim, &program->timer, sim->now_us + sim_around(sim, pause_us));
}

/* ---- outcomes ---- */

static void stop_running(struct sim_program *program) {
    if (program->running) program->sim->programs->running--;
    program->running = false;
}

static void settle_request(struct sim_program *program, enum serial_end end, uint64_t commit_ts) {
    struct sim_program *first = program->first;
    require(program,
            first->request.end == SERIAL_OPEN ||
                (first->request.end == end && first->request.commit_ts == commit_ts),
            "the attempts under one request id have one outcome");
    first->request.end = end;
    first->request.commit_ts = commit_ts;
}

static void settle(struct sim_program *program, enum serial_end end, uint64_t commit_ts) {
    struct sim *sim = program->sim;
    struct serial_txn *txn = &program->txn;
    if (txn->end != SERIAL_OPEN) {
        require(program, txn->end == end && txn->commit_ts == commit_ts,
                "all answers about a request agree");
        return;
    }
    if (program->first && commit_ts > 0) {
        settle_request(program, end, commit_ts);
        program->first->request.done = true;
    }
    txn->end = end;
    txn->commit_ts = commit_ts;
    txn->ceiling_ts = sim->rules->last_timestamp;
    stop_running(program);
    sim->life.programs_committed += commit_ts > 0;
    raise_to(&sim->programs->newest_ts, commit_ts);
    for (uint32_t key = 0, written = serial_written(txn); key < SERIAL_KEYS; key++)
        if (written >> key & 1) raise_to(&sim->programs->key_ts[key], commit_ts);
    struct buf text = {0};
    serial_print(&text, txn);
    sim_note(sim, "%.*s", (int)text.len, (const char *)text.data);
    buf_done(&text);
}

static void blame(struct sim_program *program, enum txn_result refusal, uint32_t steps) {
    struct serial_txn *txn = &program->txn;
    require(program, txn->refusal == TXN_DONE || (txn->refusal == refusal && txn->blamed == steps),
            "all answers about a request name one reason");
    program->sim->life.programs_refused += txn->refusal == TXN_DONE;
    txn->refusal = refusal;
    txn->blamed = steps;
}

static void on_unknown(struct sim_program *program) {
    if (program->passive || program->witness[0])
        stop_running(program);
    else
        go_on_after(program, RETRY_US);
}

/* A client that believes it sends no copy any more. */
static void on_unchanged(struct sim_program *program) {
    if (--program->may_commit > 0) {
        on_unknown(program);
        return;
    }
    settle(program, SERIAL_ABORTED, 0);
}

static void keep_sums(struct sim_program *program, const struct txn_outcome *outcome) {
    static const char *const rule = "each add without escrow has one result";
    uint32_t count = 0;
    for (uint32_t i = 0; i < program->txn.step_count; i++) {
        struct serial_step *step = &program->txn.steps[i];
        if (step->verb != SERIAL_ADD) continue;
        require(program, count < outcome->number_count, rule);
        require(program, !step->has_sum || step->sum == outcome->numbers[count], rule);
        step->has_sum = true;
        step->sum = outcome->numbers[count++];
    }
    require(program, count == outcome->number_count, rule);
}

static void keep_refusal(struct sim_program *program, const struct txn_outcome *outcome) {
    struct serial_txn *txn = &program->txn;
    bool too_old = outcome->result == TXN_REFUSED_TOO_OLD;
    uint32_t index = outcome->index;
    for (uint32_t i = 0; i < txn->step_count && !too_old && outcome->result != TXN_REFUSED_GUARD;
         i++)
        index += txn->steps[i].verb < SERIAL_PUT;
    require(program, index < txn->step_count, "a refusal names a guard or an operation");
    const struct serial_step *step = &txn->steps[index];
    if (too_old && step->verb == SERIAL_UNCHANGED && may_be_forgotten(program->sim, step->version))
        return;
    blame(program, outcome->result, 1u << index);
    txn->present = outcome->number;
}

static void on_written(void *ctx, const struct router_reply *reply) {
    struct sim_program *program = ctx;
    const struct txn_outcome *outcome = reply->outcome;
    bool plain = program->txn.mode <= SERIAL_ANONYMOUS;
    require(program, reply->code != ROUTER_INVALID, "what clients ask is valid");
    if (reply->code == ROUTER_UNKNOWN) {
        on_unknown(program);
    } else if (reply->code != ROUTER_OK) {
        on_unchanged(program);
    } else if (outcome->result == TXN_DONE) {
        if (plain) keep_sums(program, outcome);
        settle(program, SERIAL_COMMITTED, outcome->commit_ts);
    } else {
        if (outcome->result == TXN_REFUSED_REQUEST_ID_REUSED)
            require(program, program->status_asked, "a copy of a request is known as one");
        else if (outcome->result == TXN_REFUSED_WORK)
            require(program, program->sim->config.command_steps_max > 0,
                    "programs are little work");
        else if (plain)
            keep_refusal(program, outcome);
        settle(program, SERIAL_ABORTED, 0);
    }
}

static void on_status(void *ctx, const struct router_txn_outcome *outcome) {
    struct sim_program *program = ctx;
    bool committed = outcome->state == ROUTER_TXN_COMMITTED;
    if (outcome->state == ROUTER_TXN_UNKNOWN) {
        if (!program->first) on_unknown(program);
        return;
    }
    require(program, committed || outcome->state == ROUTER_TXN_ABORTED, "a status is one of two");
    program->sim->life.programs_asked++;
    enum serial_end end = committed ? SERIAL_COMMITTED : SERIAL_ABORTED;
    if (program->first)
        settle_request(program, end, outcome->commit_ts);
    else
        settle(program, end, outcome->commit_ts);
}

static void rerun(const struct sim_program *program, uint32_t router) {
    struct sim_program *next = sim_program_start(program->sim, program->text, router);
    sim_program_allow_reruns(next);
    next->first = program->first;
    next->scope = program->scope;
    next->varies = program->varies;
    next->begun_ts = program->begun_ts;
    memcpy(next->request_id, program->request_id, sizeof(next->request_id));
}

static bool is_retired(const struct sim_program *program) {
    return program->begun_ts < program->sim->programs->retired_ts;
}

void sim_program_resend(struct sim_program *program, uint32_t router) {
    if (is_retired(program)) return;
    if (program->first) rerun(program, router);
    if (program->may_commit == 0 || program->witness[0]) return;
    struct arena arena = {0};
    struct txn_command command;
    ASSERT(txn_command_decode(slice_from_buf(&program->command), &arena, &command) == STATUS_OK);
    program->may_commit++;
    program->sim->life.programs_resent++;
    submit_to(program, router, (struct router_request){.op = ROUTER_WRITE, .command = &command},
              on_written, program);
    arena_done(&arena);
}

void sim_program_ask_status(struct sim_program *program, uint32_t router) {
    if (program->command.len == 0 || program->txn.mode == SERIAL_ANONYMOUS ||
        program->scope.len > 0 || is_retired(program))
        return;
    const struct router_port port = port_of(program);
    program->router = router;
    (program->first ? program->first : program)->status_asked = true;
    router_txn_status(&port, slice_from_text(program->request_id), slice_from_buf(&program->anchor),
                      0, on_status, program);
}

/* ---- reads ---- */

static void keep_rows(struct sim_program *program, struct serial_step *step,
                      const struct router_reply *reply) {
    struct sim_programs *programs = program->sim->programs;
    step->read_ts = reply->as_of;
    step->shown = step->keys;
    if (step->interval && reply->more)
        step->shown &= program->reverse ? ~keys_before(reply->resume) : keys_before(reply->resume);
    uint32_t left = step->shown;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct range_row *row = &reply->rows[i];
        uint32_t bit = step->interval ? keys_before(row->key) + 1 : left & -left;
        require(program, left & bit, "a read shows the keys that were asked for, in order");
        left &= program->reverse ? bit - 1 : ~(2 * bit - 1);
        uint32_t key = (uint32_t)__builtin_ctz(bit);
        step->rows[key].version = row->version;
        require(program, row->version == 0 || txn_number_parse(row->value, &step->rows[key].value),
                "a read shows what was written");
        if (row->version == SERIAL_OWN_VERSION) continue;
        programs->rows[key] = step->rows[key];
        raise_to(&programs->key_ts[key], row->version);
        raise_to(&programs->newest_ts, row->version);
    }
    require(program, step->interval || left == 0, "a read shows all keys that were asked for");
}

/* The program takes only the first rows of the page, and says so. */
static void leave_early(struct sim_program *program, struct serial_step *step,
                        const struct router_reply *reply) {
    struct sim *sim = program->sim;
    const struct router_txn_view view = router_txn_view(program->interactive);
    if (!view.has_guarded || reply->row_count == 0 || !sim_chance(sim, 400)) return;
    const struct slice last = reply->rows[prng_below(&sim->prng, reply->row_count)].key;
    struct buf behind = buf_from_slice(last);
    struct router_interval unread = view.guarded;
    buf_append_byte(&behind, 0);
    if (program->reverse)
        unread.end = last;
    else
        unread.start = slice_from_buf(&behind);
    step->shown &= program->reverse ? ~keys_before(last) : keys_before(unread.start);
    router_txn_unread(program->interactive, unread);
    sim->life.programs_left_early++;
    buf_done(&behind);
}

static void note_fence(struct sim_program *program) {
    struct sim *sim = program->sim;
    sim->life.programs_fenced++;
    if (program->varies && !sim->config.faultless && sim_chance(sim, 30))
        program->holds_until_us = sim->now_us + sim_around(sim, RANGE_CLAIM_TTL_US);
}

static bool takes_lock(const struct serial_step *step) {
    return step->verb == SERIAL_CLAIM || step->verb == SERIAL_FENCE;
}

static bool got_no_lock(const struct sim_program *program) {
    if (!takes_lock(&program->txn.steps[program->next_step])) return false;
    enum router_txn_state state = router_txn_view(program->interactive).outcome.state;
    return state == ROUTER_TXN_CONFLICT || state == ROUTER_TXN_UNAVAILABLE;
}

static void on_read(void *ctx, const struct router_reply *reply) {
    struct sim_program *program = ctx;
    struct sim *sim = program->sim;
    struct serial_txn *txn = &program->txn;
    if (reply->code != ROUTER_OK) {
        require(program,
                reply->code != ROUTER_INVALID || got_no_lock(program) ||
                    may_be_forgotten(sim, txn->floor_ts),
                "what clients ask is valid");
        settle(program, SERIAL_ABORTED, 0);
        router_txn_free(program->interactive);
        program->interactive = NULL;
        return;
    }
    struct serial_step *step = &txn->steps[program->next_step++];
    keep_rows(program, step, reply);
    if (program->interactive && program->varies) leave_early(program, step, reply);
    if (step->verb == SERIAL_FENCE) note_fence(program);
    step->floats = reply->until_ts > 0;
    if (step->floats && txn->floating_ts == 0) txn->floating_ts = reply->until_ts;
    if (txn->read_ts == 0) txn->read_ts = reply->as_of;
    raise_to(&sim->programs->newest_ts, txn->read_ts);
    if (program->interactive)
        go_on_after(program, 500);
    else
        settle(program, SERIAL_COMMITTED, 0);
}

static void send_read(struct sim_program *program, const struct serial_step *step) {
    struct sim *sim = program->sim;
    struct slice keys[SERIAL_KEYS];
    struct router_request request = {.op = ROUTER_GET, .keys = keys};
    for (uint32_t key = 0; key < SERIAL_KEYS; key++)
        if (step->keys >> key & 1) keys[request.key_count++] = sim_program_key(key);
    if (step->interval) {
        request = (struct router_request){.op = ROUTER_SCAN,
                                          .start = sim_program_key(step->first),
                                          .end = sim_program_key(step->last + 1),
                                          .reverse = sim_chance(sim, 300)};
        if (sim_chance(sim, 300)) request.row_limit = (uint32_t)prng_between(&sim->prng, 1, 3);
    }
    program->reverse = request.reverse;
    if (program->txn.mode == SERIAL_STALE) request.read_mode = RANGE_READ_STALE;
    /* One key is read at one instant, wherever that is. */
    request.follower = !program->interactive && program->txn.mode != SERIAL_STALE &&
                       request.op == ROUTER_GET && request.key_count == 1 && sim_chance(sim, 500);
    if (takes_lock(step))
        router_txn_lock(program->interactive, &request, on_read, program);
    else if (step->verb == SERIAL_PEEK)
        router_txn_read_snapshot(program->interactive, &request, on_read, program);
    else if (program->interactive)
        router_txn_read(program->interactive, &request, step->verb == SERIAL_LOCK, on_read,
                        program);
    else
        submit(program, &request, on_read, program);
}

/* ---- writes ---- */

static struct slice number_text(struct arena *arena, int64_t number) {
    uint8_t *text = arena_alloc(arena, TXN_NUMBER_TEXT_BYTES_MAX);
    return slice_make(text, txn_number_format(number, text));
}

static struct txn_op make_op(const struct serial_step *step, struct arena *arena) {
    struct txn_op op = {.kind = TXN_OP_DELETE, .key = sim_program_key(step->first)};
    if (step->verb >= SERIAL_ADD) {
        op.kind = TXN_OP_ADD;
        op.escrow = step->verb == SERIAL_ESCROW;
        op.delta = step->value;
        op.minimum = -step->limit;
        op.maximum = step->limit;
    } else if (step->verb == SERIAL_CLEAR) {
        op = txn_clear_op(op.key, sim_program_key(step->last + 1));
    } else if (step->verb != SERIAL_DELETE) {
        op.kind = step->verb == SERIAL_PUT ? TXN_OP_PUT : TXN_OP_INSERT;
        op.value = number_text(arena, step->value);
    }
    return op;
}

/* For a cluster of the last release. */
static void do_without_clears(struct serial_txn *txn) {
    for (struct serial_step *step = txn->steps; step < txn->steps + txn->step_count; step++)
        if (step->verb == SERIAL_CLEAR)
            *step = (struct serial_step){.verb = SERIAL_DELETE,
                                         .keys = 1U << step->first,
                                         .first = step->first,
                                         .last = step->first};
}

/* It asks for what clients have seen last, so that it often holds. */
static struct txn_guard make_guard(const struct sim_programs *programs, struct serial_step *step,
                                   struct arena *arena) {
    static const enum txn_guard_kind kinds[] = {TXN_GUARD_EXISTS, TXN_GUARD_ABSENT,
                                                TXN_GUARD_EQUALS, TXN_GUARD_VERSION,
                                                TXN_GUARD_UNCHANGED};
    step->value = programs->rows[step->first].value;
    if (step->verb == SERIAL_VERSION) step->version = programs->rows[step->first].version;
    if (step->verb == SERIAL_UNCHANGED) step->version = programs->newest_ts;
    return (struct txn_guard){.kind = kinds[step->verb - SERIAL_EXISTS],
                              .key = sim_program_key(step->first),
                              .end = step->interval ? sim_program_key(step->last + 1) : SLICE_EMPTY,
                              .value = step->verb == SERIAL_EQUALS ? number_text(arena, step->value)
                                                                   : SLICE_EMPTY,
                              .version = step->version};
}

static struct txn_op count_witness(const struct sim_program *program) {
    return (struct txn_op){.kind = TXN_OP_ADD,
                           .escrow = true,
                           .key = slice_from_text(program->witness),
                           .delta = 1,
                           .maximum = INT64_MAX};
}

static void send_write(struct sim_program *program, struct arena *arena) {
    struct serial_txn *txn = &program->txn;
    struct txn_guard guards[SERIAL_STEPS_MAX];
    struct txn_op ops[SERIAL_STEPS_MAX + 1];
    struct txn_command command = {.guards = guards, .ops = ops};
    struct slice id = slice_from_text(program->request_id);
    while (program->next_step < txn->step_count) {
        struct serial_step *step = &txn->steps[program->next_step++];
        if (step->verb >= SERIAL_PUT)
            ops[command.op_count++] = make_op(step, arena);
        else
            guards[command.guard_count++] = make_guard(program->sim->programs, step, arena);
    }
    if (txn->mode == SERIAL_WRITE)
        command.request_id = id;
    else
        ops[command.op_count++] = count_witness(program);
    program->anchor = buf_from_slice(txn_command_anchor(&command));
    submit(program, &(struct router_request){.op = ROUTER_WRITE, .command = &command}, on_written,
           program);
}

/* ---- interactive ones ---- */

static uint32_t steps_with(const struct serial_txn *txn, struct slice key) {
    uint32_t steps = 0, bit = keys_before(key) + 1;
    for (uint32_t i = 0; i < txn->step_count; i++)
        if (txn->steps[i].keys & bit) steps |= 1u << i;
    return steps;
}

/* Without the key that was written, a conflict names the start of a guard. Pages that join have
 * one. */
static uint32_t steps_in_conflict(const struct sim_program *program, struct slice key) {
    const struct serial_txn *txn = &program->txn;
    uint32_t steps = steps_with(txn, key);
    uint32_t joined = keys_before(key) + 1;
    for (uint32_t round = 0; program->written_key == 0 && round < txn->step_count; round++) {
        for (uint32_t i = 0; i < txn->step_count; i++) {
            const struct serial_step *step = &txn->steps[i];
            const uint32_t touched = (steps >> i & 1) ? joined : joined << 1;
            const uint32_t guarded = step->verb == SERIAL_CLEAR ? step->keys : step->shown;
            if (!step->interval || !(guarded & touched)) continue;
            steps |= 1U << i;
            joined |= guarded;
        }
    }
    return steps;
}

static bool needs_commit(const struct serial_txn *txn) {
    for (uint32_t i = 0; i < txn->step_count; i++)
        if (txn->steps[i].verb > SERIAL_PEEK && txn->steps[i].shown) return true;
    return serial_written(txn) != 0;
}

static void on_refused(struct sim_program *program, const struct router_txn_outcome *outcome) {
    const struct sim_program *first = program->first ? program->first : program;
    bool fenced = outcome->refusal == TXN_REFUSED_REQUEST_ID_REUSED && first->status_asked;
    require(program, outcome->state == ROUTER_TXN_REFUSED, "what clients ask is valid");
    if (!fenced && !outcome->replayed)
        blame(program, outcome->refusal, steps_with(&program->txn, outcome->key));
    if (program->first) settle_request(program, SERIAL_ABORTED, 0);
    settle(program, SERIAL_ABORTED, 0);
}

static void on_commit(void *ctx, const struct router_txn_outcome *outcome) {
    struct sim_program *program = ctx;
    struct serial_txn *txn = &program->txn;
    bool sent = program->command.len > 0;
    const uint64_t since_ts = txn->floating_ts > 0 ? txn->floating_ts : txn->read_ts;
    require(program, program->first || !outcome->replayed, "an only attempt hears of no other");
    if (outcome->state == ROUTER_TXN_COMMITTED && outcome->replayed) {
        settle_request(program, SERIAL_COMMITTED, outcome->commit_ts);
        /* One that has read nothing may hear so of its own commit. */
        if (since_ts > 0) settle(program, SERIAL_ABORTED, 0);
        stop_running(program);
    } else if (outcome->state == ROUTER_TXN_COMMITTED) {
        if (!sent && txn->read_ts == 0) txn->read_ts = txn->fixed_ts = outcome->commit_ts;
        require(program, sent || (!needs_commit(txn) && outcome->commit_ts == txn->read_ts),
                "only a transaction that merely reads commits at its snapshot");
        settle(program, SERIAL_COMMITTED, sent ? outcome->commit_ts : 0);
    } else if (!sent) {
        require(program,
                strstr(program->text, "claim") || (txn->floating_ts > 0 && !needs_commit(txn)),
                "only a lock keeps a commit from being sent");
        settle(program, SERIAL_ABORTED, 0);
    } else if (outcome->state == ROUTER_TXN_UNKNOWN) {
        on_unknown(program);
    } else if (outcome->state == ROUTER_TXN_UNAVAILABLE) {
        on_unchanged(program);
    } else if (outcome->state == ROUTER_TXN_TOO_LARGE && program->sim->config.command_steps_max) {
        settle(program, SERIAL_ABORTED, 0);
    } else if (outcome->state == ROUTER_TXN_CONFLICT) {
        bool of_another = program->first && outcome->key.len == 0;
        txn->written_key = program->written_key;
        if (!of_another && !may_be_forgotten(program->sim, since_ts))
            blame(program, TXN_REFUSED_GUARD, steps_in_conflict(program, outcome->key));
        settle(program, SERIAL_ABORTED, 0);
    } else {
        on_refused(program, outcome);
    }
    router_txn_free(program->interactive);
    program->interactive = NULL;
}

static bool may_fence(const struct sim_program *program) {
    if (sim_programs_must_be_prompt(program->sim)) return false;
    const struct sim_router *router = &program->sim->routers[program->fence_router];
    return router->host.up && router_cluster_version(router->router) != CLUSTER_VERSION_UNKNOWN;
}

/* As the libraries do, it lets an id of its own begin with its first key. */
static void begin_interactive(struct sim_program *program) {
    const struct router_port port = port_of(program);
    struct router_txn_options options = {
        .request_id = slice_from_text(program->request_id),
        .priority = program->priority,
        .fresh_id = !program->first,
        .is_first_attempt = !program->first && !sim_chance(program->sim, 200),
        .snapshot_isolation = program->txn.mode == SERIAL_SNAPSHOT};
    if (program->scope.len > 0) {
        options.idempotency_key = options.request_id;
        options.request_id = slice_from_text(program->witness);
        options.scope = program->scope;
        options.fresh_id = true;
    }
    struct slice contended[SERIAL_KEYS];
    const bool has_lost = program->varies && !sim_programs_must_be_prompt(program->sim) &&
                          sim_chance(program->sim, 250);
    options.contended_keys = contended;
    for (uint32_t key = 0; has_lost && key < SERIAL_KEYS; key++)
        if ((serial_written(&program->txn) >> key & 1) && sim_chance(program->sim, 700))
            contended[options.contended_count++] = sim_program_key(key);
    program->interactive = router_txn_new(&port, &options);
    program->fence_router = program->router;
    if (!program->varies || program->first || sim_chance(program->sim, 300)) return;
    router_txn_anchor_at(program->interactive, sim_program_key(program->txn.steps->first));
    const struct slice id = router_txn_view(program->interactive).request_id;
    (void)snprintf(program->request_id, sizeof(program->request_id), "%.*s", (int)id.len,
                   (const char *)id.data);
}

/* It may turn to the other router meanwhile, as after a lost connection. */
static void hold_locks(struct sim_program *program) {
    if (sim_chance(program->sim, 200))
        program->fence_router = program->router = (program->router + 1) % SIM_ROUTERS;
    router_txn_tell_locks(program->interactive, RANGE_CLAIM_RENEW);
    go_on_after(program, RANGE_CLAIM_RENEW_US);
}

/* Up to its next read, or its commit. */
static void interact(struct sim_program *program, struct arena *arena) {
    if (!program->interactive) begin_interactive(program);
    struct router_txn *txn = program->interactive;
    for (; program->next_step < program->txn.step_count; program->next_step++) {
        struct serial_step *step = &program->txn.steps[program->next_step];
        if (step->verb == SERIAL_FENCE && !may_fence(program)) step->verb = SERIAL_LOCK;
        if (step->verb <= SERIAL_LOCK) {
            send_read(program, step);
            return;
        }
        if (step->verb == SERIAL_SAVE) program->savepoint = router_txn_view(txn).savepoint;
        if (step->verb == SERIAL_UNDO) router_txn_roll_back_to(txn, program->savepoint);
        if (step->verb < SERIAL_PUT) continue;
        const struct txn_op op = make_op(step, arena);
        router_txn_write(txn, &op);
    }
    const struct txn_op witness = count_witness(program);
    if (program->first) router_txn_write(txn, &witness);
    program->anchor = buf_from_slice(router_txn_view(txn).anchor);
    program->sim->life.programs_scoped += program->scope.len > 0;
    router_txn_commit(txn, on_commit, program);
}

/* ---- life ---- */

static void act(struct sim *sim, struct sim_timer *timer) {
    struct sim_program *program = CONTAINER_OF(timer, struct sim_program, timer);
    struct arena arena = {0};
    uint32_t router = (uint32_t)prng_below(&sim->prng, SIM_ROUTERS);
    if (program->txn.end != SERIAL_OPEN) return;
    if (program->command.len > 0 && sim_chance(sim, 600))
        sim_program_resend(program, router);
    else if (program->command.len > 0)
        sim_program_ask_status(program, router);
    else if (program->txn.mode <= SERIAL_ANONYMOUS)
        send_write(program, &arena);
    else if (program->txn.mode <= SERIAL_STALE)
        send_read(program, program->txn.steps);
    else if (sim->now_us < program->holds_until_us)
        hold_locks(program);
    else
        interact(program, &arena);
    arena_done(&arena);
}

/* A read of one range takes no timestamp: it comes behind what was told of its own keys. */
static uint64_t floor_of(const struct sim_programs *programs, const struct serial_txn *txn) {
    uint64_t floor_ts = txn->mode == SERIAL_READ ? 0 : programs->newest_ts;
    for (uint32_t key = 0; key < SERIAL_KEYS; key++)
        if (txn->steps[0].keys >> key & 1) raise_to(&floor_ts, programs->key_ts[key]);
    return floor_ts;
}

static void name_witness(struct sim_program *program) {
    (void)snprintf(program->witness, sizeof(program->witness), "x/%u", program->txn.number);
}

void sim_program_allow_reruns(struct sim_program *program) {
    program->first = program;
    name_witness(program);
}

void sim_program_allow_scoped_reruns(struct sim_program *program) {
    sim_program_allow_reruns(program);
    for (uint32_t i = 0; i < SIM_ROUTERS; i++) {
        const struct sim_router *router = &program->sim->routers[i];
        if (router->host.up && router_cluster_version(router->router) == CLUSTER_VERSION_UNKNOWN)
            return;
    }
    program->scope = sim_program_key((uint32_t)prng_below(&program->sim->prng, SERIAL_KEYS));
}

struct sim_program *sim_program_start(struct sim *sim, const char *text, uint32_t router) {
    struct sim_programs *programs = sim->programs;
    struct sim_program *program = MEMORY_NEW(struct sim_program);
    program->sim = sim;
    program->router = router;
    program->running = true;
    program->begun_ts = sim->rules->last_timestamp;
    program->timer.fire = act;
    program->txn.number = ++programs->count;
    (void)snprintf(program->request_id, sizeof(program->request_id), "w%c/%u",
                   'a' + (int)prng_below(&sim->prng, SERIAL_KEYS),
                   programs->count); /* in any range */
    ASSERT_CMP(strlen(text), <, sizeof(program->text));
    memcpy(program->text, text, strlen(text));
    serial_parse(&program->txn, text, programs->hot, &sim->prng);
    if (sim->config.finalized_us > 0) do_without_clears(&program->txn);
    if (program->txn.mode == SERIAL_ANONYMOUS) name_witness(program);
    program->txn.floor_ts = floor_of(programs, &program->txn);
    list_init(&program->in_all);
    list_push_back(&programs->all, &program->in_all);
    programs->running++;
    go_on_after(program, 0);
    return program;
}

void sim_programs_new(struct sim *sim) {
    sim->programs = MEMORY_NEW(struct sim_programs);
    sim->programs->hot = (1u << SERIAL_KEYS) - 1;
    list_init(&sim->programs->all);
}

void sim_programs_free(struct sim *sim) {
    LIST_FOR_EACH_SAFE (node, &sim->programs->all) {
        struct sim_program *program = CONTAINER_OF(node, struct sim_program, in_all);
        router_txn_free(program->interactive);
        buf_done(&program->command);
        buf_done(&program->anchor);
        memory_free(program);
    }
    memory_free(sim->programs);
}

bool sim_programs_idle(struct sim *sim) {
    return sim->programs->running == 0 && sim->programs->calls == 0;
}

void sim_programs_retire(struct sim *sim) {
    uint64_t oldest_ts = sim->rules->last_timestamp;
    LIST_FOR_EACH (node, &sim->programs->all) {
        const struct sim_program *program = CONTAINER_OF(node, struct sim_program, in_all);
        bool over = !program->running && program->calls == 0 &&
                    sim->now_us > program->active_us + STRAGGLER_US;
        if (!over && program->begun_ts < oldest_ts) oldest_ts = program->begun_ts;
    }
    sim->programs->retired_ts = oldest_ts;
}

uint64_t sim_programs_window_ms(const struct sim *sim) {
    return ((sim->rules->last_timestamp - sim->programs->retired_ts) >> MVCC_TS_COUNTER_BITS) + 1;
}

/* ---- in the end ---- */

static void on_counted(void *ctx, const struct router_reply *reply) {
    struct sim_program *program = ctx;
    if (reply->code != ROUTER_OK) return;
    program->witness[0] = 0; /* it has told */
    uint64_t version = reply->rows[0].version;
    require(program, version == 0 || slice_equal(reply->rows[0].value, SLICE_LITERAL("1")),
            "a write without a request id is done once at most");
    settle(program, version > 0 ? SERIAL_COMMITTED : SERIAL_ABORTED, version);
}

/* True: all have told. */
static bool ask_witnesses(struct sim *sim) {
    uint32_t asked = 0;
    if (sim->programs->calls > 0) return false;
    LIST_FOR_EACH (node, &sim->programs->all) {
        struct sim_program *program = CONTAINER_OF(node, struct sim_program, in_all);
        struct slice key = slice_from_text(program->witness);
        const struct router_request request = {.op = ROUTER_GET, .keys = &key, .key_count = 1};
        if (key.len > 0 && asked++ < WITNESSES_AT_ONCE)
            submit(program, &request, on_counted, program);
    }
    return asked == 0;
}

static void run_to_commit(struct sim *sim, const char *text) {
    static const char *const rule = "all keys can be read and written in the end";
    const struct sim_program *program;
    uint32_t attempts = 0;
    /* A full table refuses a write that tries again, so it cannot wait for these by itself. */
    if (sim->config.lock_bytes_max > 0)
        sim_run_until(sim, sim_rules_unclaimed, "abandoned locks for update expire");
    do { /* its snapshot may be forgotten while it waits for locks */
        if (sim->config.lock_bytes_max > 0)
            sim_run_until(sim, sim_rules_unlocked, "a full table of locks becomes empty");
        program = sim_program_start(sim, text, 0);
        require(program, attempts++ < 10, rule);
        sim_run_until(sim, sim_programs_idle, rule);
    } while (program->txn.end != SERIAL_COMMITTED);
}

void sim_programs_judge(struct sim *sim) {
    struct sim_programs *programs = sim->programs;
    if (programs->count == 0) return;
    programs->hasty_per_mille = 0;
    sim_run_until(sim, sim_rules_routers_rest, "routers end their transactions");
    /* A frozen range answers BUSY for up to ten election time-outs (range/split_merge/merge.c). */
    sim_run_until(sim, sim_rules_none_frozen, "merges end or are rolled back");
    run_to_commit(sim, "read get:abcdefghijkl");
    run_to_commit(sim, "write put:a put:b put:c put:d put:e put:f");
    run_to_commit(sim, "write put:g put:h put:i put:j put:k put:l");
    sim_run_until(sim, ask_witnesses, "everything can be read in the end");
    const struct serial_txn **txns = memory_zalloc(programs->count * sizeof(struct serial_txn *));
    LIST_FOR_EACH (node, &programs->all) {
        const struct sim_program *program = CONTAINER_OF(node, struct sim_program, in_all);
        txns[program->txn.number - 1] = &program->txn;
        require(program, program->request.done == (program->request.end == SERIAL_COMMITTED),
                "a request that is said to be committed has an attempt that is");
    }
    const struct serial_txn *culprit;
    const char *rule = serial_check(txns, programs->count, &culprit);
    if (rule) require(CONTAINER_OF(culprit, struct sim_program, txn), false, rule);
    memory_free(txns);
}
