/* A run is one write under an idempotency key. The key's row (record.h) decides between runs.
 * tests/models/idempotency.pml checks these rules:
 *
 * 1. A run's first operation inserts the row. So the row commits with the effects, and of any
 *    number of runs, concurrent or not, at most one is done.
 * 2. A run that is refused inserts the row with its refusal before anybody hears of that. Its own
 *    write can no longer be done: its request id has recorded the refusal, or it was sent once.
 * 3. A run that finds the row answers with what the row says, whatever has refused its own steps.
 * 4. A conflict, which is a failed guard of an attempt or a wrong guess, is told only if the row
 *    is absent. It is not recorded.
 * 5. A row is never changed. It is deleted when the window of request ids has passed.
 * 6. A run whose digest is not the row's is a mismatch, and hears nothing of the row. That includes
 *    a run that has a digest where the row has none, and the reverse. So is a write whose
 *    operations are not the row's, if that has their checksum.
 * 7. A user's run first looks for a run of its key that was made in plaintext, unless placement has
 *    just said that there is none.
 *
 *   [a user's: look_among_plaintext] ─▶ send_write ─ done ──────────────────────────▶ answer
 *                    │                      ├─ refused ─▶ record_refusal ─ done ────▶ answer
 *                    │                      └─ row exists, conflict ─▶ read_row ◀─ row exists
 *                    └──────── found ─────────▶ replay ◀─ found ────────┘
 *
 * A run has one request under way. Any function that sends or answers may free the run, so it is
 * the last of its step. */
#include "router/once/once.h"

#include <openssl/sha.h>

#include "base/numbers.h"
#include "base/resources/account.h"
#include "router/coordinator/coordinator.h"
#include "router/expiring/expiring.h"
#include "router/metrics.h"
#include "router/once/record.h"
#include "router/reply_text.h"
#include "txn/safeguards.h"
#include "txn/status_probe.h"

#define RUN_BLOCK_BYTES 512U
#define SCRATCH_BLOCK_BYTES 8192U /* for a row's key, and a small command */
#define ADVICE "; retry with the same idempotency key"

struct run;
typedef void step_fn(struct run *run, const struct router_reply *reply);

struct run {
    struct router *router;
    router_done_fn *done;
    void *ctx;
    struct arena arena;
    size_t charged_bytes;          /* to the router, for a command that waits here */
    struct router_request request; /* what all of its requests have in common */
    uint64_t claim_age;
    struct slice key;
    struct slice owner;            /* of the row that it works on: the user, or nobody */
    struct slice command;          /* encoded, while it looks among the plaintext rows */
    struct router_once_record own; /* what it stores */
    uint64_t operations;           /* the checksum that it needs in a row that has one; 0: any */
    uint32_t guard_count;
    void (*explain)(void *ctx, struct txn_outcome *refusal); /* as in router_once */
    step_fn *then;    /* gets the next reply, if that is OK */
    bool has_written; /* its write was answered */
    bool released;
    bool guesses; /* its only guard is presumed */
    /* What it tells if the row is absent, or after the sums were asked for. */
    struct txn_outcome outcome;
    struct router_once_reply told;
};

/* ---- the end ---- */

static void finish(struct run *run, const struct router_reply *reply) {
    run->router->outstanding_bytes -= run->charged_bytes;
    run->done(run->ctx, reply);
    account_unref(run->request.account);
    arena_done(&run->arena);
    memory_free(run);
}

static void answer(struct run *run, const struct txn_outcome *outcome) {
    finish(run, &(struct router_reply){.code = ROUTER_OK,
                                       .outcome = outcome,
                                       .released = run->released,
                                       .once = &run->told});
}

/* The router's advice speaks of a request id and an anchor, which the caller does not know. Once
 * the write is answered, a failure only means that the key's outcome could not be settled. */
