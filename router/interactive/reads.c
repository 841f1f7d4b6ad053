/* The reads of an interactive transaction, and its locks for update. */
#include "router/interactive/reads.h"

#include "base/assert.h"
#include "base/log.h"
#include "base/numbers.h"
#include "router/interactive/floating.h"
#include "router/interactive/turns.h"

#define DEADLOCK "its holder is waiting too, which may be a deadlock; "
/* The holder of a key may be waiting at the fence of a locked interval. So a transaction that has
 * one goes to the head of the key's queue, and reads the key without its lock after so long.
 * Whichever commits second has a conflict. */
#define FENCED_WAIT_US 200000U
#define FENCED_PRIORITY 2 /* above that of TXN_PRIORITY_HIGH */

_Static_assert(ROUTER_LOCKED_INTERVALS_MAX == 16, "a text of this file names the limit");

/* ---- what must be unchanged ---- */

/* Of a key that was locked, the snapshot may have shown an older value. A write that came after a
 * scan began hides nothing from it. */
static void backdate_guards(struct router_txn *txn, const struct router_reply *reply) {
    const bool shows_all_writes = txn->read.op == ROUTER_GET || txn->scan_last == txn->writes.last;
    for (uint32_t i = 0; router_txn_holds_locks(txn) && i < reply->row_count; i++) {
        struct router_read_key *read = router_read_set_find(&txn->reads, reply->rows[i].key);
        if (!read || (shows_all_writes && router_buffer_hides(&txn->writes, read->by_key.key)))
            continue;
        if (read->since_ts > txn->start_ts) read->since_ts = txn->start_ts;
    }
}

/* Snapshot isolation does not check its plain reads, so what is locked must fit their snapshot. */
static void guard_locked(struct router_txn *txn, const struct router_reply *reply) {
    uint64_t since_ts = txn->options.snapshot_isolation ? txn->start_ts : reply->as_of;
    txn->validates = true;
    if (txn->read.op == ROUTER_SCAN) {
        struct router_locked_interval *locked =
            router_interval_set_find(&txn->intervals, &txn->read);
        if (locked->read_ts == 0) locked->since_ts = since_ts;
        locked->read_ts = reply->as_of;
        return;
    }
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct router_read_key *before = txn->reads.last_key;
        router_txn_guard_key(txn, reply->rows[i].key);
        if (txn->reads.last_key != before) txn->reads.last_key->since_ts = since_ts;
    }
}

/* A page that has all the rows that were asked for ends with the last one, so that it says nothing
 * of the gap behind. The next page then joins it, also if its caller goes on after that row. */
static void end_at_last_row(const struct router_request *scan, struct arena *arena,
                            struct router_reply *page) {
    if (!page->more || page->row_count == 0 || page->row_count != scan->row_limit) return;
    const struct slice last = page->rows[page->row_count - 1].key;
    uint8_t *behind = arena_alloc(arena, last.len + 1);
    memcpy(behind, last.data, last.len);
    behind[last.len] = 0;
    page->resume = scan->reverse ? last : slice_make(behind, last.len + 1);
}

static void guard_page(struct router_txn *txn, const struct router_reply *reply) {
    struct router_interval page;
    router_page_span(&txn->read, reply, &page.start, &page.end);
    if (router_read_set_is_empty_interval(page)) return;
    router_read_set_cover(&txn->reads, page, +1);
    buf_assign(&txn->page_start, page.start);
    buf_assign(&txn->page_end, page.end);
    txn->has_page = router_txn_charge(txn, 0, true);
}

static void guard_read(struct router_txn *txn, const struct router_reply *reply) {
    const bool for_update = txn->read_kind == ROUTER_TXN_READ_FOR_UPDATE;
    txn->pinned = true;
    if (txn->read_kind == ROUTER_TXN_READ_SNAPSHOT) return;
    backdate_guards(txn, reply);
    if (txn->options.read_only || (txn->options.snapshot_isolation && !for_update)) return;
    if (for_update) txn->validates = true;
    if (txn->read.op == ROUTER_SCAN) {
        guard_page(txn, reply);
        return;
    }
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct slice key = reply->rows[i].key;
        if (for_update || !router_buffer_hides(&txn->writes, key)) router_txn_guard_key(txn, key);
    }
}

