#include "leases/give_back_batch.h"

#include "base/assert.h"
#include "leases/call.h"

/* Of an itemized batch, unless its first hold has more. They keep the write far from its limits. */
#define ITEMS_MAX 512U
#define ITEM_BYTES_MAX (256U << 10)
#define SHAPE_HAS_OWNER 4U
#define SHAPE_MAY_DROP 8U

static bool is_itemized(const struct lease_timer *timer) {
    return lease_timer_format(timer) >= LEASE_TIMER_OPTIONS;
}

void lease_batch_encode_shape(struct buf *out, const struct lease_timer *timer) {
    bool itemized = is_itemized(timer);
    for (uint32_t i = 0; i < timer->add_count; i++) {
        encode_bytes(out, timer->adds[i].key);
        bool has_owner = i == 0 && timer->on_lapse.count > 0;
        encode_u8(out, (uint8_t)((timer->adds[i].delta < 0) | itemized << 1 |
                                 (has_owner ? SHAPE_HAS_OWNER : 0) |
                                 (timer->adds[i].give_back_if_exists ? SHAPE_MAY_DROP : 0)));
        if (has_owner) encode_bytes(out, timer->owner);
    }
}

uint32_t lease_batch_shape_keys(struct slice shape, struct slice ret_keys[LEASE_HOLD_ADDS_MAX]) {
    struct decoder in = decoder_make(shape);
    uint32_t count = 0;
    while (decoder_left(&in) > 0 && count < LEASE_HOLD_ADDS_MAX) {
        ret_keys[count++] = decode_bytes(&in);
        if (decode_u8(&in) & SHAPE_HAS_OWNER) (void)decode_bytes(&in);
    }
    ASSERT(decoder_finished(&in)); /* it was encoded here */
    return count;
}

/* Adds to one key see each other, so their sums would not pass through the same values. */
static bool repeats_a_key(const struct lease_timer *timer) {
    for (uint32_t i = 0; i < timer->add_count; i++)
        for (uint32_t earlier = 0; earlier < i; earlier++)
            if (slice_equal(timer->adds[earlier].key, timer->adds[i].key)) return true;
    return false;
}

static bool sums_fit(const struct lease_batch *batch, const struct lease_timer *timer) {
    ASSERT_CMP(timer->add_count, ==, batch->members->timer.add_count);
    for (uint32_t i = 0; i < timer->add_count; i++) {
        const struct txn_op *add = &timer->adds[i];
        int64_t sum;
        ASSERT(slice_equal(add->key, batch->sums[i].key));
        ASSERT((add->delta < 0) == (batch->sums[i].delta < 0));
        if (__builtin_add_overflow(batch->sums[i].delta, add->delta, &sum)) return false;
    }
    return true;
}

static size_t bytes_of(struct lease_steps items) {
    size_t bytes = 0;
    for (uint32_t i = 0; i < items.count; i++)
        bytes += items.ops[i].key.len + items.ops[i].value.len;
    return bytes;
}

static bool take_items(struct lease_batch *batch, const struct lease_batch_member *member) {
    const struct lease_steps adds = {member->timer.add_count, member->timer.adds};
    const struct lease_steps steps = member->timer.on_lapse;
    uint32_t count = batch->item_count + adds.count + steps.count;
    size_t bytes = batch->item_bytes + bytes_of(adds) + bytes_of(steps);
    if (batch->count > 0 && (count > ITEMS_MAX || bytes > ITEM_BYTES_MAX)) return false;
    for (uint32_t i = 0; i < batch->count; i++)
        if (!lease_ending_may_follow(batch->members[i].timer.on_lapse, steps, NULL)) return false;
    batch->itemized = true;
    batch->item_count = count;
    batch->item_bytes = bytes;
    batch->members[batch->count++] = *member;
    return true;
}

bool lease_batch_take(struct lease_batch *batch, const struct lease_batch_member *member) {
    const struct lease_timer *timer = &member->timer;
    if (is_itemized(timer)) return take_items(batch, member);
    if (batch->count == 1 && repeats_a_key(timer)) return false;
    if (batch->count > 0 && !sums_fit(batch, timer)) return false;
    if (batch->count == 0)
        batch->sums = ARENA_NEW_ARRAY(batch->arena, struct txn_op, timer->add_count);
    for (uint32_t i = 0; i < timer->add_count; i++) {
        const struct txn_op *add = &timer->adds[i];
        struct txn_op *sum = &batch->sums[i];
        if (batch->count == 0) {
            *sum = *add;
            continue;
        }
        sum->delta += add->delta;
        if (add->minimum > sum->minimum) sum->minimum = add->minimum;
        if (add->maximum < sum->maximum) sum->maximum = add->maximum;
    }
    batch->members[batch->count++] = *member;
    return true;
}

