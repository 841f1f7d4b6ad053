/* Commands that wait for company, instead of making a round of their own. Each has one time,
 * `not_before_us`. A range asks for timestamps once any of its commands is due.
 *
 * - A group's release is *deferred*: nobody waits for it, so it joins its range's next entry.
 * - A step whose successor is on its way *lingers* for that.
 * - A group that lines up for a hot key cannot commit before that key's holder has finished. So its
 *   other parts, and the clean-up that came with them, *piggyback* on the worker's next round. Each
 *   group then costs one round instead of two.
 *
 * This saves work and decides nothing. */
#include "range/requests/internal.h"

#include "base/numbers.h"

#define LINGER_US 2000U
#define PIGGYBACK_US 4000U
/* The locks of a group last so much longer at most. Any request that meets one ends the wait. */
#define DEFER_US 50000U

bool range_company_suits(const struct txn_part *part) {
    if (part->phase == TXN_FORGET) return true;
    if (!txn_part_is_of_group(part)) return false;
    return part->phase == TXN_RELEASE ||
           (part->phase == TXN_PREWRITE && part->patience == TXN_NEVER_WAITS);
}

void range_company_enqueued(struct range_pending *pending) {
    bool has_company = pending->replica->commands->waiting_count > RANGE_GATHER_COMMANDS_MAX;
    pending->not_before_us = pending->may_defer && !has_company ? pending->since_us + DEFER_US : 0;
}

void range_company_linger(struct range_replica *replica) {
    if (replica->commands->waiting_count != 1) return;
    range_pending_of(replica->commands->waiting.next)->not_before_us =
        replica->worker->now_us + LINGER_US;
}

void range_company_hurry(struct range_replica *replica) {
    uint32_t count = 0; /* none behind so many was deferred */
    LIST_FOR_EACH (link, &replica->commands->waiting) {
        if (count++ == RANGE_GATHER_COMMANDS_MAX) return;
        range_pending_of(link)->not_before_us = 0;
    }
}

void range_company_expect(struct range_worker *worker) {
    worker->commands->expecting_us = worker->now_us;
}

/* When the first of the range's commands is due; 0: now. Only what came in the same turn as a group
 * that lines up piggybacks, before or after it. */
static uint64_t due_us(const struct range_replica *replica, bool *ret_piggybacks) {
    const struct range_worker *worker = replica->worker;
    uint64_t first_us = UINT64_MAX;
    if (replica->commands->waiting_count >= RANGE_GATHER_COMMANDS_MAX) return 0;
    LIST_FOR_EACH (link, &replica->commands->waiting) {
        struct range_pending *pending = range_pending_of(link);
        if (pending->not_before_us == 0 && pending->may_piggyback &&
            pending->admitted_us == worker->commands->expecting_us) {
            pending->not_before_us = pending->admitted_us + PIGGYBACK_US;
            pending->piggybacks = true;
        }
        if (pending->not_before_us <= worker->now_us) return 0;
        *ret_piggybacks |= pending->piggybacks;
        first_us = min_u64(first_us, pending->not_before_us);
    }
    return first_us;
}

bool range_company_holds(const struct range_replica *replica) {
    bool piggybacks = false;
    return due_us(replica, &piggybacks) > 0 && !piggybacks;
}

bool range_company_is_due(struct range_worker *worker) {
    bool is_due = worker->oracle.time_wanted, piggybacks = false;
    worker->commands->next_due_us = UINT64_MAX;
    LIST_FOR_EACH (node, &worker->commands->waiting) {
        uint64_t at_us =
            due_us(RANGE_REPLICA_OF(node, range_replica_commands, in_waiting), &piggybacks);
        is_due |= at_us == 0;
        if (at_us > 0)
            worker->commands->next_due_us = min_u64(worker->commands->next_due_us, at_us);
    }
    return is_due;
}

/* A longer wait ends with the first tick behind it, so it needs no timer. */
uint64_t range_company_next_us(const struct range_worker *worker) {
    uint64_t at_us = worker->commands->next_due_us;
    bool is_soon = at_us > worker->now_us && at_us <= worker->now_us + PIGGYBACK_US;
    return is_soon && !list_empty(&worker->commands->waiting) ? at_us : UINT64_MAX;
}