void router_txn_unread(struct router_txn *txn, struct router_interval interval) {
    if (!router_txn_is_open(txn) || router_read_set_is_empty_interval(interval)) return;
    router_read_set_cover(&txn->reads, interval, -1);
    (void)router_txn_charge(txn, 0, true); /* a failure ends the transaction */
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
    if (router_txn_is_server_end(stored->reason))
        router_txn_note_ended(txn, stored->reason, stored->text);
    if (stored->code == ROUTER_OK) {
        const bool under_lock = txn->read_kind == ROUTER_TXN_READ_LOCKED;
        if (txn->start_ts == 0 || (under_lock && !txn->pinned))
            txn->start_ts = max_u64(txn->start_ts, stored->as_of);
        router_buffer_overlay(&txn->writes, txn->scan_last, &txn->read, &arena, &reply);
        if (reply.code == ROUTER_OK && txn->read.op == ROUTER_SCAN)
            end_at_last_row(&txn->read, &arena, &reply);
        if (reply.code == ROUTER_OK && under_lock)
            guard_locked(txn, &reply);
        else if (reply.code == ROUTER_OK)
            guard_read(txn, &reply);
        else
            router_txn_end(txn, ROUTER_TXN_INVALID, reply.text);
    }
    if (!router_txn_goes_on(txn)) reply = reply_of_ended(txn);
    txn->read_done(txn->ctx, &reply);
    arena_done(&arena);
}

static void on_read(void *ctx, const struct router_reply *stored) {
    if (router_txn_take_answer(ctx)) take_read(ctx, stored);
}

static void send_read(struct router_txn *txn) {
    txn->read.claim_age = router_txn_holds_locks(txn) ? txn->locks.claim.age : 0;
    router_txn_submit(txn, txn->read, on_read);
}

static void read_snapshot(struct router_txn *txn, const struct router_reply *failure) {
    if (failure) {
        take_read(txn, failure);
        return;
    }
    txn->read.at = txn->start_ts > 0 ? txn->start_ts : RANGE_AT_NOW;
    send_read(txn);
}

/* The router may have taken a snapshot after all, and that of release 0.7.0 refuses to date. */
static void on_dated(void *ctx, const struct router_reply *stored) {
    struct router_txn *txn = ctx;
    if (!router_txn_take_answer(txn)) return;
    const bool is_refused = stored->code == ROUTER_INVALID;
    const bool is_snapshot = stored->as_of > 0 && !router_txn_floats(txn);
    if (is_refused || (stored->code == ROUTER_OK && !is_snapshot && !router_txn_float(txn, stored)))
        router_txn_fix_snapshot(txn, read_snapshot);
    else
        take_read(txn, stored);
}

/* The transaction may have ended while it waited for its turns; take_read then tells why. */
static void read_unlocked(struct router_txn *txn) {
    if (!router_txn_is_open(txn))
        take_read(txn, &(struct router_reply){.code = ROUTER_INVALID});
    else if (router_txn_may_float(txn))
        router_txn_submit(txn,
                          (struct router_request){.op = ROUTER_GET,
                                                  .is_dated = true,
                                                  .key_count = txn->read.key_count,
                                                  .keys = txn->read.keys,
                                                  .with_meta = txn->read.with_meta},
                          on_dated);
    else
        router_txn_fix_snapshot(txn, read_snapshot);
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
    txn->read.deadline_us = 0;
    txn->read.is_dated = false;
    router_txn_choose_writes(txn);
}

static void begin_read(struct router_txn *txn, const struct router_request *request,
                       enum router_txn_read_kind kind, router_done_fn *done, void *ctx) {
    ASSERT(request->op == ROUTER_GET || request->op == ROUTER_SCAN);
    txn->has_page = false;
    if (kind == ROUTER_TXN_READ_FOR_UPDATE ? !router_txn_may_write(txn)
                                           : !router_txn_goes_on(txn)) {
        struct router_reply reply = reply_of_ended(txn);
        done(ctx, &reply);
        return;
    }
    keep_request(txn, request);
    txn->read_kind = kind;
    txn->read_done = done;
    txn->ctx = ctx;
    router_txn_take_turns(txn, read_unlocked);
}

