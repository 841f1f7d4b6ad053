/* A run is one write under a scoped key, or one look-up. The request record at the scope decides
 * between runs, as it does between the attempts of any request:
 *
 * 1. A first run, and a faithful repeat, is one write and nothing else.
 * 2. A repeat whose fingerprint is not the record's is refused by the range, and changes nothing.
 *    It then reads the record. Unless that is a mismatch, it tells the first outcome after all.
 * 3. A user's run first looks at the record of the nameless id, by the rules of once.c.
 * 4. An attempt of a transaction is such a run too. Its conflict leaves a provisional record
 *    (txn/attempt.h), which tells of no run, and which only another attempt can replace.
 * 5. An attempt that was sent twice, and finds a record with its own writes and its own nonce that
 *    is newer than its snapshot, is the first run. Only its caller knows whether that has sent it
 *    twice, so the caller is told of such a record.
 *
 *   [a user's: fence ─ was there ─▶ read nameless] ─▶ write ─ done, refused ──────▶ answer
 *                                        │              └─ id reused ─▶ read own ─▶ replay
 *                                        └─ made in plaintext ────────────────────▶ replay
 *
 * A look-up has only the two reads. A run has one request under way. Any function that sends or
 * answers may free the run, so it is the last of its step. */
#include "router/once/scoped.h"

/* SHA256() looks its algorithm up under a lock in each call, which costs more than a short hash. */
#define OPENSSL_API_COMPAT 10101
#include <openssl/sha.h>

#include "base/resources/account.h"
#include "router/coordinator/coordinator.h"
#include "router/expiring/expiring.h"
#include "router/metrics.h"
#include "router/once/once.h"
#include "router/once/record.h"
#include "router/once/scoped_fingerprint.h"
#include "router/reply_text.h"
#include "txn/attempt.h"
#include "txn/request_record.h"
#include "txn/status_probe.h"

#define ID_BYTES 16U
#define STACK_OPS_MAX 16U
#define ADVICE "; retry with the same idempotency key and scope"

struct id {
    uint8_t bytes[ID_BYTES];
};

struct run;
typedef void step_fn(struct run *run, const struct router_reply *reply);
/* `record` NULL: there is none. */
typedef void record_fn(struct run *run, const struct txn_request_record *record);

struct run {
    struct router *router;
    router_done_fn *done;
    void *ctx;
    /* ---- as in its request ---- */
    struct slice user, scope; /* in `bytes` */
    uint64_t deadline_us;
    struct account *account;
    enum txn_priority priority;
    bool is_admitted, narrowed;
    uint64_t claim_age;

    bool is_look_up, is_attempt;
    bool met_conflict;             /* the record that it has read last is provisional */
    struct id own_id, nameless_id; /* the second only if it looks among plaintext runs */
    struct router_scoped_fingerprint fingerprint;
    uint32_t cluster_version; /* when it began */
    uint64_t snapshot;        /* of an attempt; 0: it has read nothing */
    struct buf command;       /* encoded, and charged to the router, while it looks among those */
    step_fn *then;            /* gets the next reply, if that is OK */
    record_fn *with_record;
    uint8_t bytes[];
};

uint32_t router_scoped_op(const struct txn_command *command, struct slice scope) {
    uint32_t index = 0;
    while (index < command->op_count && !slice_equal(command->ops[index].key, scope))
        index++;
    return index;
}

/* ---- ids ---- */

static struct id id_of(struct slice user, struct slice key) {
    ASSERT_CMP(user.len, <=, UINT8_MAX);
    const uint8_t head[] = {'k', (uint8_t)user.len};
    uint8_t whole[SHA256_DIGEST_LENGTH];
    SHA256_CTX state;
    ASSERT(SHA256_Init(&state));
    ASSERT(SHA256_Update(&state, head, sizeof(head)));
    ASSERT(SHA256_Update(&state, user.data, user.len));
    ASSERT(SHA256_Update(&state, key.data, key.len));
    ASSERT(SHA256_Final(whole, &state));
    struct id id;
    memcpy(id.bytes, whole, sizeof(id.bytes));
    return id;
}

static struct slice id_slice(const struct id *id) {
    return slice_make(id->bytes, sizeof(id->bytes));
}

static bool is_fence(const struct txn_request_record *record) {
    return record->fingerprint == ROUTER_SCOPED_FENCE;
}

