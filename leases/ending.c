#include "leases/ending.h"

#include "base/log.h"

_Static_assert(LEASE_HOLD_STEPS_MAX <= LEASE_HOLD_ADDS_MAX, "both take their amounts in one way");

/* Another hold may have taken the id since the read. The marker's value proves all that a command
 * depends on, except the amounts of a plain timer: those need the marker's version. */
struct txn_guard lease_ending_guard(struct arena *arena, int64_t id,
                                    const struct lease_timer *timer, uint64_t marker_version) {
    struct txn_guard guard = {.key = lease_hold_marker_key(arena, id, timer)};
    if (lease_timer_is_plain(timer)) {
        guard.kind = TXN_GUARD_VERSION;
        guard.version = marker_version > 0 ? marker_version : LEASE_IMPOSSIBLE_VERSION;
    } else {
        guard.kind = TXN_GUARD_EQUALS;
        guard.value = lease_hold_marker_value(arena, timer);
    }
    return guard;
}

/* ---- steps ---- */

void lease_ending_add_steps(struct txn_command *command, struct lease_steps steps) {
    for (uint32_t i = 0; i < steps.count; i++) {
        struct txn_op step = steps.ops[i];
        if (txn_op_traits(step.kind)->inserts) {
            step.kind = TXN_OP_PUT;
            command->guards[command->guard_count++] =
                (struct txn_guard){.kind = TXN_GUARD_ABSENT, .key = step.key};
        }
        step.escrow = txn_op_traits(step.kind)->adds;
        command->ops[command->op_count++] = step;
    }
}

bool lease_ending_may_follow(struct lease_steps earlier, struct lease_steps steps,
                             struct buf *error) {
    for (uint32_t i = 0; i < steps.count; i++) {
        if (!txn_op_traits(steps.ops[i].kind)->inserts) continue;
        for (uint32_t at = 0; at < earlier.count; at++) {
            if (!slice_equal(earlier.ops[at].key, steps.ops[i].key)) continue;
            if (error)
                buf_printf(error,
                           "the hold inserts key %s, so the write that ends it must not write it",
                           log_bytes(steps.ops[i].key));
            return false;
        }
    }
    return true;
}

/* ---- the amounts of a partial confirmation ---- */

static bool is_part_of(txn_amount part, txn_amount whole) {
    return whole < 0 ? whole <= part && part <= 0 : 0 <= part && part <= whole;
}

/* Gives each add the first unused amount of its key as its delta. The error calls them `what`. */
static bool take_amounts(struct txn_op *ops, uint32_t count, struct lease_amounts amounts,
                         const char *what, struct buf *error) {
    bool used[LEASE_HOLD_ADDS_MAX] = {0};
    for (uint32_t i = 0; i < count; i++) {
        if (!txn_op_traits(ops[i].kind)->adds) continue;
        uint32_t at = 0;
        while (at < amounts.count && (used[at] || !slice_equal(amounts.items[at].key, ops[i].key)))
            at++;
        if (at == amounts.count || !is_part_of(amounts.items[at].delta, ops[i].delta)) {
            buf_printf(error, "a partial confirmation needs an amount from 0 to ");
            txn_amount_append(error, ops[i].delta);
            buf_printf(error, " for key %s of the hold's %s", log_bytes(ops[i].key), what);
            return false;
        }
        used[at] = true;
        ops[i].delta = amounts.items[at].delta;
    }
    for (uint32_t at = 0; at < amounts.count; at++) {
        if (used[at]) continue;
        buf_printf(error, "no add of the hold's %s is left for the amount of key %s; leave it out",
                   what, log_bytes(amounts.items[at].key));
        return false;
    }
    return true;
}

/* Gives each add `keep` as its delta, in its own direction. `whole` is not negative. */
static bool take_one_amount(struct txn_op *ops, uint32_t count, txn_amount whole, txn_amount keep,
                            struct buf *error) {
    for (uint32_t i = 0; i < count; i++) {
        if (!txn_op_traits(ops[i].kind)->adds) continue;
        if (ops[i].delta != whole && ops[i].delta != -whole) {
            buf_printf(error,
                       "the hold's add to key %s is of another amount than its first add; state an "
                       "amount for each add",
                       log_bytes(ops[i].key));
            return false;
        }
        ops[i].delta = ops[i].delta < 0 ? -keep : keep;
    }
    return true;
}

/* Scales down `kept`, which are the reservation's adds, and the steps. */
static bool take_part(struct txn_op *kept, struct txn_op *steps, const struct lease_timer *timer,
                      const struct lease_request *request, struct buf *error) {
    if (!request->keeps_amount)
        return take_amounts(kept, timer->add_count, request->keep, "reservation", error) &&
               take_amounts(steps, timer->step_count, request->step_amounts, "steps", error);
    txn_amount whole = kept->delta < 0 ? -kept->delta : kept->delta;
    if (!is_part_of(request->keep_amount, whole)) {
        buf_printf(error, "the amount to keep must be from 0 to ");
        txn_amount_append(error, whole);
        return false;
    }
    return take_one_amount(kept, timer->add_count, whole, request->keep_amount, error) &&
           take_one_amount(steps, timer->step_count, whole, request->keep_amount, error);
}

/* Gives back what is not kept, and replaces the steps by smaller ones. The timer has the
 * reservation's adds negated and in reverse order, so they are turned back to match the amounts. */
