#include "tests/sim/faults/laggard.h"

#include <inttypes.h>

#include "range/formats/raft_frame.h"

void sim_laggard_hold(struct sim *sim, struct sim_node *node, uint64_t range_id, uint64_t for_us) {
    sim->laggards[node->host.number - 1] =
        (struct sim_laggard){.range_id = range_id, .until_us = sim->now_us + for_us};
    sim->life.laggards++;
    sim_note(sim, "network: node %u hears nothing of range %" PRIu64, node->host.number, range_id);
}

struct slice sim_laggard_filter(const struct sim_node *to, struct slice frame, struct buf *kept) {
    const struct sim *sim = to->host.sim;
    const struct sim_laggard *laggard = &sim->laggards[to->host.number - 1];
    if (sim->now_us >= laggard->until_us) return frame;
    struct decoder messages;
    struct range_raft_envelope envelope;
    ASSERT_CMP(range_raft_frame_open(frame, &messages), ==, STATUS_OK);
    range_raft_frame_begin(kept);
    while (range_raft_frame_next(&messages, &envelope))
        if (envelope.range_id != laggard->range_id) range_raft_frame_copy(kept, &envelope);
    return slice_from_buf(kept);
}
