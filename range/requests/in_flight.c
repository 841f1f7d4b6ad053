/* Keys whose writes may have a timestamp, and are not applied yet.
 *
 * A snapshot at a later timestamp will show such a write, and writes of other ranges may be
 * acknowledged with later timestamps before it is. A get that came after those and passed it would
 * contradict the snapshot. So the get waits (read/read_at.c).
 *
 * A command is in flight from the request for its timestamp. While it waits, it is counted in a
 * slot for each of its keys. Once it is proposed, those slots keep its timestamp, which the
 * replica's last applied command passes in the end, whether or not anybody waits for the answer.
 *
 * Keys share the slots of their worker, so a get may wait in vain. A range that is stuck, or seldom
 * written, would find newer timestamps of its neighbours in nearly all of them. So each replica
 * also has a small filter of what it has written since it last had nothing in flight.
 */
#include "range/requests/internal.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "txn/journal/entry.h"

#define WORD_BITS 64U

/* An add writes its counter's entries too. */
static uint16_t slot_of(struct slice key) {
    return (uint16_t)(checksum64(txn_journal_counter_of(key)) % RANGE_IN_FLIGHT_SLOTS);
}

static const uint16_t *slots_of(const struct range_written_keys *keys) {
    return keys->many ? keys->many : keys->few;
}

void range_in_flight_note(struct range_pending *pending, const struct txn_command *command) {
    struct range_written_keys *keys = &pending->written;
    ASSERT(keys->count == 0);
    keys->count = command->op_count;
    keys->has_span = txn_ops_have_clear(command->ops, command->op_count);
    if (keys->count > RANGE_WRITTEN_KEYS_FEW)
        keys->many = memory_alloc(keys->count * sizeof(uint16_t));
    uint16_t *slots = keys->many ? keys->many : keys->few;
    for (uint32_t i = 0; i < keys->count; i++)
        slots[i] = slot_of(command->ops[i].key);
}

/* ---- slots. A reader that finds a command no longer waiting also finds its timestamp. ---- */

static void add_waiting(struct range_in_flight_slot *slot, int32_t count) {
    const uint32_t waiting = atomic_load_explicit(&slot->waiting, memory_order_relaxed);
    ASSERT(count > 0 || waiting > 0);
    atomic_store_explicit(&slot->waiting, waiting + (uint32_t)count, memory_order_release);
}

static void end_waiting(struct range_in_flight_slot *slot, uint64_t stamped_ts) {
    if (stamped_ts > atomic_load(&slot->stamped_ts))
        atomic_store_explicit(&slot->stamped_ts, stamped_ts, memory_order_relaxed);
    add_waiting(slot, -1);
}

static bool is_busy(const struct range_in_flight_slot *slot, const struct range_replica *replica) {
    return atomic_load(&slot->waiting) > 0 ||
           atomic_load(&slot->stamped_ts) > replica->applied.last_commit_ts;
}

static void count_at(struct range_worker *worker, const struct range_pending *pending) {
    const uint16_t *slots = slots_of(&pending->written);
    for (uint32_t i = 0; i < pending->written.count; i++)
        add_waiting(&worker->commands->in_flight[slots[i]], 1);
}

static void uncount(const struct range_pending *pending, uint64_t stamped_ts) {
    const uint16_t *slots = slots_of(&pending->written);
    for (uint32_t i = 0; i < pending->written.count; i++)
        end_waiting(&pending->replica->worker->commands->in_flight[slots[i]], stamped_ts);
}

/* ---- a replica's filter ---- */

static _Atomic uint64_t *word_of(const struct range_replica *replica, uint16_t slot) {
    return &replica->commands->in_flight.written[slot / WORD_BITS % RANGE_IN_FLIGHT_FILTER_WORDS];
}

static uint64_t bit_of(uint16_t slot) {
    return UINT64_C(1) << (slot % WORD_BITS);
}

static bool may_have_written(const struct range_replica *replica, uint16_t slot) {
    return (atomic_load(word_of(replica, slot)) & bit_of(slot)) != 0;
}

/* ---- commands ---- */