void router_txn_read(struct router_txn *txn, const struct router_request *request, bool for_update,
                     router_done_fn *done, void *ctx) {
    begin_read(txn, request, for_update ? ROUTER_TXN_READ_FOR_UPDATE : ROUTER_TXN_READ_PLAIN, done,
               ctx);
}

void router_txn_read_snapshot(struct router_txn *txn, const struct router_request *request,
                              router_done_fn *done, void *ctx) {
    begin_read(txn, request, ROUTER_TXN_READ_SNAPSHOT, done, ctx);
}

void router_txn_continue_scan(struct router_txn *txn, uint64_t scan_id) {
    txn->continued_scan_id = scan_id;
}

/* ---- locks for update ---- */

void router_txn_want_lock(struct router_txn *txn, struct slice key) {
    struct txn_guard guard = {.kind = TXN_GUARD_UNCHANGED, .key = key};
    const struct txn_command alone = {.guard_count = 1, .guards = &guard};
    if (router_txn_is_open(txn) && router_txn_check_command(txn, &alone) &&
        !router_lock_set_want(&txn->locks, &txn->arena, key))
        router_txn_end_too_large(txn);
}

static void end_waiting(struct router_txn *txn, enum router_txn_state state, struct slice why) {
    struct buf text = {0};
    txn->outcome.key = txn->locks.keys[txn->locks.held];
    buf_printf(&text, "no lock on key %s: ", log_bytes(txn->outcome.key));
    buf_append(&text, why);
    router_txn_end(txn, state, slice_from_buf(&text));
    buf_done(&text);
}

static void on_acquired(void *ctx, const struct router_reply *reply);
static void read_locked(struct router_txn *txn);

/* The router may read, too, if the request has just the keys of the read, and the leaders of the
 * other locks are not waiting to hear that the transaction is no longer blocked. */
