/* The beginning and the end of an interactive transaction, and its writes. state.h has the
 * invariants. */
#include "router/interactive/interactive.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "router/interactive/turns.h"
#include "txn/reserved.h"

/* What a lease's marker or attachment takes in a command at most, apart from the user's key. */
#define LEASE_ROW_BYTES (TXN_RESERVED_PREFIX_BYTES + 32U)
/* An id that begins with a key has at most so much of that, and then of the fresh id. */
#define ID_KEY_BYTES_MAX 40U
#define ID_FRESH_BYTES_MAX (TXN_REQUEST_ID_BYTES_MAX - ID_KEY_BYTES_MAX)

_Static_assert(ROUTER_ONCE_KEY_BYTES_MAX == 256 && ROUTER_ONCE_FINGERPRINT_BYTES_MAX == 1024 &&
                   TXN_REQUEST_ID_BYTES_MAX == 64 && ROUTER_TXN_TIMEOUT_US_MAX == 5 * 60000000 &&
                   ROUTER_HOLD_ENDS_MAX == 16 && TXN_KEY_BYTES_MAX == 4096,
               "texts of this file name the limits");
_Static_assert(ROUTER_TXN_CONTENDED_KEYS_MAX == 16, "check_options names this limit");

/* ---- life ---- */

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
    if (options->scope.len > 0 && options->idempotency_key.len == 0)
        return "a scope belongs to an idempotency key; give one";
    if (options->scope.len > TXN_KEY_BYTES_MAX) return "a scope is a key, and has 1 to 4096 bytes";
    if (options->contended_count > ROUTER_TXN_CONTENDED_KEYS_MAX)
        return "a transaction has at most 16 contended keys; give those of the last outcome";
    for (uint32_t i = 0; i < options->contended_count; i++)
        if (options->contended_keys[i].len == 0 ||
            options->contended_keys[i].len > TXN_KEY_BYTES_MAX)
            return "a contended key has 1 to 4096 bytes; give those of the last outcome";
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
                                 .scope = arena_copy(&txn->arena, options->scope),
                                 .same_steps = options->same_steps};
    own->scope = txn->once.scope;
    own->fingerprint = txn->once.fingerprint;
    own->idempotency_key = txn->once.key;
    txn->deadline_us = port->now_us(port->ctx) + (wrong ? 0 : own->timeout_us);
    txn->locks.claim = (struct range_claim){
        .request_id = own->request_id, .priority = router_txn_claim_priority(txn), .age = own->age};
    /* The attempts of one scope share a request id, and compare their snapshots with its record. */
    txn->floating.is_allowed =
        own->is_first_attempt && !own->read_only && !own->snapshot_isolation && own->scope.len == 0;
    for (uint32_t i = 0; !wrong && i < options->contended_count; i++)
        router_txn_note_contended(txn, options->contended_keys[i]);
    own->contended_keys = NULL;
    if (wrong) router_txn_end(txn, ROUTER_TXN_INVALID, slice_from_text(wrong));
    return txn;
}

/* Programs store ids as text. */
static size_t text_prefix_len(struct slice key, size_t len_max) {
    size_t len = 0;
    while (len < key.len) {
        uint32_t code_point;
        const size_t more =
            slice_decode_utf8(slice_make(key.data + len, key.len - len), &code_point);
        if (more == 0 || len + more > len_max) break;
        len += more;
    }
    return len;
}

void router_txn_anchor_at(struct router_txn *txn, struct slice key) {
    if (!txn->options.fresh_id || txn->is_anchored || !router_txn_is_open(txn)) return;
    txn->is_anchored = true;
    const struct slice fresh = txn->options.request_id;
    const size_t key_len = text_prefix_len(key, ID_KEY_BYTES_MAX);
    const size_t fresh_len = min_u64(fresh.len, ID_FRESH_BYTES_MAX);
    if (key_len == 0 || fresh_len == 0) return;
    uint8_t *id = arena_alloc(&txn->arena, key_len + fresh_len);
    memcpy(id, key.data, key_len);
    memcpy(id + key_len, fresh.data + fresh.len - fresh_len, fresh_len);
    txn->options.request_id = slice_make(id, key_len + fresh_len);
    txn->locks.claim.request_id = txn->options.request_id;
}

void router_txn_free(struct router_txn *txn) {
    if (!txn) return;
    struct router_txn last = *txn; /* the release may bring the answer that frees it */
    router_buffer_done(&txn->writes);
    router_read_set_done(&txn->reads);
    buf_done(&txn->page_start);
    buf_done(&txn->page_end);
    arena_done(&txn->call_arena);
    if (txn->call == CALL_AWAITED)
        txn->call = CALL_ABANDONED;
    else
        memory_free(txn);
    router_txn_end_turns(&last);
    router_interval_set_release(&last.intervals, &last.port, last.locks.claim);
    router_lock_set_release(&last.locks, &last.port);
    arena_done(&last.arena);
}

