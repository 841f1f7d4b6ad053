/* How many round trips a leader keeps under way, and so when commands wait for later ones.
 *
 * A command makes two round trips: to the oracle, and to its quorum. Each costs much the same
 * however many commands share it. Where it takes only the time of its work, one is under way at a
 * time, and the commands that come meanwhile share the next (DELAY_PREVIOUS_ENTRY). Time in the
 * network is no work, and waiting for it saves nothing. So over a distance several are under way
 * (`overlap`). Another begins when it carries its share of the commands, or when the last one has
 * had its share of the time.
 *
 * A slow disk batches by itself: the commands that come during a sync share the next entry.
 *
 * The end of a round trip wakes the worker, so none of this needs a timer. */
#include "range/requests/internal.h"

#include "base/numbers.h"

/* The round trips that are under way to one destination. */
struct pipeline {
    uint64_t round_trip_us;
    uint64_t commands; /* in those round trips */
    uint64_t newest_age_us;
};

static uint64_t overlap(const struct range_worker *worker, uint64_t round_trip_us) {
    uint32_t step_us = worker->store->config.overlap_step_us;
    uint64_t steps = round_trip_us / (step_us > 0 ? step_us : RANGE_OVERLAP_STEP_US);
    if (steps > RANGE_OVERLAP_MAX) return RANGE_OVERLAP_MAX;
    return steps > 0 ? steps - 1 : 0;
}

static bool has_capacity(const struct range_worker *worker, const struct pipeline *pipeline,
                         uint64_t waiting) {
    uint64_t rounds = overlap(worker, pipeline->round_trip_us);
    return rounds > 0 && (waiting * rounds >= pipeline->commands ||
                          pipeline->newest_age_us * rounds >= pipeline->round_trip_us);
}

/* ---- to a quorum ---- */

void range_pipeline_note_response(struct range_worker *worker, uint64_t from_node,
                                  const struct raft_message *message) {
    bool echoes =
        message->kind == RAFT_MSG_HEARTBEAT_RESPONSE || message->kind == RAFT_MSG_APPEND_RESPONSE;
    if (!echoes || message->sent_us == 0 || message->sent_us > worker->now_us) return;
    struct range_distance *distance = &worker->commands->nodes[from_node % RANGE_DISTANCES];
    if (distance->node_id != from_node) *distance = (struct range_distance){.node_id = from_node};
    round_trip_note(&distance->trip, message->sent_us, worker->now_us);
}

/* A node that has not answered yet helps no quorum. */
static uint64_t node_round_trip_us(const struct range_worker *worker, uint64_t node_id) {
    const struct range_distance *distance = &worker->commands->nodes[node_id % RANGE_DISTANCES];
    if (node_id == worker->store->config.node_id) return 0;
    return distance->node_id == node_id ? distance->trip.least_us : UINT64_MAX;
}

/* To the farthest voter of the nearest majority; 0: not known. */
static uint64_t quorum_round_trip_us(const struct range_replica *replica) {
    const struct range_descriptor *descriptor = &replica->descriptor;
    uint64_t sorted[RANGE_REPLICAS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < descriptor->replica_count; i++) {
        if (!range_replica_stays_voter(&descriptor->replicas[i])) continue;
        uint64_t trip_us = node_round_trip_us(replica->worker, descriptor->replicas[i].node_id);
        uint32_t at = count++;
        for (; at > 0 && sorted[at - 1] > trip_us; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = trip_us;
    }
    return count > 0 && sorted[count / 2] != UINT64_MAX ? sorted[count / 2] : 0;
}

bool range_pipeline_holds_entry(const struct range_replica *replica) {
    const struct range_worker *worker = replica->worker;
    const struct range_replica_commands *commands = replica->commands;
    if (range_overload_log_room(replica, range_pending_of(commands->waiting.next)->passes) == 0)
        return true;
    if (range_overload_pauses(replica) || range_delay_holds(replica)) return true;
    if (list_empty(&commands->proposed) || range_worker_syncs_slowly(worker)) return false;
    if (commands->waiting_count >= RANGE_GATHER_COMMANDS_MAX) return false;
    uint64_t oldest_us = range_pending_of(commands->proposed.next)->since_us;
    uint64_t bound_us = delay_bound_us(worker->store->config.delays, DELAY_PREVIOUS_ENTRY);
    if (bound_us == 0) return false;
    if (worker->now_us >= oldest_us + max_u64(bound_us, RANGE_GATHER_TURNS * worker->turn_us))
        return false;
    uint64_t newest_us = range_pending_of(commands->proposed.prev)->since_us;
    const struct pipeline pipeline = {
        .round_trip_us = quorum_round_trip_us(replica),
        .commands = commands->pending_count - commands->waiting_count,
        .newest_age_us = worker->now_us > newest_us ? worker->now_us - newest_us : 0};
    return !has_capacity(worker, &pipeline, commands->waiting_count);
}

/* ---- to the oracle ---- */

void range_pipeline_forget_oracle(struct range_worker *worker) {
    worker->commands->oracle_trip = (struct round_trip){0};
}

bool range_pipeline_asks_overlap(const struct range_worker *worker) {
    return worker->oracle.asked - worker->oracle.answered < RANGE_ORACLE_ASKS_MAX &&
           overlap(worker, worker->commands->oracle_trip.least_us) > 0;
}

bool range_pipeline_holds_ask(const struct range_worker *worker, uint32_t waiting) {
    uint64_t newest_us = range_ask_of(worker, worker->oracle.asked)->asked_us;
    struct pipeline pipeline = {.round_trip_us = worker->commands->oracle_trip.least_us,
                                .newest_age_us = worker->now_us - newest_us};
    for (uint64_t number = worker->oracle.answered + 1; number <= worker->oracle.asked; number++)
        pipeline.commands += range_ask_of(worker, number)->count;
    return !has_capacity(worker, &pipeline, waiting);
}