/* ---- the end ---- */

static void finish(struct run *run, const struct router_reply *reply) {
    run->router->outstanding_bytes -= run->command.len;
    run->done(run->ctx, reply);
    account_unref(run->account);
    buf_done(&run->command);
    memory_free(run);
}

static void answer(struct run *run, const struct txn_outcome *outcome, bool steps_differed) {
    const struct router_once_reply told = {.steps_differed = steps_differed};
    finish(run, &(struct router_reply){.code = ROUTER_OK, .outcome = outcome, .once = &told});
}

/* The router's advice speaks of a request id and an anchor, which the caller does not know. */
static void fail(struct run *run, const struct router_reply *failure) {
    struct router_reply reply = {.code = failure->code, .retry_after_us = failure->retry_after_us};
    if (failure->reason == REASON_STANDBY) reply.reason = REASON_STANDBY;
    struct buf text = buf_from_slice(failure->advice_offset > 0
                                         ? slice_make(failure->text.data, failure->advice_offset)
                                         : failure->text);
    if (!run->is_look_up && reply.code != ROUTER_INVALID && reply.code != ROUTER_DENIED) {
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
    run->is_admitted = true;
    if (reply->code == ROUTER_OK)
        run->then(run, reply);
    else
        fail(run, reply);
}

/* Fills in what all requests of the run have in common. */
static void submit(struct run *run, struct router_request *request, step_fn *then) {
    request->user = run->user;
    request->deadline_us = run->deadline_us;
    request->account = run->account;
    request->priority = run->priority;
    request->is_admitted = run->is_admitted;
    request->narrowed = run->narrowed;
    run->then = then;
    router_expiring_submit(run->router, request, on_reply, run);
}

static void on_record(struct run *run, const struct router_reply *reply) {
    const struct range_row *row = &reply->rows[0];
    struct txn_request_record record;
    struct arena arena = {0};
    if (row->version == 0) {
        run->met_conflict = false;
        run->with_record(run, NULL);
    } else if (txn_request_record_decode(row->value, &arena, &record) == STATUS_OK) {
        run->met_conflict = txn_attempt_is_provisional(&record);
        run->with_record(run, run->met_conflict ? NULL : &record);
    } else {
        fail_for_now(run, ROUTER_ONCE_UNREADABLE);
    }
    arena_done(&arena);
}

static void read_record(struct run *run, const struct id *id, record_fn *then) {
    struct router_request request = {
        .op = ROUTER_GET, .key_count = 1, .keys = &run->scope, .record_id = id_slice(id)};
    run->with_record = then;
    submit(run, &request, on_record);
}

/* ---- a repeat, or a look-up ---- */

static void replay(struct run *run, const struct txn_request_record *record) {
    struct txn_outcome outcome = record->outcome;
    const enum router_scoped_match match = router_scoped_compare(&run->fingerprint, record);
    outcome.replayed = true;
    outcome.other_attempt = run->is_attempt;
    if (run->is_look_up) {
        outcome.number_count = 0; /* as without a scope */
        answer(run, &outcome, false);
    } else if (is_fence(record)) {
        answer(run, &(struct txn_outcome){.result = TXN_REFUSED_REQUEST_ID_REUSED}, false);
    } else if (match == SCOPED_MISMATCH) {
        const struct router_reply mismatch = router_mismatch_reply(outcome.result);
        finish(run, &mismatch);
    } else {
        answer(run, &outcome, match == SCOPED_OTHER_STEPS);
    }
}

static void on_looked_up(struct run *run, const struct txn_request_record *record) {
    if (record && !is_fence(record))
        replay(run, record);
    else
        finish(run, &(struct router_reply){.code = ROUTER_OK});
}

static void on_first_record(struct run *run, const struct txn_request_record *record) {
    if (record)
        replay(run, record);
    else if (!run->met_conflict)
        fail_for_now(run, "the key's record has just expired");
    else if (run->is_attempt) /* that record does not say whose guard has failed */
        answer(run, &(struct txn_outcome){.result = TXN_REFUSED_GUARD}, false);
    else
        answer(run, &(struct txn_outcome){.result = TXN_REFUSED_REQUEST_ID_REUSED}, false);
}

/* ---- the write ---- */

/* Rule 5. A record with the same fingerprint has this attempt's nonce too. */
static bool may_be_own(const struct run *run, const struct txn_outcome *outcome) {
    if (run->fingerprint.nonce == 0 || !outcome->replayed || outcome->other_attempt) return false;
    if (outcome->result == TXN_DONE) return outcome->commit_ts > run->snapshot;
    return outcome->result != TXN_REFUSED_REQUEST_ID_REUSED;
}

static void answer_with_own_nonce(struct run *run, const struct router_reply *reply) {
    struct txn_outcome outcome = *reply->outcome;
    outcome.replayed = outcome.other_attempt = !reply->was_in_doubt;
    const struct router_once_reply told = {.may_be_own = outcome.replayed};
    finish(run, &(struct router_reply){.code = ROUTER_OK, .outcome = &outcome, .once = &told});
}

/* The range replays to an attempt without comparing digests. */
static void on_written(struct run *run, const struct router_reply *reply) {
    const struct txn_outcome outcome = *reply->outcome;
    if (may_be_own(run, &outcome))
        answer_with_own_nonce(run, reply);
    else if (outcome.result == TXN_REFUSED_REQUEST_ID_REUSED ||
             (run->is_attempt && outcome.replayed))
        read_record(run, &run->own_id, on_first_record);
    else
        answer(run, &outcome, false);
}

/* The command's anchor is the scope. */
static void send_anchored(struct run *run, struct txn_command command) {
    command.request_id = id_slice(&run->own_id);
    command.fingerprint = router_scoped_fingerprint_encode(&run->fingerprint, run->cluster_version);
    command.short_lived = false;
    submit(run,
           &(struct router_request){
               .op = ROUTER_WRITE, .command = &command, .claim_age = run->claim_age},
           on_written);
}

static void send_attempt(struct run *run, struct txn_command command) {
    const size_t bytes = command.guard_count * sizeof(*command.guards);
    struct txn_guard *guards = memcpy(memory_alloc(bytes), command.guards, bytes);
    guards[0].key = run->scope;
    command.guards = guards;
    send_anchored(run, command);
    memory_free(guards);
}

static void send_write(struct run *run, struct txn_command command) {
    if (run->is_attempt) {
        send_attempt(run, command);
        return;
    }
    struct txn_op few[STACK_OPS_MAX];
    size_t bytes = command.op_count * sizeof(*few);
    struct txn_op *many = command.op_count > STACK_OPS_MAX ? memory_alloc(bytes) : NULL;
    uint32_t scope_op = router_scoped_op(&command, run->scope);
    ASSERT_CMP(scope_op, <, command.op_count);
    command.ops = memcpy(many ? many : few, command.ops, bytes);
    command.ops[scope_op].is_scope = true;
    send_anchored(run, command);
    memory_free(many);
}

/* ---- the move to TLS ---- */

static void send_kept_write(struct run *run) {
    struct buf encoded = run->command;
    struct arena arena = {0};
    struct txn_command command;
    run->command = (struct buf){0};
    run->router->outstanding_bytes -= encoded.len;
    enum status status = txn_command_decode(slice_from_buf(&encoded), &arena, &command);
    ASSERT_CMP(status, ==, STATUS_OK); /* it was encoded here */
    send_write(run, command);
    arena_done(&arena);
    buf_done(&encoded);
}

/* A run of root at a server that requires TLS has the nameless id too, but is nobody else's. */
static void on_nameless_record(struct run *run, const struct txn_request_record *record) {
    if (record && router_scoped_is_plaintext(record))
        replay(run, record);
    else if (run->is_look_up)
        read_record(run, &run->own_id, on_looked_up);
    else
        send_kept_write(run);
}

/* A probe that finds a record is told its outcome, but not its fingerprint. */
static void on_fenced(struct run *run, const struct router_reply *reply) {
    if (reply->outcome->result == TXN_REFUSED_GUARD && !reply->outcome->replayed)
        send_kept_write(run);
    else
        read_record(run, &run->nameless_id, on_nameless_record);
}

static void raise_fence(struct run *run) {
    struct txn_status_probe probe;
    txn_status_probe_init(&probe, id_slice(&run->nameless_id), run->scope, false);
    probe.command.fingerprint = ROUTER_SCOPED_FENCE;
    submit(run, &(struct router_request){.op = ROUTER_WRITE, .command = &probe.command}, on_fenced);
}

/* A user may repeat a run that it first made in plaintext, and so under no name. While the server
 * accepts plaintext, that run may still come, and a fence keeps it out. */
static void look_among_plaintext(struct run *run, const struct router_request *request) {
    run->nameless_id = id_of(SLICE_EMPTY, request->once->key);
    if (!run->is_look_up) {
        metric_add(&metric_router_plaintext_looks_total, 1);
        txn_command_encode(&run->command, request->command);
        run->router->outstanding_bytes += run->command.len;
    }
    if (!run->is_look_up && run->router->config.plaintext)
        raise_fence(run);
    else
        read_record(run, &run->nameless_id, on_nameless_record);
}

/* ---- the beginning ---- */

static struct run *run_new(struct router *router, const struct router_request *request) {
    const struct slice user = request->user, scope = request->once->scope;
    struct run *run = memory_alloc(sizeof(*run) + user.len + scope.len);
    *run = (struct run){.router = router,
                        .user = slice_make(run->bytes, user.len),
                        .scope = slice_make(run->bytes + user.len, scope.len),
                        .deadline_us = request->deadline_us > 0
                                           ? request->deadline_us
                                           : router->now_us + router->config.default_timeout_us,
                        .account = account_ref(request->account),
                        .priority = request->priority,
                        .is_admitted = request->is_admitted,
                        .narrowed = request->narrowed,
                        .is_look_up = request->op == ROUTER_GET,
                        .own_id = id_of(router_once_owner(request), request->once->key)};
    if (user.len > 0) memcpy(run->bytes, user.data, user.len);
    memcpy(run->bytes + user.len, scope.data, scope.len);
    if (run->is_look_up) return run;
    run->cluster_version = router_cluster_version(router);
    run->fingerprint = router_scoped_fingerprint_of(
        request, router->config.plaintext && user.len == 0, run->cluster_version);
    run->is_attempt = txn_command_is_attempt(request->command);
    if (!run->is_attempt) return run;
    const uint64_t snapshot = request->command->guards[0].version;
    run->snapshot = snapshot == UINT64_MAX ? 0 : snapshot;
    run->claim_age = request->claim_age;
    return run;
}

static bool is_sound(const struct router_request *request, struct buf *error) {
    const struct router_once *once = request->once;
    if (request->op == ROUTER_WRITE) {
        struct txn_command command = *request->command;
        if (!request->narrowed) command.reserved = true;
        return router_once_check(once, &command, error) == STATUS_OK;
    }
    if (once->key.len == 0 || once->key.len > ROUTER_ONCE_KEY_BYTES_MAX) {
        buf_printf(error, "an idempotency key has 1 to %u bytes", ROUTER_ONCE_KEY_BYTES_MAX);
        return false;
    }
    if (once->scope.len > TXN_KEY_BYTES_MAX) {
        buf_printf(error, "a scope is a key, and has 1 to %u bytes", TXN_KEY_BYTES_MAX);
        return false;
    }
    return router_once_check_owner(once, error);
}

static enum router_code admit(const struct router *router, const struct router_request *request,
                              struct buf *error) {
    ASSERT(request->once->kind == 0 && !request->once->explain); /* holds have refused the scope */
    if (!is_sound(request, error)) return ROUTER_INVALID;
    return request->op == ROUTER_WRITE ? router_once_check_ready(router, request, error)
                                       : ROUTER_OK;
}

void router_scoped_submit(struct router *router, const struct router_request *request,
                          router_done_fn *done, void *ctx) {
    ASSERT(request->op == ROUTER_WRITE || request->op == ROUTER_GET);
    struct buf error = {0};
    enum router_code code = admit(router, request, &error);
    if (code != ROUTER_OK) {
        done(ctx, &(struct router_reply){.code = code, .text = slice_from_buf(&error)});
        buf_done(&error);
        return;
    }
    struct run *run = run_new(router, request);
    run->done = done;
    run->ctx = ctx;
    if (router_once_owner(request).len > 0 && router_may_have_plaintext_runs(router))
        look_among_plaintext(run, request);
    else if (run->is_look_up)
        read_record(run, &run->own_id, on_looked_up);
    else
        send_write(run, *request->command);
}