static void fail(struct run *run, const struct router_reply *failure) {
    struct router_reply reply = {.code = run->has_written ? ROUTER_UNKNOWN : failure->code,
                                 .retry_after_us = failure->retry_after_us};
    if (!run->has_written && failure->reason == REASON_STANDBY) reply.reason = REASON_STANDBY;
    struct buf text = {0};
    if (run->has_written) {
        buf_printf(&text, "the idempotency key's outcome is not settled: ");
        buf_append(&text, router_failure_cause(failure));
    } else {
        buf_append(&text, failure->advice_offset > 0
                              ? slice_make(failure->text.data, failure->advice_offset)
                              : failure->text);
    }
    if (reply.code != ROUTER_INVALID && reply.code != ROUTER_DENIED) {
        reply.advice_offset = (uint32_t)text.len;
        buf_printf(&text, ADVICE);
    }
    reply.text = slice_from_buf(&text);
    finish(run, &reply);
    buf_done(&text);
}

static void fail_for_now(struct run *run, const char *why) {
    fail(run, &(struct router_reply){.code = ROUTER_UNAVAILABLE, .text = slice_from_text(why)});
}

/* ---- requests ---- */

static void on_reply(void *ctx, const struct router_reply *reply) {
    struct run *run = ctx;
    run->request.is_admitted = true;
    if (reply->code == ROUTER_OK)
        run->then(run, reply);
    else
        fail(run, reply);
}

static void submit(struct run *run, const struct router_request *request, step_fn *then) {
    run->then = then;
    router_expiring_submit(run->router, request, on_reply, run);
}

static struct router_request write_of(const struct run *run, const struct txn_command *command) {
    struct router_request request = run->request;
    request.op = ROUTER_WRITE;
    request.command = command;
    return request;
}

/* With a request id of its own, the router sees a write through elections and splits. */
static struct slice draw_id(struct run *run, struct arena *arena) {
    struct prng *prng = &run->router->prng;
    uint64_t words[2];
    words[0] = prng_next(prng);
    words[1] = prng_next(prng);
    return arena_copy(arena, slice_make(words, sizeof(words)));
}

static struct txn_op insertion(const struct run *run, const struct router_once_record *record,
                               struct arena *arena) {
    return (struct txn_op){.kind = TXN_OP_INSERT,
                           .key = router_once_row_key(arena, run->owner, run->key),
                           .value = router_once_record_encode(arena, record)};
}

static void insert_row(struct run *run, const struct router_once_record *record, step_fn *then) {
    struct arena scratch = {.block_bytes = SCRATCH_BLOCK_BYTES};
    struct txn_op op = insertion(run, record, &scratch);
    const struct txn_command command = {
        .request_id = draw_id(run, &scratch), .op_count = 1, .ops = &op};
    const struct router_request request = write_of(run, &command);
    submit(run, &request, then);
    arena_done(&scratch);
}

static void read_row(struct run *run, step_fn *then) {
    struct arena scratch = {.block_bytes = SCRATCH_BLOCK_BYTES};
    const struct slice key = router_once_row_key(&scratch, run->owner, run->key);
    struct router_request request = run->request;
    request.op = ROUTER_GET;
    request.key_count = 1;
    request.keys = &key;
    submit(run, &request, then);
    arena_done(&scratch);
}

/* ---- a repeat ---- */

/* The request record may end a little before the row does. Then the sums are lost. */
static void on_sums(struct run *run, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE) {
        run->outcome.number_count = reply->outcome->number_count;
        run->outcome.numbers = reply->outcome->numbers;
    }
    answer(run, &run->outcome);
}

/* They were not known yet when the row's value was made. */
static void ask_for_sums(struct run *run, const struct router_once_record *record) {
    struct arena scratch = {.block_bytes = SCRATCH_BLOCK_BYTES};
    struct txn_status_probe probe;
    struct slice anchor =
        record->attempt ? record->request_id : router_once_row_key(&scratch, run->owner, run->key);
    txn_status_probe_init(&probe, record->request_id, anchor, !record->attempt);
    const struct router_request request = write_of(run, &probe.command);
    submit(run, &request, on_sums);
    arena_done(&scratch);
}

/* Rule 6. */
static bool is_mismatch(const struct run *run, const struct router_once_record *record) {
    if (!slice_equal(record->digest, run->own.digest)) return true;
    return run->operations != 0 && record->operations != 0 && run->operations != record->operations;
}

