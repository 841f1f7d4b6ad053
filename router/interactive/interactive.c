/* A transaction is OPEN until `end` gives it its outcome, once.
 *
 * 1. All reads are at start_ts, but those under a lock, which are of now. A key is guarded from
 *    its oldest read on.
 * 2. Serializable: whatever a read has shown of the stored state is under a guard, absence too. The
 *    guards hold at the commit timestamp, so the same reads would have given the same there.
 * 3. Snapshot isolation: every key that is written is under a guard; the first committer wins.
 * 4. All that it keeps is charged against the limits of one write, and never given back. The
 *    guard of a key and one write of it count as one key.
 * 5. The anchor depends on the request id alone, so all attempts meet at one record
 * (txn/attempt.h). */
#include "router/interactive/interactive.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/log.h"
#include "base/memory.h"
#include "router/interactive/write_buffer.h"
#include "router/reply_text.h"
#include "txn/reserved.h"

#define ARENA_BLOCK_BYTES 4096u
/* What a lease's marker or attachment takes in a command at most, apart from the user's key. */
#define LEASE_ROW_BYTES (TXN_RESERVED_PREFIX_BYTES + 32U)
#define RUN_AGAIN "run the transaction again under the same request id"
#define RUN_AGAIN_UNDER_KEY "run the transaction again under the same idempotency key"
#define DEADLOCK "its holder is waiting too, which may be a deadlock; "

/* What must be unchanged. */
struct conflict_span {
    struct bytesmap_node by_key; /* txn.guarded_keys, unless it is an interval */
    struct slice key, end;       /* as in a guard */
    uint64_t since_ts;
    bool paired; /* with a write of its key: the two were charged as one */
    struct conflict_span *previous;
};

struct buffered_hold_ends {
    struct router_hold_ends list;
    uint64_t serials[ROUTER_HOLD_ENDS_MAX]; /* among those of the writes */
};

struct router_txn {
    struct router_port port;
    struct router_txn_options options;
    struct router_txn_outcome outcome;
    struct arena arena; /* of all that it keeps */
    uint64_t start_ts, deadline_us;
    bool pinned; /* something was read without a lock: start_ts moves no more */
    struct router_lock_set locks;
    bool has_shortcuts; /* its router has read with a lock, so it knows `claim_age` too */
    struct router_write_buffer writes;
    struct buffered_hold_ends *hold_ends; /* NULL until the first */
    struct router_once once;              /* its key is empty if it has none */
    struct conflict_span *last_span;
    struct bytesmap guarded_keys;
    uint32_t span_count;
    bool validates; /* something was read for update */
    size_t charged_parts, charged_bytes;
    int64_t last_lease; /* that a write has named, even a dropped one; 0: none */
    /* ---- the call that is under way ---- */
    enum { CALL_NONE, CALL_AWAITED, CALL_ABANDONED } call;
    struct arena call_arena;
    struct router_request read;
    bool for_update, under_lock;
    void (*after_locks)(struct router_txn *txn);
    struct txn_command command;
    router_done_fn *read_done;
    router_txn_done_fn *commit_done;
    void *ctx;
};

/* ---- life ---- */

static bool is_open(const struct router_txn *txn) {
    return txn->outcome.state == ROUTER_TXN_OPEN;
}

static bool has_key(const struct router_txn *txn) {
    return txn->once.key.len > 0;
}

static const char *run_again(const struct router_txn *txn) {
    return has_key(txn) ? RUN_AGAIN_UNDER_KEY : RUN_AGAIN;
}

static void end(struct router_txn *txn, enum router_txn_state state, struct slice text) {
    ASSERT(is_open(txn));
    txn->outcome.state = state;
    txn->outcome.text = arena_copy(&txn->arena, text);
    router_lock_set_release(&txn->locks, &txn->port);
}

enum router_txn_state router_txn_state_of_failure(enum router_code code) {
    if (code == ROUTER_INVALID || code == ROUTER_CROSS_RANGE) return ROUTER_TXN_INVALID;
    return code == ROUTER_DENIED ? ROUTER_TXN_DENIED : ROUTER_TXN_UNAVAILABLE;
}

static bool is_server_end(enum reason reason) {
    return reason == REASON_ENDED || reason == REASON_IDLE;
}

void router_txn_note_ended(struct router_txn *txn, enum reason reason, struct slice text) {
    ASSERT(is_server_end(reason));
    ASSERT_CMP(txn->call, ==, CALL_NONE);
    if (!is_open(txn)) return;
    txn->outcome.ended = reason;
    end(txn, ROUTER_TXN_INVALID, text);
}

/* Every step begins with this. */
static bool goes_on(struct router_txn *txn) {
    ASSERT_CMP(txn->call, ==, CALL_NONE);
    if (is_open(txn) && txn->port.now_us(txn->port.ctx) >= txn->deadline_us)
        end(txn, ROUTER_TXN_DEADLINE,
            SLICE_LITERAL("the transaction's deadline passed; it can be set to at most 5 minutes"));
    return is_open(txn);
}

