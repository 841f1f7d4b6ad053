/* Commands that ride with the worker's next round, instead of making one of their own.
 *
 * A group that lines up for a hot key cannot commit before that key's holder has finished. So its
 * other parts, and the clean-up that came with them, are in no hurry until that FINISH asks for a
 * timestamp. Each group then costs one round instead of two.
 *
 * This saves work and decides nothing. Any other command takes the riders along at once. */
#include "range/requests/internal.h"

#define RIDE_US_MAX 4000u

bool range_ride_suits(const struct txn_part *part) {
    if (part->phase == TXN_FORGET) return true;
    if (!txn_part_is_of_group(part)) return false;
    return part->phase == TXN_RELEASE ||
           (part->phase == TXN_PREWRITE && part->patience == TXN_NEVER_WAITS);
}

void range_ride_offer(struct range_worker *worker) {
    struct range_worker_commands *commands = worker->commands;
    commands->ride_offered_us = worker->now_us;
    if (commands->ride_until_us <= worker->now_us)
        commands->ride_until_us = worker->now_us + RIDE_US_MAX;
}

/* Only what came in the same turn as such a group rides, and not for longer than one offer. */
static bool rides(struct range_pending *pending) {
    const struct range_worker *worker = pending->replica->worker;
    if (pending->may_ride && pending->admitted_us == worker->commands->ride_offered_us)
        pending->rides = true;
    return pending->rides && worker->now_us < pending->admitted_us + RIDE_US_MAX;
}

static bool all_ride(struct range_worker *worker) {
    uint32_t count = 0;
    LIST_FOR_EACH (node, &worker->commands->waiting) {
        struct range_replica *replica = RANGE_REPLICA_OF(node, range_replica_commands, in_waiting);
        LIST_FOR_EACH (link, &replica->commands->waiting)
            if (++count > RANGE_GATHER_COMMANDS_MAX || !rides(range_pending_of(link))) return false;
    }
    return true;
}

bool range_ride_awaited(struct range_worker *worker) {
    if (worker->now_us >= worker->commands->ride_until_us) return false;
    if (!worker->oracle.time_wanted && all_ride(worker)) return true;
    worker->commands->ride_until_us = 0;
    return false;
}

uint64_t range_ride_next_us(const struct range_worker *worker) {
    const struct range_worker_commands *commands = worker->commands;
    bool waits = commands->ride_until_us > worker->now_us && !list_empty(&commands->waiting);
    return waits ? commands->ride_until_us : UINT64_MAX;
}
