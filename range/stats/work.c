/* What a large request costs beyond the one operation that every request counts as.
 *
 * Work is counted in the steps of storage/mvcc.h and never in time, so that simulations repeat. A
 * request of up to RANGE_OPERATION_STEPS has no extra work. The keys of extra work are sampled all
 * over the request: a cut through the rows of a scan divides its work, and one at its start does
 * not. */
#include "range/stats/internal.h"

#include "base/numbers.h"

/* Every replica logs a row, stores it and compacts it, so a write costs four times a read. */
#define WRITE_ROW_STEPS 4u
#define WRITE_STEP_BYTES 256u

/* Returns how many keys are to be sampled. */
static uint64_t count(struct range_replica *replica, enum range_operation kind, uint64_t steps,
                      uint64_t operations) {
    const uint64_t sample_steps = (uint64_t)RANGE_OPERATION_STEPS * RANGE_SAMPLE_OPERATIONS;
    if (steps <= operations * RANGE_OPERATION_STEPS) return 0;
    uint64_t extra_steps = steps - operations * RANGE_OPERATION_STEPS;
    replica->rates->extra_steps[kind] += extra_steps;
    if (!replica->heat->hot) return 0;
    return (extra_steps + prng_below(&replica->worker->prng, sample_steps)) / sample_steps;
}

static uint64_t draw(struct range_replica *replica, uint32_t bound) {
    return prng_below(&replica->worker->prng, bound);
}

void range_work_write(struct range_replica *replica, const struct txn_command *command,
                      size_t bytes) {
    uint64_t steps = (uint64_t)command->op_count * WRITE_ROW_STEPS + bytes / WRITE_STEP_BYTES;
    uint64_t samples = count(replica, RANGE_WRITES, steps, range_rates_weight(command));
    if (replica->heat->hot)
        range_heat_write(replica, command, max_u64(steps, RANGE_OPERATION_STEPS));
    for (; samples > 0 && command->op_count > 0; samples--)
        range_heat_sample(replica, command->ops[draw(replica, command->op_count)].key);
}

void range_work_get(struct range_replica *replica, const struct slice *keys, uint32_t key_count,
                    uint64_t steps) {
    uint64_t samples = count(replica, RANGE_READS, steps, 1);
    for (; samples > 0 && key_count > 0; samples--)
        range_heat_sample(replica, keys[draw(replica, key_count)]);
}

void range_work_scan(struct range_replica *replica, struct slice start,
                     const struct range_reply *page, uint64_t steps) {
    for (uint64_t samples = count(replica, RANGE_READS, steps, 1); samples > 0; samples--)
        range_heat_sample(
            replica, page->row_count > 0 ? page->rows[draw(replica, page->row_count)].key : start);
}