static const char *check_options(const struct router_txn_options *options) {
    if ((unsigned)options->priority > TXN_PRIORITY_HIGH)
        return "the priority must be low, normal or high";
    if (options->timeout_us > ROUTER_TXN_TIMEOUT_US_MAX)
        return "a transaction's deadline can be at most 5 minutes";
    if (options->request_id.len > TXN_REQUEST_ID_BYTES_MAX ||
        (options->request_id.len == 0 && !options->read_only))
        return "a transaction's request id must have 1 to 64 bytes";
    if (options->idempotency_key.len > ROUTER_ONCE_KEY_BYTES_MAX)
        return "an idempotency key has at most 256 bytes";
    if (options->idempotency_key.len > 0 && (!options->fresh_id || options->read_only))
        return "a transaction with an idempotency key takes no request id, and is not read-only";
    if (options->fingerprint.len > ROUTER_ONCE_FINGERPRINT_BYTES_MAX)
        return "a fingerprint has at most 1024 bytes";
    if (options->fingerprint.len > 0 && options->same_steps)
        return "give either a fingerprint or same_steps, not both";
    if ((options->fingerprint.len > 0 || options->same_steps) && options->idempotency_key.len == 0)
        return "requests are compared under an idempotency key; give one";
    return NULL;
}

struct router_txn *router_txn_new(const struct router_port *port,
                                  const struct router_txn_options *options) {
    struct router_txn *txn = MEMORY_NEW(struct router_txn);
    struct router_txn_options *own = &txn->options;
    arena_init(&txn->arena, ARENA_BLOCK_BYTES);
    arena_init(&txn->call_arena, ARENA_BLOCK_BYTES);
    txn->port = *port;
    *own = *options;
    if (own->at > 0) own->read_only = true;
    if (own->at != RANGE_AT_NOW) txn->start_ts = own->at;
    if (own->timeout_us == 0) own->timeout_us = ROUTER_TXN_TIMEOUT_US_MAX;
    if (own->call_timeout_us == 0) own->call_timeout_us = ROUTER_TXN_CALL_TIMEOUT_US_DEFAULT;
    if (own->call_timeout_us > own->timeout_us) own->call_timeout_us = own->timeout_us;
    if (own->age == 0) own->age = port->now_us(port->ctx);
    const char *wrong = check_options(own);
    own->request_id = wrong ? SLICE_EMPTY : arena_copy(&txn->arena, options->request_id);
    if (!wrong)
        txn->once =
            (struct router_once){.key = arena_copy(&txn->arena, options->idempotency_key),
                                 .fingerprint = arena_copy(&txn->arena, options->fingerprint),
                                 .same_steps = options->same_steps};
    own->fingerprint = txn->once.fingerprint;
    own->idempotency_key = txn->once.key;
    txn->deadline_us = port->now_us(port->ctx) + (wrong ? 0 : own->timeout_us);
    int32_t priority = (own->priority == TXN_PRIORITY_HIGH) - (own->priority == TXN_PRIORITY_LOW);
    txn->locks.claim =
        (struct range_claim){.request_id = own->request_id, .priority = priority, .age = own->age};
    if (wrong) end(txn, ROUTER_TXN_INVALID, slice_from_text(wrong));
    return txn;
}

void router_txn_free(struct router_txn *txn) {
    if (!txn) return;
    struct router_txn last = *txn; /* the release may bring the answer that frees it */
    router_buffer_done(&txn->writes);
    bytesmap_done(&txn->guarded_keys);
    arena_done(&txn->call_arena);
    if (txn->call == CALL_AWAITED)
        txn->call = CALL_ABANDONED;
    else
        memory_free(txn);
    router_lock_set_release(&last.locks, &last.port);
    arena_done(&last.arena);
}

struct router_txn_view router_txn_view(const struct router_txn *txn) {
    struct slice request_id = has_key(txn) ? SLICE_EMPTY : txn->options.request_id;
    return (struct router_txn_view){.outcome = txn->outcome,
                                    .request_id = request_id,
                                    .anchor = request_id,
                                    .start_ts = txn->start_ts,
                                    .deadline_us = txn->deadline_us,
                                    .savepoint = txn->writes.serial,
                                    .memory_bytes = sizeof(*txn) + txn->arena.used_bytes +
                                                    txn->call_arena.used_bytes,
                                    .lock_keys = txn->locks.keys,
                                    .lock_count = txn->locks.count};
}

/* The transaction may be gone when this returns. */
static void submit(struct router_txn *txn, struct router_request request, router_done_fn *done) {
    request.priority = txn->options.priority;
    request.deadline_us = txn->port.now_us(txn->port.ctx) + txn->options.call_timeout_us;
    if (request.deadline_us > txn->deadline_us) request.deadline_us = txn->deadline_us;
    txn->call = CALL_AWAITED;
    txn->port.submit(txn->port.ctx, &request, done, txn);
}