/* With room for so many operations per member, and for the sums or items and their guards. */
static struct txn_command guard_versions(const struct lease_batch *batch, uint32_t ops_each) {
    ASSERT_CMP(batch->count, >, 0);
    size_t adds = batch->itemized ? batch->item_count : batch->members->timer.add_count;
    struct txn_command command = {
        .guards = ARENA_NEW_ARRAY(batch->arena, struct txn_guard, batch->count + adds),
        .ops =
            ARENA_NEW_ARRAY(batch->arena, struct txn_op, (size_t)batch->count * ops_each + adds)};
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct lease_lapsed_hold *hold = &batch->members[i].hold;
        const struct lease_name name = {LEASE_KIND_HOLD, hold->id};
        ASSERT_CMP(hold->version, >, 0);
        command.guards[command.guard_count++] = lease_guard_version(
            lease_row_key(batch->arena, LEASE_ROW_TIMER, name, SLICE_EMPTY), hold->version);
    }
    return command;
}

/* A timer comes first, and so is the anchor. If a counter's range stalls, the write can then be
 * rolled back, and leaves no lock on a timer. No add may count a deleted key as 0, or it would
 * bring back seats of a show that is cancelled. */
struct txn_command lease_batch_give_back(const struct lease_batch *batch) {
    struct txn_command command = guard_versions(batch, LEASE_HOLD_END_OPS);
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct lease_batch_member *member = &batch->members[i];
        lease_hold_add_end(&command, batch->arena, member->hold.id, &member->timer,
                           LEASE_HOLD_LAPSED, batch->waiver.steps);
    }
    if (batch->itemized) {
        for (uint32_t i = 0; i < batch->count; i++) {
            const struct lease_timer *timer = &batch->members[i].timer;
            lease_ending_add_give_back(&command, timer, &batch->waiver, true);
            if (!batch->waiver.steps) lease_ending_add_steps(&command, timer->on_lapse);
        }
        return command;
    }
    for (uint32_t i = 0; i < batch->members->timer.add_count; i++) {
        struct txn_op add = batch->sums[i];
        add.escrow = add.needs_key = add.must_exist = true;
        command.ops[command.op_count++] = add;
    }
    return command;
}

struct txn_command lease_batch_store_refusal(const struct lease_batch *batch,
                                             struct lease_refusal refusal) {
    struct txn_command command = guard_versions(batch, LEASE_HOLD_REFUSAL_OPS);
    for (uint32_t i = 0; i < batch->count; i++)
        lease_hold_add_refusal(&command, batch->arena, batch->members[i].hold.id,
                               &batch->members[i].timer, refusal);
    return command;
}

uint32_t lease_batch_refused_add(const struct lease_batch *batch,
                                 const struct txn_outcome *outcome) {
    uint32_t index = outcome->index - batch->count * LEASE_HOLD_END_OPS;
    if (!lease_refusal_is_of_op(outcome->result)) return LEASE_NO_ADD;
    return lease_ending_add_at(&batch->members->timer, &batch->waiver, index);
}

enum lease_waived lease_batch_waive(struct lease_batch *batch, uint32_t add,
                                    enum txn_result result) {
    const struct lease_timer *timer = &batch->members->timer;
    if (batch->count == 1)
        return lease_ending_waive(&batch->waiver, timer, timer->on_lapse, add, result);
    return lease_ending_drop(&batch->waiver, timer, add, result) ? LEASE_WAIVED_ADD
                                                                 : LEASE_WAIVED_NOTHING;
}

enum txn_result lease_batch_refusal_of(const struct lease_batch *batch, uint32_t member,
                                       const struct txn_outcome *outcome) {
    const struct lease_timer *timer = &batch->members[member].timer;
    if (batch->itemized && batch->count > 1) return TXN_DONE;
    if (batch->count == 1 || outcome->result == TXN_REFUSED_NOT_A_NUMBER ||
        outcome->result == TXN_REFUSED_MISSING)
        return outcome->result;
    uint32_t position = lease_batch_refused_add(batch, outcome);
    if (outcome->result != TXN_REFUSED_BOUND || position == LEASE_NO_ADD) return TXN_DONE;
    const struct txn_op *add = &timer->adds[position];
    int64_t sum;
    if (__builtin_add_overflow(outcome->number, add->delta, &sum)) return TXN_DONE;
    return sum < add->minimum || sum > add->maximum ? TXN_REFUSED_BOUND : TXN_DONE;
}
