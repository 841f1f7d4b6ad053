/* The batching delays of a leader (base/control/delays.h): steps of transactions wait for other
 * commands, to share their *round*, which is a request to the oracle, a log entry and a sync. Each
 * command has one time, `not_before_us`. A range asks for timestamps once any of its commands is
 * due, and then takes all of them.
 *
 * - DELAY_RELEASE: nobody waits for a batch's release, so it joins its range's next entry.
 * - DELAY_HOT_KEY_FINISH, DELAY_HAND_OVER: a step waits for the successor that is on its way.
 * - DELAY_PACING: batches that scatter over many ranges have a write or two in each, and each part
 *   would cost an entry. A worker that lacks CPU then leaves time between the rounds of such steps,
 *   so that those of several routers share entries. Any other command, and any wait for a lock in
 *   their range, begins a round for them too.
 *
 * This saves work and decides nothing. */
#include "range/requests/internal.h"

#include "base/numbers.h"

/* The oracle's answers wait in the same queues as all else, and for one sync at most. The rest of
 * their time, the *lag*, tells how busy the node is. The pace is a multiple of that, beyond usual
 * jitter. */
#define JITTER_US 5000U
#define PACE_FACTOR 16U
#define TIME_LEFT_US_MIN (UINT64_C(3) * DELAY_PACING_US) /* of a step that is paced */
#define FORGET_US 1000000U /* without an answer for so long, the worker is not busy */
/* A delay that ends so soon gets a timer. */
#define SHORT_DELAY_US_MAX 4000U
#define LAG_SMOOTHING 8U
#define LAG_US_MAX 40000U /* of one answer, so that one stall begins no pacing */
/* Parts scatter if so many come between two answers, with so few operations on average. */
#define SCATTERED_PARTS_MIN 4U
#define SCATTERED_OPS_MAX 4U

static uint64_t bound_us(const struct range_worker *worker, enum delay delay) {
    return delay_bound_us(worker->store->config.delays, delay);
}

static uint64_t pace_us(const struct range_worker *worker) {
    const uint64_t lag_us = max_u64(worker->commands->oracle_lag_us, JITTER_US) - JITTER_US;
    return min_u64(PACE_FACTOR * lag_us, bound_us(worker, DELAY_PACING));
}

void range_delay_admit_step(struct range_pending *pending, const struct txn_command *command,
                            bool is_awaited) {
    struct range_worker *worker = pending->replica->worker;
    const enum txn_phase phase = command->part->phase;
    const bool recovers = phase == TXN_CHECK || phase == TXN_PUSH;
    const bool has_time = pending->deadline.key >= worker->now_us + TIME_LEFT_US_MIN;
    pending->may_pace = !is_awaited && !recovers && has_time;
    if (phase != TXN_PREWRITE || !txn_part_is_of_group(command->part)) return;
    worker->commands->prewrites++;
    worker->commands->prewritten_ops += command->op_count;
}

void range_delay_note_oracle(struct range_worker *worker, uint64_t took_us) {
    struct range_worker_commands *commands = worker->commands;
    const uint64_t calm_us = commands->oracle_trip.least_us + worker->sync_us;
    const uint64_t lag_us = took_us - min_u64(took_us, calm_us);
    const bool scatters = commands->prewrites >= SCATTERED_PARTS_MIN &&
                          commands->prewritten_ops <= SCATTERED_OPS_MAX * commands->prewrites;
    const uint64_t sample_us = scatters ? min_u64(lag_us, LAG_US_MAX) : 0;
    if (worker->now_us >= worker->oracle.newest_us + FORGET_US) commands->oracle_lag_us = 0;
    commands->oracle_lag_us =
        ((LAG_SMOOTHING - 1) * commands->oracle_lag_us + sample_us) / LAG_SMOOTHING;
    commands->prewrites = commands->prewritten_ops = 0;
}

static uint64_t last_ask_us(const struct range_worker *worker) {
    return range_ask_of(worker, worker->oracle.asked)->asked_us;
}

/* One that the last round has left behind does not wait for a whole further pace. */
static uint64_t paced_until_us(const struct range_pending *pending) {
    const struct range_worker *worker = pending->replica->worker;
    const uint64_t ready_us = max_u64(pending->since_us, pending->not_before_us);
    return min_u64(last_ask_us(worker), ready_us) + pace_us(worker);
}

void range_delay_enqueued(struct range_pending *pending) {
    bool is_full = pending->replica->commands->waiting_count > RANGE_GATHER_COMMANDS_MAX;
    pending->not_before_us =
        pending->may_defer && !is_full
            ? pending->since_us + bound_us(pending->replica->worker, DELAY_RELEASE)
            : 0;
}

void range_delay_for_successor(struct range_replica *replica, enum delay delay) {
    if (replica->commands->waiting_count != 1) return;
    range_pending_of(replica->commands->waiting.next)->not_before_us =
        replica->worker->now_us + bound_us(replica->worker, delay);
}

void range_delay_end(struct range_replica *replica) {
    uint32_t count = 0; /* none behind so many was deferred */
    LIST_FOR_EACH (link, &replica->commands->waiting) {
        if (count++ == RANGE_GATHER_COMMANDS_MAX) return;
        range_pending_of(link)->not_before_us = 0;
        range_pending_of(link)->may_pace = false;
    }
}

/* When the first of the range's commands is due; 0: now. */
static uint64_t due_us(const struct range_replica *replica, bool *ret_is_paced) {
    const struct range_worker *worker = replica->worker;
    uint64_t first_us = UINT64_MAX;
    if (replica->commands->waiting_count >= RANGE_GATHER_COMMANDS_MAX) return 0;
    LIST_FOR_EACH (link, &replica->commands->waiting) {
        const struct range_pending *pending = range_pending_of(link);
        const bool is_paced = pending->may_pace && pending->not_before_us <= worker->now_us;
        const uint64_t at_us = is_paced ? paced_until_us(pending) : pending->not_before_us;
        if (at_us <= worker->now_us) return 0;
        *ret_is_paced |= is_paced;
        first_us = min_u64(first_us, at_us);
    }
    return first_us;
}

bool range_delay_holds(const struct range_replica *replica) {
    bool is_paced = false;
    return due_us(replica, &is_paced) > 0 && !is_paced;
}

bool range_delay_is_due(struct range_worker *worker) {
    bool is_due = worker->oracle.time_wanted, is_paced = false;
    worker->commands->next_due_us = UINT64_MAX;
    LIST_FOR_EACH (node, &worker->commands->waiting) {
        uint64_t at_us =
            due_us(RANGE_REPLICA_OF(node, range_replica_commands, in_waiting), &is_paced);
        is_due |= at_us == 0;
        if (at_us > 0)
            worker->commands->next_due_us = min_u64(worker->commands->next_due_us, at_us);
    }
    return is_due;
}

/* Other waits end with the first tick behind them, so they need no timer. */
uint64_t range_delay_next_us(const struct range_worker *worker) {
    if (list_empty(&worker->commands->waiting)) return UINT64_MAX;
    uint64_t at_us = worker->commands->next_due_us;
    uint64_t paced_us = last_ask_us(worker) + pace_us(worker);
    bool is_soon = at_us > worker->now_us && at_us <= worker->now_us + SHORT_DELAY_US_MAX;
    return min_u64(is_soon ? at_us : UINT64_MAX, paced_us > worker->now_us ? paced_us : UINT64_MAX);
}