struct router_txn_view router_txn_view(const struct router_txn *txn) {
    struct slice request_id = router_txn_has_key(txn) ? SLICE_EMPTY : txn->options.request_id;
    return (struct router_txn_view){
        .outcome = txn->outcome,
        .request_id = request_id,
        .anchor = request_id,
        .start_ts = router_txn_floats(txn) ? 0 : txn->start_ts,
        .contended_keys = txn->contended,
        .contended_count = txn->contended_count,
        .waits_for_turn = txn->turns.held < txn->turns.count,
        .deadline_us = txn->deadline_us,
        .savepoint = txn->writes.serial,
        .memory_bytes = sizeof(*txn) + txn->arena.used_bytes + txn->call_arena.used_bytes +
                        router_read_set_memory_bytes(&txn->reads),
        .has_guarded = txn->has_page,
        .guarded = {slice_from_buf(&txn->page_start), slice_from_buf(&txn->page_end)},
        .scan_id = txn->read.op == ROUTER_SCAN ? router_txn_scan_id(txn) : 0,
        .lock_keys = txn->locks.keys,
        .intervals = txn->intervals,
        .lock_count = txn->locks.count};
}

/* ---- writes ---- */

static bool charge_write(struct router_txn *txn, const struct txn_op *op) {
    struct router_read_key *read = router_read_set_find(&txn->reads, op->key);
    bool pairs = read && !read->paired;
    if (pairs) read->paired = true;
    return router_txn_charge(txn, op->key.len + op->value.len, pairs);
}

void router_txn_write(struct router_txn *txn, const struct txn_op *op) {
    struct txn_op copy = *op;
    const struct txn_command alone = {.op_count = 1, .ops = &copy};
    if (!router_txn_may_write(txn) || !router_txn_check_command(txn, &alone)) return;
    if (op->kind == TXN_OP_CLEAR && router_buffer_clear_count(&txn->writes) == TXN_CLEARS_MAX)
        router_txn_end(txn, ROUTER_TXN_TOO_LARGE,
                       SLICE_LITERAL("a transaction can clear at most 100 spans"));
    else if (charge_write(txn, op))
        router_buffer_add(&txn->writes, &txn->arena, op);
}

/* The port adds an attachment for each such put, and a guard for each lease. */
static void charge_lease(struct router_txn *txn, struct slice key, int64_t lease) {
    bool guarded = lease == txn->last_lease;
    txn->last_lease = lease;
    if (router_txn_charge(txn, LEASE_ROW_BYTES + key.len, false) && !guarded)
        (void)router_txn_charge(txn, LEASE_ROW_BYTES, false); /* a failure ends the transaction */
}

/* Only a put can carry a lease, so an insert is one without a value and then that put. */
void router_txn_write_with_lease(struct router_txn *txn, const struct txn_op *op, int64_t lease) {
    if (!router_txn_may_write(txn)) return;
    if (lease == 0 || txn_op_traits(op->kind)->operand != TXN_OPERAND_VALUE) {
        router_txn_end(
            txn, ROUTER_TXN_INVALID,
            SLICE_LITERAL("a write with a lease needs the lease's id, and a put or an insert"));
        return;
    }
    if (txn_op_traits(op->kind)->inserts)
        router_txn_write(txn, &(struct txn_op){.kind = TXN_OP_INSERT,
                                               .has_consent = op->has_consent,
                                               .key = op->key});
    const struct txn_op put = {.kind = TXN_OP_PUT,
                               .tracked = true,
                               .has_consent = op->has_consent,
                               .key = op->key,
                               .value = op->value,
                               .lease = lease,
                               .ttl_ms = op->ttl_ms, /* these three for the check to refuse */
                               .deadline_ms = op->deadline_ms,
                               .keeps_ttl = op->keeps_ttl};
    router_txn_write(txn, &put);
    charge_lease(txn, op->key, lease);
}

void router_txn_end_hold(struct router_txn *txn, const struct router_hold_end *hold_end) {
    uint32_t count = router_txn_hold_end_count(txn);
    if (!router_txn_may_write(txn)) return;
    if (count == ROUTER_HOLD_ENDS_MAX) {
        router_txn_end(txn, ROUTER_TXN_TOO_LARGE,
                       SLICE_LITERAL("a transaction can end at most 16 holds"));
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
    const struct router_once once = {
        .key = txn->once.key, .scope = txn->once.scope, .result = result};
    struct buf error = {0};
    if (!router_txn_goes_on(txn) || (result.len == 0 && once.scope.len > 0)) return;
    enum status status = router_once_check(&once, &(struct txn_command){0}, &error);
    if (status != STATUS_OK)
        router_txn_end(txn, status == STATUS_TOO_LARGE ? ROUTER_TXN_TOO_LARGE : ROUTER_TXN_INVALID,
                       slice_from_buf(&error));
    else if (router_txn_charge(txn, result.len, true))
        txn->once.result = arena_copy(&txn->arena, result);
    buf_done(&error);
}

void router_txn_roll_back_to(struct router_txn *txn, uint64_t savepoint) {
    if (!router_txn_goes_on(txn)) return;
    if (savepoint > txn->writes.serial)
        router_txn_end(txn, ROUTER_TXN_INVALID,
                       SLICE_LITERAL("that is not a savepoint of this transaction"));
    else
        router_buffer_drop_after(&txn->writes, savepoint);
    while (router_txn_hold_end_count(txn) > 0 &&
           txn->hold_ends->serials[router_txn_hold_end_count(txn) - 1] > savepoint)
        txn->hold_ends->list.count--;
}