/* False: its owner has freed it meanwhile, and now the rest is gone. */
static bool take_answer(struct router_txn *txn) {
    bool awaited = txn->call == CALL_AWAITED;
    txn->call = CALL_NONE;
    if (!awaited) memory_free(txn);
    return awaited;
}

/* ---- limits ---- */

_Static_assert(TXN_COMMAND_PARTS_MAX == 10000 && TXN_COMMAND_BYTES_MAX == 10u << 20 &&
                   ROUTER_ONCE_KEY_BYTES_MAX == 256 && ROUTER_ONCE_FINGERPRINT_BYTES_MAX == 1024 &&
                   TXN_REQUEST_ID_BYTES_MAX == 64 && ROUTER_TXN_TIMEOUT_US_MAX == 5 * 60000000 &&
                   ROUTER_HOLD_ENDS_MAX == 16,
               "texts of this file name the limits");

static void end_too_large(struct router_txn *txn) {
    if (is_open(txn))
        end(txn, ROUTER_TXN_TOO_LARGE,
            SLICE_LITERAL(
                "a transaction is limited to 10000 keys, and to 10 MiB with their values; each "
                "further write of a key counts again, and a lease adds 4 KiB to a write. Split it "
                "up, or begin it read-only"));
}

static bool charge(struct router_txn *txn, size_t bytes, bool paired) {
    if (!paired) txn->charged_parts++;
    txn->charged_bytes += bytes;
    if (txn->charged_parts > TXN_COMMAND_PARTS_MAX || txn->charged_bytes > TXN_COMMAND_BYTES_MAX)
        end_too_large(txn);
    return is_open(txn);
}

static bool check_command(struct router_txn *txn, const struct txn_command *command) {
    struct buf error = {0};
    enum status status = txn_command_check(command, &error);
    if (status != STATUS_OK)
        end(txn, status == STATUS_TOO_LARGE ? ROUTER_TXN_TOO_LARGE : ROUTER_TXN_INVALID,
            slice_from_buf(&error));
    buf_done(&error);
    return status == STATUS_OK;
}

static bool may_write(struct router_txn *txn) {
    if (goes_on(txn) && txn->options.read_only)
        end(txn, ROUTER_TXN_INVALID,
            SLICE_LITERAL("a transaction that was begun read-only, or at a timestamp, cannot write "
                          "or read for update"));
    return is_open(txn);
}

/* ---- what must be unchanged ---- */

static void add_span(struct router_txn *txn, struct slice key, struct slice end_key) {
    bool paired = end_key.len == 0 && bytesmap_get(&txn->writes.by_key, key);
    if (!charge(txn, key.len + end_key.len, paired)) return;
    struct conflict_span *span = arena_alloc(&txn->arena, sizeof(*span));
    *span = (struct conflict_span){.key = arena_copy(&txn->arena, key),
                                   .end = arena_copy(&txn->arena, end_key),
                                   .since_ts = txn->start_ts,
                                   .paired = paired,
                                   .previous = txn->last_span};
    if (end_key.len == 0) bytesmap_put(&txn->guarded_keys, &span->by_key, span->key);
    txn->span_count++;
    txn->last_span = span;
}

static void guard_key(struct router_txn *txn, struct slice key) {
    if (!bytesmap_get(&txn->guarded_keys, key)) add_span(txn, key, SLICE_EMPTY);
}

/* The bounds of a guard are keys; those of a scan may be missing, or a byte longer. */
static void guard_interval(struct router_txn *txn, struct slice start, struct slice end_key) {
    uint8_t behind_all[TXN_BOUND_BYTES_MAX];
    if (start.len == 0) start = SLICE_LITERAL("\0");
    if (start.len > TXN_KEY_BYTES_MAX) start.len = TXN_KEY_BYTES_MAX;
    if (end_key.len == 0)
        end_key = slice_make(memset(behind_all, 0xff, sizeof(behind_all)), sizeof(behind_all));
    bool inclusive = end_key.len > TXN_KEY_BYTES_MAX;
    if (inclusive) end_key.len = TXN_KEY_BYTES_MAX;
    if (slice_compare(start, end_key) < 0) add_span(txn, start, end_key);
    if (inclusive) guard_key(txn, end_key);
}

/* Of a key that was locked, the snapshot may have shown an older value. */
static void backdate_guards(struct router_txn *txn, const struct router_reply *reply) {
    for (uint32_t i = 0; txn->locks.held > 0 && i < reply->row_count; i++) {
        struct bytesmap_node *node = bytesmap_get(&txn->guarded_keys, reply->rows[i].key);
        if (!node || router_buffer_hides(&txn->writes, node->key)) continue;
        struct conflict_span *span = CONTAINER_OF(node, struct conflict_span, by_key);
        if (span->since_ts > txn->start_ts) span->since_ts = txn->start_ts;
    }
}