/* A reservation must not pass for the confirmation that was given the same key. */
static void replay(struct run *run, const struct router_once_record *record, uint64_t version) {
    if (record->fence || record->kind != run->own.kind) {
        answer(run, &(struct txn_outcome){.result = TXN_REFUSED_REQUEST_ID_REUSED});
        return;
    }
    if (is_mismatch(run, record)) {
        struct router_reply mismatch =
            router_mismatch_reply(router_once_record_outcome(record, version).result);
        mismatch.released = run->released;
        mismatch.once = &run->told;
        finish(run, &mismatch);
        return;
    }
    run->outcome = router_once_record_outcome(record, version);
    run->outcome.other_attempt = run->own.attempt;
    run->told = (struct router_once_reply){.result = arena_copy(&run->arena, record->result),
                                           .label = arena_copy(&run->arena, record->label),
                                           .steps_differed = record->steps != run->own.steps};
    if (record->request_id.len > 0)
        ask_for_sums(run, record);
    else
        answer(run, &run->outcome);
}

/* False: the run has failed. */
static bool decode_row(struct run *run, const struct range_row *row,
                       struct router_once_record *ret_record) {
    if (router_once_record_decode(row->value, ret_record)) return true;
    fail_for_now(run, ROUTER_ONCE_UNREADABLE);
    return false;
}

static void on_row(struct run *run, const struct router_reply *reply) {
    const struct range_row *row = &reply->rows[0];
    struct router_once_record record;
    if (row->version == 0 && run->outcome.result == TXN_REFUSED_EXISTS)
        fail_for_now(run, "the key's record has just expired");
    else if (row->version == 0)
        answer(run, &run->outcome);
    else if (decode_row(run, row, &record))
        replay(run, &record, row->version);
}

/* ---- a first run ---- */

static void on_refusal_recorded(struct run *run, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE) {
        answer(run, &run->outcome);
        return;
    }
    run->outcome.result = TXN_REFUSED_EXISTS;
    run->outcome.detail = SLICE_EMPTY;
    read_row(run, on_row);
}

static void record_refusal(struct run *run) {
    struct router_once_record record = run->own;
    record.refusal = run->outcome.result;
    record.index = run->outcome.index;
    record.number = run->outcome.number;
    record.request_id = record.result = SLICE_EMPTY;
    insert_row(run, &record, on_refusal_recorded);
}

static bool is_of_guard(enum txn_result result) {
    return result == TXN_REFUSED_GUARD || result == TXN_REFUSED_TOO_OLD;
}

/* The caller counts operations without the one that inserts the row. */
static uint32_t callers_index(const struct run *run, const struct txn_outcome *refusal) {
    uint32_t first_op = refusal->result == TXN_REFUSED_WORK ? run->guard_count : 0;
    bool shifted = !is_of_guard(refusal->result) && refusal->index > first_op;
    return refusal->index - shifted;
}

static void on_written(struct run *run, const struct router_reply *reply) {
    struct txn_outcome outcome = *reply->outcome;
    run->has_written = true;
    run->released = reply->released;
    if (outcome.result == TXN_DONE && !outcome.other_attempt) {
        outcome.replayed &= run->own.attempt; /* else only this router has sent the id */
        run->told.result = run->own.result;
        answer(run, &outcome);
        return;
    }
    /* An attempt that was done has left the row, unless it had another idempotency key. */
    if (outcome.result == TXN_DONE) outcome.result = TXN_REFUSED_REQUEST_ID_REUSED;
    run->outcome = (struct txn_outcome){
        .result = outcome.result, .index = callers_index(run, &outcome), .number = outcome.number};
    bool row_exists = outcome.result == TXN_REFUSED_EXISTS && outcome.index == 0;
    if (run->explain && !outcome.other_attempt) run->explain(run->ctx, &run->outcome);
    if (run->outcome.result == TXN_REFUSED_GUARD) /* the key that was written */
        run->outcome.detail = arena_copy(&run->arena, outcome.detail);
    bool conflict = (run->own.attempt || run->guesses) && is_of_guard(run->outcome.result);
    if (row_exists || conflict || outcome.result == TXN_REFUSED_REQUEST_ID_REUSED)
        read_row(run, on_row);
    else
        record_refusal(run);
}

static bool has_sums(const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (txn_op_has_result(&command->ops[i])) return true;
    return false;
}

/* The row becomes the anchor, and the write may join a group. An attempt keeps its own anchor, by
 * which leaders know its locks for update. */
