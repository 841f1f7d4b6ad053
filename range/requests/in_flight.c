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
    if (keys->count > RANGE_WRITTEN_KEYS_FEW)
        keys->many = memory_alloc(keys->count * sizeof(uint16_t));
    uint16_t *slots = keys->many ? keys->many : keys->few;
    for (uint32_t i = 0; i < keys->count; i++)
        slots[i] = slot_of(command->ops[i].key);
}

static bool has_proposed(const struct range_replica *replica) {
    return replica->commands->stamped_ts > replica->applied.last_commit_ts;
}

static void count_at(struct range_worker *worker, const struct range_pending *pending) {
    const uint16_t *slots = slots_of(&pending->written);
    for (uint32_t i = 0; i < pending->written.count; i++)
        worker->commands->in_flight[slots[i]].waiting++;
}

static uint32_t byte_of(uint16_t slot) {
    return slot / 8U % RANGE_IN_FLIGHT_FILTER_BYTES;
}

static uint8_t bit_of(uint16_t slot) {
    return (uint8_t)(1U << (slot % 8U));
}

void range_in_flight_enter(const struct range_pending *pending) {
    struct range_replica_commands *commands = pending->replica->commands;
    const uint16_t *slots = slots_of(&pending->written);
    if (commands->waiting_count == 0 && !has_proposed(pending->replica))
        memset(commands->written, 0, sizeof(commands->written));
    for (uint32_t i = 0; i < pending->written.count; i++)
        commands->written[byte_of(slots[i])] |= bit_of(slots[i]);
    count_at(pending->replica->worker, pending);
}

void range_in_flight_leave(const struct range_pending *pending, uint64_t stamped_ts) {
    const uint16_t *slots = slots_of(&pending->written);
    for (uint32_t i = 0; i < pending->written.count; i++) {
        struct range_in_flight_slot *slot =
            &pending->replica->worker->commands->in_flight[slots[i]];
        ASSERT_CMP(slot->waiting, >, 0);
        slot->waiting--;
        slot->stamped_ts = max_u64(slot->stamped_ts, stamped_ts);
    }
}

void range_in_flight_move(struct range_replica *replica, struct range_worker *to) {
    LIST_FOR_EACH (link, &replica->commands->waiting) {
        range_in_flight_leave(range_pending_of(link), 0);
        count_at(to, range_pending_of(link));
    }
    replica->commands->moved_ts = replica->commands->stamped_ts;
}

enum range_flight range_in_flight(const struct range_replica *replica, const struct slice *keys,
                                  uint32_t count) {
    const struct range_worker *worker = replica->worker;
    const struct range_replica_commands *commands = replica->commands;
    const uint64_t applied_ts = replica->applied.last_commit_ts;
    const bool has_asked =
        commands->waiting_count > 0 && worker->oracle.answered < worker->oracle.asked;
    const bool has_logged = has_proposed(replica);
    if (!has_asked && !has_logged) return RANGE_FLIGHT_NONE;
    bool is_in_log = false;
    for (uint32_t i = 0; i < count; i++) {
        const uint16_t at = slot_of(keys[i]);
        const struct range_in_flight_slot *slot = &worker->commands->in_flight[at];
        if (!(commands->written[byte_of(at)] & bit_of(at))) continue;
        if (has_asked && slot->waiting > 0) return RANGE_FLIGHT_ASKED;
        is_in_log |= has_logged && max_u64(slot->stamped_ts, commands->moved_ts) > applied_ts;
    }
    return is_in_log ? RANGE_FLIGHT_IN_LOG : RANGE_FLIGHT_NONE;
}