/* Snapshot isolation does not check its plain reads, so what is locked must fit their snapshot. */
static void guard_locked(struct router_txn *txn, const struct router_reply *reply) {
    uint64_t since_ts = txn->options.snapshot_isolation ? txn->start_ts : reply->as_of;
    txn->validates = true;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct conflict_span *before = txn->last_span;
        guard_key(txn, reply->rows[i].key);
        if (txn->last_span != before) txn->last_span->since_ts = since_ts;
    }
}

static void guard_read(struct router_txn *txn, const struct router_reply *reply) {
    txn->pinned = true;
    backdate_guards(txn, reply);
    if (txn->options.read_only || (txn->options.snapshot_isolation && !txn->for_update)) return;
    if (txn->for_update) txn->validates = true;
    if (txn->read.op == ROUTER_SCAN) {
        struct slice start, end_key;
        router_page_span(&txn->read, reply, &start, &end_key);
        guard_interval(txn, start, end_key);
        return;
    }
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct slice key = reply->rows[i].key;
        if (txn->for_update || !router_buffer_hides(&txn->writes, key)) guard_key(txn, key);
    }
}

/* ---- reads ---- */

static struct router_reply reply_of_ended(const struct router_txn *txn) {
    bool late = txn->outcome.state == ROUTER_TXN_DEADLINE;
    struct slice text = txn->outcome.text;
    if (text.len == 0) text = SLICE_LITERAL("the transaction is over; begin another one");
    return (struct router_reply){
        .code = late ? ROUTER_TIMEOUT : ROUTER_INVALID, .reason = txn->outcome.ended, .text = text};
}

static void take_read(struct router_txn *txn, const struct router_reply *stored) {
    struct router_reply reply = *stored;
    struct arena arena = txn->call_arena; /* the callback may begin the next read */
    arena_init(&txn->call_arena, ARENA_BLOCK_BYTES);
    if (is_server_end(stored->reason)) router_txn_note_ended(txn, stored->reason, stored->text);
    if (stored->code == ROUTER_OK) {
        if (txn->start_ts == 0 || (txn->under_lock && !txn->pinned)) txn->start_ts = stored->as_of;
        router_buffer_overlay(&txn->writes, &txn->read, &arena, &reply);
        if (reply.code == ROUTER_OK && txn->under_lock)
            guard_locked(txn, &reply);
        else if (reply.code == ROUTER_OK)
            guard_read(txn, &reply);
        else
            end(txn, ROUTER_TXN_INVALID, reply.text);
    }
    if (!goes_on(txn)) reply = reply_of_ended(txn);
    txn->read_done(txn->ctx, &reply);
    arena_done(&arena);
}

static void on_read(void *ctx, const struct router_reply *stored) {
    if (take_answer(ctx)) take_read(ctx, stored);
}

static void send_read(struct router_txn *txn) {
    txn->read.claim_age = txn->locks.held > 0 ? txn->locks.claim.age : 0;
    submit(txn, txn->read, on_read);
}

static void keep_request(struct router_txn *txn, const struct router_request *request) {
    struct arena *arena = &txn->call_arena;
    struct slice *keys = ARENA_NEW_ARRAY(arena, struct slice, (size_t)request->key_count + 1);
    for (uint32_t i = 0; i < request->key_count; i++)
        keys[i] = arena_copy(arena, request->keys[i]);
    txn->read = *request;
    txn->read.keys = keys;
    txn->read.claim = NULL;
    txn->read.start = arena_copy(arena, request->start);
    txn->read.end = arena_copy(arena, request->end);
    txn->read.read_mode = RANGE_READ_AT;
    txn->read.max_age_ms = 0;
    txn->read.at = txn->start_ts > 0 ? txn->start_ts : RANGE_AT_NOW;
}

void router_txn_read(struct router_txn *txn, const struct router_request *request, bool for_update,
                     router_done_fn *done, void *ctx) {
    ASSERT(request->op == ROUTER_GET || request->op == ROUTER_SCAN);
    if (for_update ? !may_write(txn) : !goes_on(txn)) {
        struct router_reply reply = reply_of_ended(txn);
        done(ctx, &reply);
        return;
    }
    keep_request(txn, request);
    txn->for_update = for_update;
    txn->under_lock = false;
    txn->read_done = done;
    txn->ctx = ctx;
    send_read(txn);
}

/* ---- locks for update ---- */

static void want_lock(struct router_txn *txn, struct slice key) {
    struct txn_guard guard = {.kind = TXN_GUARD_UNCHANGED, .key = key};
    const struct txn_command alone = {.guard_count = 1, .guards = &guard};
    if (is_open(txn) && check_command(txn, &alone) &&
        !router_lock_set_want(&txn->locks, &txn->arena, key))
        end_too_large(txn);
}

static void end_waiting(struct router_txn *txn, enum router_txn_state state, struct slice why) {
    struct buf text = {0};
    txn->outcome.key = txn->locks.keys[txn->locks.held];
    buf_printf(&text, "no lock on key %s: ", log_bytes(txn->outcome.key));
    buf_append(&text, why);
    end(txn, state, slice_from_buf(&text));
    buf_done(&text);
}