static void send_write(struct run *run, struct txn_command command, struct arena *scratch) {
    struct txn_op *ops = ARENA_NEW_ARRAY(scratch, struct txn_op, (size_t)command.op_count + 1);
    struct router_once_record record = run->own;
    if (!record.attempt) {
        command.request_id = draw_id(run, scratch);
        command.fingerprint = record.steps | 1; /* any will do for a new id, and spares a hash */
    }
    if (has_sums(&command)) record.request_id = command.request_id;
    run->owner = run->request.user;
    ops[0] = insertion(run, &record, scratch);
    for (uint32_t i = 0; i < command.op_count; i++)
        ops[i + 1] = command.ops[i];
    command.ops = ops;
    command.op_count++;
    command.short_lived = false;
    struct router_request request = write_of(run, &command);
    request.claim_age = run->claim_age;
    request.has_private_id = !record.attempt && record.request_id.len == 0;
    submit(run, &request, on_written);
}

/* ---- the move to TLS ---- */

bool router_may_have_plaintext_runs(const struct router *router) {
    return router->config.plaintext || router->now_us >= router->plaintext_absent_until_us;
}

void router_extend_plaintext_leases(struct router *router, struct router_plaintext_leases leases) {
    router->plaintext_absent_until_us =
        max_u64(router->plaintext_absent_until_us, leases.absent_until_us);
    router->plaintext_allowed_until_us =
        max_u64(router->plaintext_allowed_until_us, leases.allowed_until_us);
}

/* The first map brings the first permit, and the version that decides what a record has. */
enum router_code router_once_check_ready(const struct router *router,
                                         const struct router_request *request, struct buf *error) {
    if (router->cluster_version == CLUSTER_VERSION_UNKNOWN) {
        buf_printf(error, "this router has not heard from placement yet; try again");
        return ROUTER_UNAVAILABLE;
    }
    const uint64_t until_us = router->plaintext_allowed_until_us;
    const bool is_plaintext_run = router->config.plaintext && request->user.len == 0;
    if (!is_plaintext_run || until_us == 0 || router->now_us < until_us) return ROUTER_OK;
    buf_printf(error, "this server accepts plaintext, and takes no idempotency keys until it "
                      "reaches placement again; check its --placement and the network");
    return ROUTER_UNAVAILABLE;
}

static void send_kept_write(struct run *run) {
    struct arena scratch = {.block_bytes = SCRATCH_BLOCK_BYTES};
    struct txn_command command;
    ASSERT(txn_command_decode(run->command, &scratch, &command) == STATUS_OK); /* encoded here */
    send_write(run, command, &scratch);
    arena_done(&scratch);
}

static void on_plaintext_row(struct run *run, const struct router_reply *reply) {
    const struct range_row *row = &reply->rows[0];
    struct router_once_record record = {0};
    if (row->version > 0 && !decode_row(run, row, &record)) return;
    if (record.plaintext)
        replay(run, &record, row->version);
    else
        send_kept_write(run);
}

static void on_fenced(struct run *run, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_DONE)
        send_kept_write(run);
    else
        read_row(run, on_plaintext_row);
}

/* A user may repeat a run that it first made in plaintext, and so under no name. While the server
 * accepts plaintext, that run may still come, and a fence keeps it out. */
static void look_among_plaintext(struct run *run, const struct txn_command *command) {
    struct buf encoded = {0};
    metric_add(&metric_router_plaintext_looks_total, 1);
    txn_command_encode(&encoded, command);
    run->command = arena_copy(&run->arena, slice_from_buf(&encoded));
    buf_done(&encoded);
    run->charged_bytes = run->command.len;
    run->router->outstanding_bytes += run->charged_bytes;
    if (run->own.plaintext)
        insert_row(run, &(struct router_once_record){.fence = true}, on_fenced);
    else
        read_row(run, on_plaintext_row);
}

/* ---- the beginning ---- */

/* What an attempt has read differs from run to run, so only its operations count. */
static struct txn_command steps_of(const struct txn_command *command) {
    return (struct txn_command){.guard_count =
                                    txn_command_is_attempt(command) ? 0 : command->guard_count,
                                .guards = command->guards,
                                .op_count = command->op_count,
                                .ops = command->ops};
}