static struct router_request acquisition(struct router_txn *txn) {
    struct router_request request = router_lock_set_request(&txn->locks, RANGE_CLAIM_ACQUIRE);
    txn->locks.claim.holds_others = router_txn_holds_locks(txn);
    if (txn->intervals.count > 0) txn->locks.claim.priority = FENCED_PRIORITY;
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

void router_txn_acquire(struct router_txn *txn) {
    if (txn->locks.held == txn->locks.count) {
        txn->after_locks(txn);
        return;
    }
    struct router_request request = acquisition(txn);
    struct range_claim claim = *request.claim;
    claim.only_tries = txn->turns.held > 0;
    request.claim = &claim;
    router_txn_submit(txn, request, on_acquired);
}

static struct slice deadlock_text(const struct router_txn *txn) {
    return router_txn_has_key(txn) ? SLICE_LITERAL(DEADLOCK RUN_AGAIN_UNDER_KEY)
                                   : SLICE_LITERAL(DEADLOCK RUN_AGAIN);
}

/* A router tells of a deadline a little before it. */
static bool is_late(const struct router_txn *txn, const struct router_reply *reply) {
    const uint64_t now_us = txn->port.now_us(txn->port.ctx);
    return now_us >= txn->deadline_us ||
           (reply->code == ROUTER_TIMEOUT && now_us + RANGE_CLAIM_RENEW_US >= txn->deadline_us);
}

/* A waiter's last question runs out of time even at a healthy node. */
static struct slice why_late(const struct router_txn *txn, const struct router_reply *reply) {
    if (txn->port.now_us(txn->port.ctx) < txn->locks.in_line_until_us)
        return SLICE_LITERAL("the transaction's deadline passed while it waited behind another "
                             "transaction; see `flotilla admin contention`");
    return reply->code != ROUTER_OK ? reply->text
                                    : SLICE_LITERAL("the transaction's deadline passed");
}

/* Invariant 6. */
static void take_behind_fence(struct router_txn *txn, const struct router_reply *reply) {
    const bool may_wait = router_lock_set_take(&txn->locks, &txn->port, reply);
    const bool has_waited = txn->port.now_us(txn->port.ctx) >= txn->waits_since_us + FENCED_WAIT_US;
    if (!may_wait || (has_waited && txn->locks.in_line_until_us > 0))
        router_lock_set_stop_waiting(&txn->locks, &txn->port);
}

/* A lock was not free at once (turns.h, rule 2). If it has read that key, too, it is likely to
 * lose there. */
static void give_up_turns(struct router_txn *txn, const struct router_reply *reply) {
    struct router_lock_set *locks = &txn->locks;
    if (reply->code == ROUTER_OK)
        locks->held = (uint32_t)min_u64(locks->held + router_claims_held(reply), locks->count);
    if (txn->after_locks != read_locked && locks->held < locks->count &&
        router_read_set_find(&txn->reads, locks->keys[locks->held]))
        router_txn_note_contended(txn, locks->keys[locks->held]);
    router_txn_end_turns(txn);
    if (txn->locks_for_turns) router_lock_set_release(locks, &txn->port);
    txn->locks_for_turns = false;
}

static void on_acquired(void *ctx, const struct router_reply *reply) {
    struct router_txn *txn = ctx;
    if (!router_txn_take_answer(txn)) return;
    if (has_values(txn, reply)) {
        take_locked_values(txn, reply);
        return;
    }
    if (router_txn_is_server_end(reply->reason))
        router_txn_note_ended(txn, reply->reason, reply->text);
    else if (txn->turns.held > 0 &&
             (reply->code != ROUTER_OK || router_claims_held(reply) < reply->row_count))
        give_up_turns(txn, reply);
    else if (is_late(txn, reply))
        end_waiting(txn, ROUTER_TXN_DEADLINE, why_late(txn, reply));
    else if (reply->code != ROUTER_OK)
        end_waiting(txn, router_txn_state_of_failure(reply->code), reply->text);
    else if (txn->intervals.count > 0)
        take_behind_fence(txn, reply);
    else if (!router_lock_set_take(&txn->locks, &txn->port, reply))
        end_waiting(txn, ROUTER_TXN_CONFLICT, deadlock_text(txn));
    txn->outcome.met_standby = reply->reason == REASON_STANDBY;
    router_txn_acquire(txn);
}

static void read_locked(struct router_txn *txn) {
    if (router_txn_is_open(txn)) {
        const struct router_locked_interval *locked =
            txn->read.op == ROUTER_SCAN ? router_interval_set_find(&txn->intervals, &txn->read)
                                        : NULL;
        txn->read.at = locked && locked->read_ts > 0 ? locked->read_ts : RANGE_AT_NOW;
        send_read(txn);
        return;
    }
    struct router_reply reply = reply_of_ended(txn);
    txn->read_done(txn->ctx, &reply);
}

/* ---- locked intervals ---- */

static void end_without_interval(struct router_txn *txn, enum router_txn_state state,
                                 struct slice why) {
    struct buf text = {0};
    txn->outcome.key = arena_copy(&txn->arena, txn->read.start);
    buf_printf(&text, "no lock on the interval from \"%s\": ", log_bytes(txn->outcome.key));
    buf_append(&text, why);
    router_txn_end(txn, state, slice_from_buf(&text));
    buf_done(&text);
}

static void on_fenced(void *ctx, const struct router_reply *reply);

/* For the interval that was added last. A leader compares this rank with those of the transaction's
 * earlier intervals, so it is never FENCED_PRIORITY. */
static void acquire_interval(struct router_txn *txn) {
    struct range_claim claim = txn->locks.claim;
    claim.action = RANGE_CLAIM_ACQUIRE;
    claim.holds_others = txn->locks.held > 0 || txn->intervals.count > 1;
    claim.then_read = false;
    claim.priority = router_txn_claim_priority(txn);
    const struct router_locked_interval *last = &txn->intervals.items[txn->intervals.count - 1];
    router_txn_submit(txn, router_interval_request(last, &claim), on_fenced);
}

static void on_fenced(void *ctx, const struct router_reply *reply) {
    struct router_txn *txn = ctx;
    if (!router_txn_take_answer(txn)) return;
    const bool has_row = reply->code == ROUTER_OK && reply->row_count > 0;
    const uint64_t said = has_row ? reply->rows->version : RANGE_CLAIM_HELD;
    /* The next answer may take that long, and then tell of the deadline. */
    if (said == RANGE_CLAIM_WAITING)
        txn->locks.in_line_until_us =
            txn->port.now_us(txn->port.ctx) + 2 * (uint64_t)RANGE_CLAIM_RENEW_US;
    if (router_txn_is_server_end(reply->reason)) {
        router_txn_note_ended(txn, reply->reason, reply->text);
    } else if (is_late(txn, reply)) {
        end_without_interval(txn, ROUTER_TXN_DEADLINE, why_late(txn, reply));
    } else if (reply->code != ROUTER_OK) {
        txn->outcome.met_standby = reply->reason == REASON_STANDBY;
        end_without_interval(txn, router_txn_state_of_failure(reply->code), reply->text);
    } else if (said == RANGE_CLAIM_DEADLOCK) {
        end_without_interval(txn, ROUTER_TXN_CONFLICT, deadlock_text(txn));
    } else if (said == RANGE_CLAIM_WAITING) {
        acquire_interval(txn);
        return;
    }
    txn->locks.in_line_until_us = 0;
    read_locked(txn);
}

/* The interval counts as one key, and so does the pass that its commit needs. False: the
 * transaction has ended. */
static bool add_interval(struct router_txn *txn) {
    const struct router_request *scan = &txn->read;
    if (!router_txn_charge(txn, scan->start.len + scan->end.len, false) ||
        (txn->intervals.count == 0 && !router_txn_charge(txn, scan->start.len, false)))
        return false;
    const bool added = router_interval_set_add(&txn->intervals, &txn->arena, scan) != NULL;
    if (!added)
        router_txn_end(txn, ROUTER_TXN_TOO_LARGE,
                       SLICE_LITERAL("a transaction can lock at most 16 intervals; lock a wider "
                                     "one first, within which further scans take no lock"));
    return added;
}

static void lock_interval(struct router_txn *txn) {
    router_txn_end_turns(txn);
    txn->turns_until_us = 1; /* it takes none later */
    const bool is_new =
        router_txn_is_open(txn) && !router_interval_set_find(&txn->intervals, &txn->read);
    if (is_new && add_interval(txn))
        acquire_interval(txn);
    else
        read_locked(txn);
}

/* ---- either kind ---- */

/* A key within a locked interval needs no lock of its own. */
static void lock_keys(struct router_txn *txn) {
    const struct router_request *get = &txn->read;
    for (uint32_t i = 0; router_txn_is_open(txn) && i < get->key_count; i++)
        if (!router_interval_set_has_key(&txn->intervals, get->keys[i]))
            router_txn_want_lock(txn, get->keys[i]);
    txn->waits_since_us = txn->port.now_us(txn->port.ctx);
    txn->after_locks = read_locked;
    router_txn_acquire(txn);
}

void router_txn_lock(struct router_txn *txn, const struct router_request *request,
                     router_done_fn *done, void *ctx) {
    ASSERT(request->op == ROUTER_GET || request->op == ROUTER_SCAN);
    if (router_txn_may_write(txn)) keep_request(txn, request);
    txn->has_page = false;
    txn->read_kind = ROUTER_TXN_READ_LOCKED;
    txn->read_done = done;
    txn->ctx = ctx;
    if (request->op == ROUTER_SCAN)
        lock_interval(txn);
    else
        router_txn_take_turns(txn, lock_keys);
}

struct router_request router_txn_renewal(struct router_txn *txn) {
    return router_lock_set_request(&txn->locks, RANGE_CLAIM_RENEW);
}

void router_txn_tell_locks(struct router_txn *txn, enum range_claim_action action) {
    ASSERT(action == RANGE_CLAIM_RENEW || action == RANGE_CLAIM_RELEASE);
    struct router_request keys = router_txn_renewal(txn);
    struct range_claim claim = *keys.claim;
    claim.action = action;
    keys.claim = &claim;
    router_txn_notify(&txn->port, keys);
    if (action == RANGE_CLAIM_RELEASE && txn->intervals.count > 0)
        router_intervals_release(&txn->port, claim);
    for (uint32_t i = 0; action == RANGE_CLAIM_RENEW && i < txn->intervals.count; i++)
        router_txn_notify(&txn->port, router_interval_request(&txn->intervals.items[i], &claim));
}