static void on_acquired(void *ctx, const struct router_reply *reply);
static void read_locked(struct router_txn *txn);

/* The router may read, too, if the request has just the keys of the read, and the leaders of the
 * other locks are not waiting to hear that the transaction is no longer blocked. */
static struct router_request acquisition(struct router_txn *txn) {
    struct router_request request = router_lock_set_request(&txn->locks, RANGE_CLAIM_ACQUIRE);
    txn->locks.claim.then_read = txn->after_locks == read_locked && !txn->locks.blocked &&
                                 request.key_count == txn->read.key_count;
    return request;
}

/* The rows come in the order of the locks, which ascend. */
static void take_locked_values(struct router_txn *txn, const struct router_reply *sorted) {
    const struct slice *keys = txn->locks.keys + txn->locks.held;
    struct range_row *rows = ARENA_NEW_ARRAY(&txn->call_arena, struct range_row, sorted->row_count);
    struct router_reply reply = *sorted;
    for (uint32_t i = 0; i < sorted->row_count; i++) {
        uint32_t at = 0;
        while (!slice_equal(keys[at], txn->read.keys[i]))
            at++;
        rows[i] = sorted->rows[at];
    }
    reply.rows = rows;
    txn->has_shortcuts = true;
    router_lock_set_take_all(&txn->locks, &txn->port);
    take_read(txn, &reply);
}

static bool has_values(const struct router_txn *txn, const struct router_reply *reply) {
    return reply->code == ROUTER_OK && reply->as_of > 0 && txn->after_locks == read_locked &&
           reply->row_count == txn->read.key_count &&
           reply->row_count == txn->locks.count - txn->locks.held;
}

/* Goes on with after_locks when all that are wanted are held, or the transaction has ended. */
static void acquire(struct router_txn *txn) {
    if (txn->locks.held == txn->locks.count)
        txn->after_locks(txn);
    else
        submit(txn, acquisition(txn), on_acquired);
}

/* A waiter's last question runs out of time even at a healthy node. */
static struct slice why_late(const struct router_txn *txn, const struct router_reply *reply) {
    if (txn->port.now_us(txn->port.ctx) < txn->locks.in_line_until_us)
        return SLICE_LITERAL("the transaction's deadline passed while it waited behind another "
                             "transaction; see `flotilla admin contention`");
    return reply->code != ROUTER_OK ? reply->text
                                    : SLICE_LITERAL("the transaction's deadline passed");
}

static void on_acquired(void *ctx, const struct router_reply *reply) {
    struct router_txn *txn = ctx;
    if (!take_answer(txn)) return;
    if (has_values(txn, reply)) {
        take_locked_values(txn, reply);
        return;
    }
    uint64_t now_us = txn->port.now_us(txn->port.ctx);
    if (is_server_end(reply->reason)) router_txn_note_ended(txn, reply->reason, reply->text);
    /* A router tells of a deadline a little before it. */
    else if (now_us >= txn->deadline_us ||
             (reply->code == ROUTER_TIMEOUT && now_us + RANGE_CLAIM_RENEW_US >= txn->deadline_us))
        end_waiting(txn, ROUTER_TXN_DEADLINE, why_late(txn, reply));
    else if (reply->code != ROUTER_OK)
        end_waiting(txn, router_txn_state_of_failure(reply->code), reply->text);
    else if (!router_lock_set_take(&txn->locks, &txn->port, reply))
        end_waiting(txn, ROUTER_TXN_CONFLICT,
                    has_key(txn) ? SLICE_LITERAL(DEADLOCK RUN_AGAIN_UNDER_KEY)
                                 : SLICE_LITERAL(DEADLOCK RUN_AGAIN));
    txn->outcome.met_standby = reply->reason == REASON_STANDBY;
    acquire(txn);
}

static void read_locked(struct router_txn *txn) {
    if (is_open(txn)) {
        txn->read.at = RANGE_AT_NOW;
        send_read(txn);
        return;
    }
    struct router_reply reply = reply_of_ended(txn);
    txn->read_done(txn->ctx, &reply);
}

void router_txn_lock(struct router_txn *txn, const struct router_request *request,
                     router_done_fn *done, void *ctx) {
    ASSERT(request->op == ROUTER_GET);
    if (may_write(txn)) keep_request(txn, request);
    for (uint32_t i = 0; i < request->key_count; i++)
        want_lock(txn, request->keys[i]);
    txn->under_lock = true;
    txn->read_done = done;
    txn->ctx = ctx;
    txn->after_locks = read_locked;
    acquire(txn);
}

struct router_request router_txn_renewal(struct router_txn *txn) {
    return router_lock_set_request(&txn->locks, RANGE_CLAIM_RENEW);
}

/* ---- writes ---- */