static struct slice digest_of(const struct router_once *once, const struct txn_command *steps,
                              struct arena *arena) {
    _Static_assert(ROUTER_ONCE_DIGEST_BYTES == SHA256_DIGEST_LENGTH, "a digest is not cut");
    if (!router_once_has_digest(once)) return SLICE_EMPTY;
    uint8_t *digest = arena_alloc(arena, ROUTER_ONCE_DIGEST_BYTES);
    struct buf input = {0};
    encode_u8(&input, once->same_steps ? 's' : 'f');
    if (!once->same_steps)
        buf_append(&input, once->fingerprint);
    else if (once->asked.len > 0)
        buf_append(&input, once->asked);
    else
        txn_command_encode(&input, steps);
    ASSERT(SHA256(input.data, input.len, digest));
    buf_done(&input);
    return slice_make(digest, ROUTER_ONCE_DIGEST_BYTES);
}

/* A transaction's repeat may rightly write something else. A repeat without operations only asks
 * for the first outcome. Any router compares, also before it has heard of cluster version 11. */
static void bind_to_operations(struct run *run, const struct router_request *request) {
    const struct txn_command *command = request->command;
    const uint64_t given = request->once->operations;
    const uint64_t checksum = given ? given : router_once_checksum(command->ops, command->op_count);
    if (!run->own.attempt && (given || command->op_count > 0)) run->operations = checksum;
    if (router_has(run->router, FEATURE_COMPARED_OPERATIONS)) run->own.operations = checksum;
}

static struct run *run_new(struct router *router, const struct router_request *request) {
    const struct router_once *once = request->once;
    const struct txn_command *command = request->command;
    bool attempt = txn_command_is_attempt(command);
    struct run *run = MEMORY_NEW(struct run);
    struct arena *arena = &run->arena;
    arena_init(arena, RUN_BLOCK_BYTES);
    const struct txn_command steps = txn_command_without_consent(steps_of(command), arena);
    run->router = router;
    run->request = (struct router_request){
        .user = arena_copy(arena, request->user),
        .deadline_us = request->deadline_us > 0
                           ? request->deadline_us
                           : router->now_us + router->config.default_timeout_us,
        .account = account_ref(request->account),
        .is_admitted = request->is_admitted,
        .priority = request->priority};
    run->claim_age = attempt ? request->claim_age : 0;
    run->key = arena_copy(arena, once->key);
    run->own = (struct router_once_record){
        .plaintext = router->config.plaintext,
        .attempt = attempt,
        .kind = once->kind,
        .steps = once->steps ? once->steps : txn_command_fingerprint_of(&steps),
        .digest = digest_of(once, &steps, arena),
        .label = arena_copy(arena, once->label),
        .result = arena_copy(arena, once->result)};
    if (!router_once_has_digest(once)) bind_to_operations(run, request);
    run->told.label = run->own.label;
    run->guard_count = command->guard_count;
    run->explain = once->explain;
    run->guesses = command->guard_count == 1 && command->guards->presumed;
    return run;
}

/* A user's keys are checked here, because the run's own requests may name any row. */
static enum router_code admit(struct router *router, const struct router_request *request,
                              struct buf *error) {
    struct txn_command command = *request->command;
    if (!request->narrowed) command.reserved = true;
    if (router_once_check(request->once, &command, error) != STATUS_OK) return ROUTER_INVALID;
    return router_once_check_ready(router, request, error);
}

void router_once_submit(struct router *router, const struct router_request *request,
                        router_done_fn *done, void *ctx) {
    ASSERT_CMP(request->op, ==, ROUTER_WRITE);
    struct buf error = {0};
    enum router_code code = admit(router, request, &error);
    if (code != ROUTER_OK) {
        done(ctx, &(struct router_reply){.code = code, .text = slice_from_buf(&error)});
        buf_done(&error);
        return;
    }
    struct arena scratch = {.block_bytes = SCRATCH_BLOCK_BYTES};
    struct run *run = run_new(router, request);
    run->done = done;
    run->ctx = ctx;
    if (request->user.len > 0 && router_may_have_plaintext_runs(router))
        look_among_plaintext(run, request->command);
    else
        send_write(run, *request->command, &scratch);
    arena_done(&scratch);
}