void range_in_flight_enter(const struct range_pending *pending) {
    const struct range_replica *replica = pending->replica;
    struct range_in_flight *own = &replica->commands->in_flight;
    const uint16_t *slots = slots_of(&pending->written);
    if (!range_in_flight_has_any(replica))
        for (uint32_t i = 0; i < RANGE_IN_FLIGHT_FILTER_WORDS; i++)
            atomic_store_explicit(&own->written[i], 0, memory_order_relaxed);
    for (uint32_t i = 0; i < pending->written.count; i++) {
        _Atomic uint64_t *word = word_of(replica, slots[i]);
        atomic_store_explicit(word, atomic_load(word) | bit_of(slots[i]), memory_order_relaxed);
    }
    if (pending->written.has_span) add_waiting(&own->spans, 1);
    add_waiting(&own->all, 1);
    count_at(replica->worker, pending);
}

void range_in_flight_leave(const struct range_pending *pending, uint64_t stamped_ts) {
    end_waiting(&pending->replica->commands->in_flight.all, stamped_ts);
    if (pending->written.has_span)
        end_waiting(&pending->replica->commands->in_flight.spans, stamped_ts);
    uncount(pending, stamped_ts);
}

void range_in_flight_move(struct range_replica *replica, struct range_worker *to) {
    struct range_in_flight *own = &replica->commands->in_flight;
    LIST_FOR_EACH (link, &replica->commands->waiting) {
        uncount(range_pending_of(link), 0);
        count_at(to, range_pending_of(link));
    }
    own->moved_ts = own->all.stamped_ts;
}

/* ---- reads ---- */

bool range_in_flight_is_listed(const struct range_replica *replica) {
    return replica->commands->in_flight.moved_ts <= replica->applied.last_commit_ts;
}

bool range_in_flight_has_any(const struct range_replica *replica) {
    return is_busy(&replica->commands->in_flight.all, replica);
}

bool range_in_flight_may_have(const struct range_replica *replica, struct slice key) {
    if (!range_in_flight_has_any(replica)) return false;
    if (is_busy(&replica->commands->in_flight.spans, replica)) return true;
    const uint16_t slot = slot_of(key);
    return may_have_written(replica, slot) &&
           is_busy(&replica->worker->commands->in_flight[slot], replica);
}

static bool awaits_timestamp(const struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    return replica->commands->in_flight.all.waiting > 0 &&
           worker->oracle.answered < worker->oracle.asked;
}

enum range_flight range_in_flight_of_all(const struct range_replica *replica) {
    if (awaits_timestamp(replica)) return RANGE_FLIGHT_ASKED;
    return replica->commands->in_flight.all.stamped_ts > replica->applied.last_commit_ts
               ? RANGE_FLIGHT_IN_LOG
               : RANGE_FLIGHT_NONE;
}

enum range_flight range_in_flight(const struct range_replica *replica, const struct slice *keys,
                                  uint32_t count) {
    const struct range_worker *worker = replica->worker;
    const struct range_in_flight *own = &replica->commands->in_flight;
    const uint64_t applied_ts = replica->applied.last_commit_ts;
    const bool has_asked = awaits_timestamp(replica);
    const bool has_logged = own->all.stamped_ts > applied_ts;
    if (!has_asked && !has_logged) return RANGE_FLIGHT_NONE;
    if (has_asked && own->spans.waiting > 0) return RANGE_FLIGHT_ASKED;
    bool is_in_log = own->spans.stamped_ts > applied_ts;
    for (uint32_t i = 0; i < count; i++) {
        const uint16_t at = slot_of(keys[i]);
        const struct range_in_flight_slot *slot = &worker->commands->in_flight[at];
        if (!may_have_written(replica, at)) continue;
        if (has_asked && slot->waiting > 0) return RANGE_FLIGHT_ASKED;
        is_in_log |= has_logged && max_u64(slot->stamped_ts, own->moved_ts) > applied_ts;
    }
    return is_in_log ? RANGE_FLIGHT_IN_LOG : RANGE_FLIGHT_NONE;
}