static bool charge_write(struct router_txn *txn, const struct txn_op *op) {
    struct bytesmap_node *node = bytesmap_get(&txn->guarded_keys, op->key);
    struct conflict_span *span = node ? CONTAINER_OF(node, struct conflict_span, by_key) : NULL;
    bool pairs = span && !span->paired;
    if (pairs) span->paired = true;
    return charge(txn, op->key.len + op->value.len, pairs);
}

void router_txn_write(struct router_txn *txn, const struct txn_op *op) {
    struct txn_op copy = *op;
    const struct txn_command alone = {.op_count = 1, .ops = &copy};
    if (may_write(txn) && check_command(txn, &alone) && charge_write(txn, op))
        router_buffer_add(&txn->writes, &txn->arena, op);
}

/* The port adds an attachment for each such put, and a guard for each lease. */
static void charge_lease(struct router_txn *txn, struct slice key, int64_t lease) {
    bool guarded = lease == txn->last_lease;
    txn->last_lease = lease;
    if (charge(txn, LEASE_ROW_BYTES + key.len, false) && !guarded)
        (void)charge(txn, LEASE_ROW_BYTES, false); /* a failure ends the transaction */
}

/* Only a put can carry a lease, so an insert is one without a value and then that put. */
void router_txn_write_with_lease(struct router_txn *txn, const struct txn_op *op, int64_t lease) {
    if (!may_write(txn)) return;
    if (lease == 0 || txn_op_traits(op->kind)->operand != TXN_OPERAND_VALUE) {
        end(txn, ROUTER_TXN_INVALID,
            SLICE_LITERAL("a write with a lease needs the lease's id, and a put or an insert"));
        return;
    }
    if (txn_op_traits(op->kind)->inserts)
        router_txn_write(txn, &(struct txn_op){.kind = TXN_OP_INSERT,
                                               .may_damage_ledgers = op->may_damage_ledgers,
                                               .key = op->key});
    const struct txn_op put = {.kind = TXN_OP_PUT,
                               .tracked = true,
                               .may_damage_ledgers = op->may_damage_ledgers,
                               .key = op->key,
                               .value = op->value,
                               .lease = lease};
    router_txn_write(txn, &put);
    charge_lease(txn, op->key, lease);
}

static uint32_t hold_end_count(const struct router_txn *txn) {
    return txn->hold_ends ? txn->hold_ends->list.count : 0;
}

void router_txn_end_hold(struct router_txn *txn, const struct router_hold_end *hold_end) {
    uint32_t count = hold_end_count(txn);
    if (!may_write(txn)) return;
    if (count == ROUTER_HOLD_ENDS_MAX) {
        end(txn, ROUTER_TXN_TOO_LARGE, SLICE_LITERAL("a transaction can end at most 16 holds"));
        return;
    }
    if (!txn->hold_ends) {
        txn->hold_ends = arena_alloc(&txn->arena, sizeof(*txn->hold_ends));
        *txn->hold_ends = (struct buffered_hold_ends){0};
    }
    txn->hold_ends->list.items[count] = *hold_end;
    txn->hold_ends->list.count = count + 1;
    txn->hold_ends->serials[count] = ++txn->writes.serial;
}

void router_txn_set_result(struct router_txn *txn, struct slice result) {
    const struct router_once once = {.key = txn->once.key, .result = result};
    struct buf error = {0};
    if (!goes_on(txn)) return;
    enum status status = router_once_check(&once, &(struct txn_command){0}, &error);
    if (status != STATUS_OK)
        end(txn, status == STATUS_TOO_LARGE ? ROUTER_TXN_TOO_LARGE : ROUTER_TXN_INVALID,
            slice_from_buf(&error));
    else if (charge(txn, result.len, true))
        txn->once.result = arena_copy(&txn->arena, result);
    buf_done(&error);
}

void router_txn_roll_back_to(struct router_txn *txn, uint64_t savepoint) {
    if (!goes_on(txn)) return;
    if (savepoint > txn->writes.serial)
        end(txn, ROUTER_TXN_INVALID, SLICE_LITERAL("that is not a savepoint of this transaction"));
    else
        router_buffer_drop_after(&txn->writes, savepoint);
    while (hold_end_count(txn) > 0 && txn->hold_ends->serials[hold_end_count(txn) - 1] > savepoint)
        txn->hold_ends->list.count--;
}

/* ---- the commit ---- */

static bool has_lease_ended(const struct router_txn *txn, const struct txn_outcome *outcome) {
    return outcome->result == TXN_REFUSED_GUARD && outcome->index >= txn->command.guard_count &&
           txn_command_uses_meta(&txn->command);
}