static bool add_rest(struct txn_command *command, struct arena *arena,
                     const struct lease_timer *timer, const struct lease_request *request,
                     const struct lease_waiver *waiver, struct lease_steps *steps,
                     struct buf *error) {
    uint32_t count = timer->add_count;
    struct txn_op *kept = ARENA_NEW_ARRAY(arena, struct txn_op, count);
    struct txn_op *scaled = ARENA_NEW_ARRAY(arena, struct txn_op, timer->step_count);
    for (uint32_t i = 0; i < count; i++) {
        kept[count - 1 - i] = timer->adds[i];
        kept[count - 1 - i].delta = -timer->adds[i].delta;
    }
    for (uint32_t i = 0; i < timer->step_count; i++)
        scaled[i] = timer->steps[i];
    if (!take_part(kept, scaled, timer, request, error)) return false;
    for (uint32_t i = 0; i < count; i++) {
        if (waiver->adds[i]) continue;
        struct txn_op rest = timer->adds[i];
        rest.delta += kept[count - 1 - i].delta;
        rest.escrow = rest.needs_key = rest.must_exist = true;
        if (rest.delta != 0) command->ops[command->op_count++] = rest;
    }
    *steps = (struct lease_steps){.ops = scaled};
    for (uint32_t i = 0; i < timer->step_count; i++)
        if (!txn_op_traits(scaled[i].kind)->adds || scaled[i].delta != 0)
            scaled[steps->count++] = scaled[i];
    return true;
}

bool lease_ending_confirm(struct txn_command *command, struct arena *arena, int64_t id,
                          const struct lease_timer *timer, const struct lease_request *request,
                          const struct lease_waiver *waiver, struct buf *error) {
    const struct lease_steps earlier = {command->op_count, command->ops};
    struct lease_steps steps = {timer->step_count, timer->steps};
    lease_hold_add_end(command, arena, id, timer, LEASE_HOLD_CONFIRMED, false);
    if (lease_confirms_part(request) &&
        !add_rest(command, arena, timer, request, waiver, &steps, error))
        return false;
    lease_ending_add_steps(command, steps);
    return lease_ending_may_follow(earlier, steps, error);
}

/* ---- giving all back ---- */

void lease_ending_add_give_back(struct txn_command *command, const struct lease_timer *timer,
                                const struct lease_waiver *waiver, bool escrow) {
    for (uint32_t i = 0; i < timer->add_count; i++) {
        if (waiver->adds[i]) continue;
        struct txn_op add = timer->adds[i];
        add.needs_key = add.must_exist = true;
        add.escrow = escrow;
        if (waiver->entries[i]) {
            add.journal = false;
            add.value = SLICE_EMPTY;
        }
        command->ops[command->op_count++] = add;
    }
}

/* ---- refusals ---- */

uint32_t lease_ending_add_at(const struct lease_timer *timer, const struct lease_waiver *waiver,
                             uint32_t index) {
    for (uint32_t add = 0, sent = 0; add < timer->add_count; add++) {
        if (waiver->adds[add]) continue;
        if (sent == index) return add;
        sent++;
    }
    return LEASE_NO_ADD;
}

struct lease_refusal lease_ending_refusal(const struct lease_timer *timer, uint32_t add,
                                          enum txn_result result) {
    return (struct lease_refusal){result, add == LEASE_NO_ADD ? SLICE_EMPTY : timer->adds[add].key};
}

bool lease_ending_drop(struct lease_waiver *waiver, const struct lease_timer *timer, uint32_t add,
                       enum txn_result result) {
    if (add == LEASE_NO_ADD || result != TXN_REFUSED_MISSING ||
        !timer->adds[add].give_back_if_exists)
        return false;
    ASSERT(!waiver->adds[add]);
    waiver->adds[add] = true;
    return true;
}

/* A step may be what blocks a journal, so an entry is waived only if a write without steps was
 * refused for it. The steps then get another try. */
enum lease_waived lease_ending_waive(struct lease_waiver *waiver, const struct lease_timer *timer,
                                     struct lease_steps steps, uint32_t add,
                                     enum txn_result result) {
    bool is_of_journal = result == TXN_REFUSED_JOURNAL_KEYS || result == TXN_REFUSED_JOURNAL_BOUND;
    if (lease_ending_drop(waiver, timer, add, result)) return LEASE_WAIVED_ADD;
    if (add != LEASE_NO_ADD && !is_of_journal) return LEASE_WAIVED_NOTHING;
    if (steps.count > 0 && !waiver->steps) {
        waiver->steps = true;
        return LEASE_WAIVED_STEPS;
    }
    if (add == LEASE_NO_ADD) return LEASE_WAIVED_NOTHING;
    ASSERT(!waiver->entries[add]); /* an add without an entry looks at no journal */
    waiver->entries[add] = true;
    waiver->steps = false;
    return LEASE_WAIVED_ENTRY;
}

/* ---- keys that are read first ---- */

uint32_t lease_ending_droppable_keys(const struct lease_timer *timer, struct slice *ret_keys) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < timer->add_count; i++)
        if (timer->adds[i].give_back_if_exists) ret_keys[count++] = timer->adds[i].key;
    return count;
}

void lease_ending_drop_absent(struct lease_waiver *waiver, const struct lease_timer *timer,
                              const struct router_reply *reply, uint32_t *row) {
    for (uint32_t i = 0; i < timer->add_count; i++) {
        if (!timer->adds[i].give_back_if_exists) continue;
        waiver->adds[i] = *row < reply->row_count && reply->rows[*row].version == 0;
        (*row)++;
    }
}
