#include "router/interactive/state.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "router/interactive/turns.h"

_Static_assert(TXN_COMMAND_PARTS_MAX == 10000 && TXN_COMMAND_BYTES_MAX == 10U << 20 &&
                   ROUTER_TXN_TIMEOUT_US_MAX == 5 * 60000000,
               "texts of this file name the limits");

/* ---- the end ---- */

void router_txn_end(struct router_txn *txn, enum router_txn_state state, struct slice text) {
    ASSERT(router_txn_is_open(txn));
    txn->outcome.state = state;
    txn->outcome.text = arena_copy(&txn->arena, text);
    router_txn_end_turns(txn);
    router_interval_set_release(&txn->intervals, &txn->port, txn->locks.claim);
    router_lock_set_release(&txn->locks, &txn->port);
}

enum router_txn_state router_txn_state_of_failure(enum router_code code) {
    if (code == ROUTER_INVALID || code == ROUTER_CROSS_RANGE) return ROUTER_TXN_INVALID;
    return code == ROUTER_DENIED ? ROUTER_TXN_DENIED : ROUTER_TXN_UNAVAILABLE;
}

void router_txn_note_ended(struct router_txn *txn, enum reason reason, struct slice text) {
    ASSERT(router_txn_is_server_end(reason));
    ASSERT_CMP(txn->call, ==, CALL_NONE);
    if (!router_txn_is_open(txn)) return;
    txn->outcome.ended = reason;
    router_txn_end(txn, ROUTER_TXN_INVALID, text);
}

bool router_txn_goes_on(struct router_txn *txn) {
    ASSERT_CMP(txn->call, ==, CALL_NONE);
    if (router_txn_is_open(txn) && txn->port.now_us(txn->port.ctx) >= txn->deadline_us)
        router_txn_end(
            txn, ROUTER_TXN_DEADLINE,
            SLICE_LITERAL("the transaction's deadline passed; it can be set to at most 5 minutes"));
    return router_txn_is_open(txn);
}

bool router_txn_may_write(struct router_txn *txn) {
    if (router_txn_goes_on(txn) && txn->options.read_only)
        router_txn_end(
            txn, ROUTER_TXN_INVALID,
            SLICE_LITERAL("a transaction that was begun read-only, or at a timestamp, cannot write "
                          "or lock, nor read for update"));
    return router_txn_is_open(txn);
}

/* ---- requests ---- */

void router_txn_submit(struct router_txn *txn, struct router_request request,
                       router_done_fn *done) {
    request.priority = txn->options.priority;
    const uint64_t deadline_us =
        min_u64(txn->port.now_us(txn->port.ctx) + txn->options.call_timeout_us, txn->deadline_us);
    if (request.deadline_us == 0 || request.deadline_us > deadline_us)
        request.deadline_us = deadline_us;
    txn->call = CALL_AWAITED;
    txn->is_anchored = true;
    txn->port.submit(txn->port.ctx, &request, done, txn);
}

bool router_txn_take_answer(struct router_txn *txn) {
    bool awaited = txn->call == CALL_AWAITED;
    txn->call = CALL_NONE;
    if (!awaited) memory_free(txn);
    return awaited;
}

/* ---- limits ---- */

void router_txn_end_too_large(struct router_txn *txn) {
    if (router_txn_is_open(txn))
        router_txn_end(
            txn, ROUTER_TXN_TOO_LARGE,
            SLICE_LITERAL(
                "a transaction is limited to 10000 keys, and to 10 MiB with their values; each "
                "further write of a key counts again, a scan counts as one key, and a lease adds 4 "
                "KiB to a write. Split it up; if reads are the excess, make them snapshot "
                "reads"));
}

bool router_txn_charge(struct router_txn *txn, size_t bytes, bool paired) {
    if (!paired) txn->charged_parts++;
    txn->charged_bytes += bytes;
    if (txn->charged_parts + router_read_set_intervals(&txn->reads) > TXN_COMMAND_PARTS_MAX ||
        txn->charged_bytes + txn->reads.bound_bytes > TXN_COMMAND_BYTES_MAX)
        router_txn_end_too_large(txn);
    return router_txn_is_open(txn);
}

bool router_txn_check_command(struct router_txn *txn, const struct txn_command *command) {
    struct buf error = {0};
    enum status status = txn_command_check(command, &error);
    if (status != STATUS_OK)
        router_txn_end(txn, status == STATUS_TOO_LARGE ? ROUTER_TXN_TOO_LARGE : ROUTER_TXN_INVALID,
                       slice_from_buf(&error));
    buf_done(&error);
    return status == STATUS_OK;
}

void router_txn_guard_key(struct router_txn *txn, struct slice key) {
    if (router_read_set_find(&txn->reads, key)) return;
    const bool paired = bytesmap_get(&txn->writes.by_key, key) != NULL;
    if (router_txn_charge(txn, key.len, paired))
        router_read_set_add_key(&txn->reads, &txn->arena, key, txn->start_ts)->paired = paired;
}

/* ---- scans ---- */

static uint32_t scan_tag(const struct router_txn *txn) {
    return (uint32_t)checksum64_seeded(txn->options.request_id, txn->options.age) | 1U;
}

uint64_t router_txn_scan_id(const struct router_txn *txn) {
    return (uint64_t)scan_tag(txn) << 32 | (txn->scan_last ? (uint32_t)txn->scan_last->serial : 0);
}

/* A program may take the token of a page into its next transaction, just for the place. */
void router_txn_choose_writes(struct router_txn *txn) {
    const uint64_t id = txn->continued_scan_id;
    const bool continues = id != 0 && id >> 32 == scan_tag(txn);
    txn->continued_scan_id = 0;
    txn->scan_last = continues ? router_buffer_find(&txn->writes, (uint32_t)id) : txn->writes.last;
}