static void end_refused(struct router_txn *txn, const struct router_reply *reply) {
    const struct txn_outcome *outcome = reply->outcome;
    const struct txn_command *command = &txn->command;
    enum router_txn_state state = ROUTER_TXN_REFUSED;
    struct buf text = {0};
    bool conflict = outcome->result == TXN_REFUSED_GUARD || outcome->result == TXN_REFUSED_TOO_OLD;
    /* The record of a conflict does not say whose it is; that of an only attempt is its own. */
    if (outcome->other_attempt && !(conflict && txn->options.fresh_id)) {
        if (conflict) state = ROUTER_TXN_CONFLICT;
        buf_printf(&text, "an attempt under this request id was not committed: %s",
                   conflict ? "a conflict; " RUN_AGAIN : txn_result_text(outcome->result));
    } else if (has_lease_ended(txn, outcome)) {
        state = ROUTER_TXN_ABORTED;
        txn->outcome.lease_ended = true;
        buf_printf(&text, "a lease that a write names has ended, or never existed; nothing was "
                          "written. Grant a new lease");
    } else if (conflict) {
        state = ROUTER_TXN_CONFLICT;
        if (outcome->index < command->guard_count)
            txn->outcome.key = command->guards[outcome->index].key;
        buf_printf(
            &text, "conflict at key %s: %s; %s", log_bytes(txn->outcome.key),
            outcome->result == TXN_REFUSED_GUARD
                ? "it, or a key in an interval that starts at it, was written after the snapshot"
                : "the snapshot is older than the cluster's retention",
            run_again(txn));
    } else if (outcome->result == TXN_REFUSED_WORK) {
        state = ROUTER_TXN_TOO_LARGE;
        buf_printf(&text, "%s", txn_result_text(outcome->result));
    } else if (outcome->result == TXN_REFUSED_REQUEST_ID_REUSED) {
        buf_printf(
            &text,
            "the request id is used up, by a status query or by another write, which may be done");
    } else if (outcome->result == TXN_REFUSED_HOLD_ENDED && outcome->index < hold_end_count(txn)) {
        buf_printf(&text, "hold %016" PRIx64 " is not open; nothing was written",
                   (uint64_t)txn->hold_ends->list.items[outcome->index].id);
    } else if (outcome->index >= command->op_count && hold_end_count(txn) > 0) {
        buf_printf(&text, "a step or the give-back of a hold: %s",
                   txn_result_text(outcome->result));
        if (reply->hold_key.len > 0) buf_printf(&text, " (key %s)", log_bytes(reply->hold_key));
    } else {
        if (outcome->index < command->op_count) txn->outcome.key = command->ops[outcome->index].key;
        buf_printf(&text, "key %s: %s", log_bytes(txn->outcome.key),
                   txn_result_text(outcome->result));
    }
    if (conflict) txn->outcome.replayed = false;
    if (state == ROUTER_TXN_REFUSED) txn->outcome.refusal = outcome->result;
    end(txn, state, slice_from_buf(&text));
    buf_done(&text);
}

static void end_committed(struct router_txn *txn, uint64_t commit_ts) {
    txn->outcome.commit_ts = commit_ts;
    end(txn, ROUTER_TXN_COMMITTED, SLICE_EMPTY);
}

static bool is_validated(const struct router_txn *txn) {
    return txn->writes.count > 0 || txn->validates || hold_end_count(txn) > 0;
}

static void end_decided(struct router_txn *txn, const struct router_reply *reply) {
    const struct txn_outcome *outcome = reply->outcome;
    /* Attempts that have read nothing may be the same command. */
    bool replayed = outcome->other_attempt ||
                    (outcome->replayed && txn->start_ts == 0 && !txn->options.fresh_id);
    txn->outcome = (struct router_txn_outcome){.replayed = replayed};
    if (outcome->result != TXN_DONE)
        end_refused(txn, reply);
    else
        end_committed(txn, replayed || is_validated(txn) ? outcome->commit_ts : txn->start_ts);
}

/* The key's record may tell of a write whose guard has failed. That is no conflict. */
static void end_under_key(struct router_txn *txn, const struct router_reply *reply) {
    const struct txn_outcome *outcome = reply->outcome;
    const struct router_once_reply told =
        reply->once ? *reply->once : (struct router_once_reply){0};
    struct buf text = {0};
    txn->outcome = (struct router_txn_outcome){.replayed = outcome->other_attempt,
                                               .result = arena_copy(&txn->arena, told.result),
                                               .steps_differed = told.steps_differed};
    if (outcome->result == TXN_REFUSED_REQUEST_ID_REUSED)
        buf_printf(&text,
                   "the idempotency key was used for another kind of request, which may be done");
    else if (outcome->result == TXN_REFUSED_MISMATCH)
        buf_append(&text, router_refusal_text(reply));
    else if (outcome->other_attempt)
        buf_printf(&text, "an earlier run under this idempotency key was refused: %s",
                   txn_result_text(outcome->result));
    if (outcome->result == TXN_DONE) {
        end_committed(txn, outcome->commit_ts);
    } else if (text.len == 0) {
        end_refused(txn, reply);
    } else {
        txn->outcome.refusal = outcome->result;
        end(txn, ROUTER_TXN_REFUSED, slice_from_buf(&text));
    }
    buf_done(&text);
}

