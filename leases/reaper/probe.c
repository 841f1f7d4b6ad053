/* Probes find out whether clients could renew their timers just now. No timer ends while they could
 * not, and after an outage each timer gets the grace. The answers drive a state machine:
 *
 *   a probe    new state  `since_us`             timers may end
 *   succeeds   UP         when it was sent       until SPAN_OUTAGE_US after that
 *   fails      DOWN       kept, if it was DOWN   no
 *
 * A span has two. `renewals` governs all timers. Holds need `confirmations` as well, because a
 * renewal may use the reserve of full disks and a confirmation may not. One probe answers for both
 * until `confirmations` is DOWN. That then gets probes of its own, so leases go on ending.
 *
 * 1. Each of the two has at most one probe in flight, and each answer belongs to that probe.
 * 2. Only an insert changes the state of `confirmations`. */
#include "leases/reaper/span.h"

#include "base/assert.h"

#define PROBE_INTERVAL_US UINT64_C(500000)

static void note_answer(struct lease_probe *probe, bool ok, uint64_t sent_us, uint64_t now) {
    bool was_down = probe->state == PROBE_DOWN;
    if (was_down && now >= probe->since_us + SPAN_OUTAGE_US) probe->outage_us = now;
    if (ok || !was_down) probe->since_us = sent_us;
    probe->state = ok ? PROBE_UP : PROBE_DOWN;
}

void lease_span_take_probe(struct lease_span *span, const struct router_reply *reply) {
    struct lease_probe *probe = &span->renewals;
    uint64_t now = lease_span_now_us(span);
    bool ok = reply->code == ROUTER_OK;
    ASSERT(probe->in_flight); /* invariant 1 */
    probe->in_flight = false;
    if (!ok && probe->state != PROBE_DOWN && span->holds.count > 0)
        lease_give_backs_withdraw(span->give_backs);
    note_answer(probe, ok, probe->sent_us, now);
    if (probe->kind == PROBE_INSERT) note_answer(&span->confirmations, ok, probe->sent_us, now);
    if (!ok) span->failed_probes++;
}

static void confirmations_probed(void *ctx, const struct router_reply *reply) {
    struct lease_span *span = ctx;
    if (!lease_span_return(span)) return;
    struct lease_probe *probe = &span->confirmations;
    ASSERT(probe->in_flight);                  /* invariant 1 */
    ASSERT_CMP(probe->kind, ==, PROBE_INSERT); /* invariant 2 */
    probe->in_flight = false;
    note_answer(probe, reply->code == ROUTER_OK, probe->sent_us, lease_span_now_us(span));
}

/* Sends a probe, unless the last one is in flight or recent. Its key is no timer's, and never
 * exists, so the insert is refused by its guard. */
static void send_if_due(struct lease_span *span, struct lease_probe *probe,
                        enum lease_probe_kind kind, router_done_fn *done) {
    if (probe->in_flight || span->turn_us < probe->sent_us + PROBE_INTERVAL_US) return;
    probe->in_flight = true;
    probe->kind = kind;
    probe->sent_us = span->turn_us;
    span->calls++;
    uint64_t now = lease_span_now_us(span);
    struct buf bytes = buf_from_slice(slice_from_buf(&span->start));
    encode_u8(&bytes, 0);
    struct slice key = slice_from_buf(&bytes);
    struct txn_guard guard = {.kind = kind == PROBE_INSERT ? TXN_GUARD_EXISTS : TXN_GUARD_ABSENT,
                              .key = key};
    struct txn_op op = {.kind = TXN_OP_INSERT, .key = key};
    const struct txn_command command = {
        .guard_count = 1, .guards = &guard, .op_count = kind == PROBE_INSERT, .ops = &op};
    struct router_request request = {.op = ROUTER_GET,
                                     .read_mode = RANGE_READ_AT,
                                     .at = RANGE_AT_NOW,
                                     .key_count = 1,
                                     .keys = &key};
    if (kind != PROBE_READ)
        request = (struct router_request){.op = ROUTER_WRITE, .command = &command};
    request.deadline_us = now + SPAN_OUTAGE_US;
    request.is_admitted = true;
    router_submit(span->env.router, &request, now, done, span);
    buf_done(&bytes);
}

/* An outage only matters to timers that are due within the grace. */
static bool is_near(const struct lease_span *span, enum lease_queue queue) {
    const struct heap_node *first = heap_min(&span->queues[queue]);
    return first && first->key <= span->turn_us + LEASE_GRACE_MS * 1000;
}

void lease_span_probe(struct lease_span *span, router_done_fn *done) {
    struct lease_probe *renewals = &span->renewals;
    bool down = renewals->state == PROBE_DOWN;
    /* Holds that the give-backs have are in no heap. */
    bool holds = is_near(span, LEASE_HOLDS) ||
                 (span->holds.count > 0 && lease_give_backs_count(span->give_backs) > 0);
    /* A checkpoint may be waiting out a full disk. A read cannot clear the failure of a write. */
    bool writes = holds || is_near(span, LEASE_LOGGED) || is_near(span, LEASE_ALONE) ||
                  span->under_way[LEASE_LOGGED] + span->under_way[LEASE_IN_MEMORY] > 0 ||
                  (down && renewals->kind != PROBE_READ);
    if (holds && span->confirmations.state != PROBE_DOWN)
        send_if_due(span, renewals, PROBE_INSERT, done);
    else if (writes)
        send_if_due(span, renewals, PROBE_WRITE, done);
    else if (down || span->under_way[LEASE_ALONE] > 0 || is_near(span, LEASE_IN_MEMORY))
        send_if_due(span, renewals, PROBE_READ, done);
    if (span->confirmations.state == PROBE_DOWN)
        send_if_due(span, &span->confirmations, PROBE_INSERT, confirmations_probed);
}