/* The router releases the keys that were written. A renewal that comes behind that would lock them
 * again, so a transaction that is old enough for one releases them once more. */
static bool is_all_released(const struct router_txn *txn, const struct router_reply *reply) {
    uint64_t begun_us = txn->deadline_us - txn->options.timeout_us;
    return reply->released && txn->locks.count == txn->writes.by_key.count &&
           txn->port.now_us(txn->port.ctx) < begun_us + RANGE_CLAIM_RENEW_US;
}

static void send_commit(struct router_txn *txn);

/* What is UNKNOWN stays so until it is decided. */
static void on_commit(void *ctx, const struct router_reply *reply) {
    struct router_txn *txn = ctx;
    enum router_code code = reply->code;
    if (!take_answer(txn)) return;
    if (is_server_end(reply->reason)) {
        router_txn_note_ended(txn, reply->reason, reply->text);
    } else if (code == ROUTER_INVALID &&
               txn->has_shortcuts) { /* an older router may have taken over */
        txn->has_shortcuts = false;
        send_commit(txn);
        return;
    }
    txn->outcome.met_standby = reply->reason == REASON_STANDBY;
    if (is_all_released(txn, reply)) router_lock_set_clear(&txn->locks);
    if (code == ROUTER_OK && has_key(txn))
        end_under_key(txn, reply);
    else if (code == ROUTER_OK)
        end_decided(txn, reply);
    else if (code == ROUTER_UNKNOWN && is_open(txn))
        end(txn, ROUTER_TXN_UNKNOWN, reply->text);
    else if (goes_on(txn))
        end(txn, router_txn_state_of_failure(code), reply->text);
    txn->commit_done(txn->ctx, &txn->outcome);
}

/* A transaction that has read nothing has no snapshot: it begins when it commits. */
static void guard_writes(struct router_txn *txn) {
    if (txn->start_ts == 0) return;
    for (const struct router_buffered *write = txn->writes.last; write; write = write->previous)
        guard_key(txn, write->op.key);
}

static bool make_command(struct router_txn *txn) {
    if (txn->options.snapshot_isolation) guard_writes(txn);
    uint32_t guard_count = 1 + (is_validated(txn) ? txn->span_count : 0),
             op_count = txn->writes.count;
    struct txn_command *command = &txn->command;
    *command = (struct txn_command){
        .request_id = txn->options.request_id,
        .guard_count = guard_count,
        .op_count = op_count,
        .guards = ARENA_NEW_ARRAY(&txn->arena, struct txn_guard, guard_count + 1),
        .ops = ARENA_NEW_ARRAY(&txn->arena, struct txn_op, op_count + 1)};
    command->guards[0] =
        (struct txn_guard){.kind = TXN_GUARD_ANCHOR,
                           .key = txn->options.request_id,
                           .version = txn->start_ts > 0 ? txn->start_ts : UINT64_MAX};
    for (const struct conflict_span *span = txn->last_span; guard_count > 1; span = span->previous)
        command->guards[--guard_count] = (struct txn_guard){.kind = TXN_GUARD_UNCHANGED,
                                                            .key = span->key,
                                                            .end = span->end,
                                                            .version = span->since_ts};
    for (const struct router_buffered *write = txn->writes.last; write; write = write->previous)
        command->ops[--op_count] = write->op;
    return is_open(txn) && check_command(txn, command);
}

/* One without writes may have seen those of an earlier attempt, or that one may still be under way.
 */
static bool needs_anchor(const struct router_txn *txn) {
    return is_validated(txn) || has_key(txn) || !(txn->options.fresh_id || txn->options.read_only);
}

static void send_commit(struct router_txn *txn) {
    bool again = txn->outcome.state == ROUTER_TXN_UNKNOWN &&
                 txn->port.now_us(txn->port.ctx) < txn->deadline_us;
    if (!again && (!is_open(txn) || !make_command(txn))) {
        txn->commit_done(txn->ctx, &txn->outcome);
        return;
    }
    const struct router_request request = {
        .op = ROUTER_WRITE,
        .command = &txn->command,
        .once = has_key(txn) ? &txn->once : NULL,
        .hold_ends = hold_end_count(txn) > 0 ? &txn->hold_ends->list : NULL,
        .claim_age = txn->has_shortcuts && !again ? txn->options.age : 0};
    submit(txn, request, on_commit);
}

/* Who holds locks must not wait for others as a write does: no deadlock would be seen there. */
static void lock_writes(struct router_txn *txn) {
    for (const struct router_buffered *write = txn->writes.last; write; write = write->previous)
        want_lock(txn, write->op.key);
}

void router_txn_commit(struct router_txn *txn, router_txn_done_fn *done, void *ctx) {
    if (goes_on(txn) && !needs_anchor(txn)) end_committed(txn, txn->start_ts);
    if (txn->locks.held > 0) lock_writes(txn);
    txn->commit_done = done;
    txn->ctx = ctx;
    txn->after_locks = send_commit;
    acquire(txn);
}
