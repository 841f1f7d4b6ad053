#include "layers/backup/restore/spread.h"

#include <stdlib.h>

#include "base/memory.h"
#include "range/protocol/descriptor.h"

#define LOOK_RETRIES 4U /* pauses of `retry_us`, like the next */
#define PATIENCE_RETRIES 100U
#define PAGE_RANGES 256U /* placement sends more than these at a time */

/* The node of each voter. */
struct seats {
    uint64_t *nodes;
    size_t count, cap;
    size_t ranges;
    bool unsettled; /* a range is unknown, or is being moved */
};

static int compare_ids(const void *a, const void *b) {
    const uint64_t *left = a, *right = b;
    return (*left > *right) - (*left < *right);
}

/* As the router has them. It is asked to fetch them anew, for the next look. */
static struct seats list_seats(struct router *router) {
    struct seats seats = {0};
    struct buf key = {0};
    do {
        uint64_t leader_node;
        if (seats.ranges++ % PAGE_RANGES == 0) router_ask_for_range(router, slice_from_buf(&key));
        const struct range_descriptor *range =
            router_range_of(router, slice_from_buf(&key), &leader_node);
        seats.unsettled |= !range;
        if (!range) break;
        MEMORY_RESERVE(seats.nodes, seats.cap, seats.count + range->replica_count);
        for (uint32_t i = 0; i < range->replica_count; i++) {
            enum range_replica_role role = range->replicas[i].role;
            seats.unsettled |= role != RANGE_VOTER;
            if (role == RANGE_VOTER || role == RANGE_VOTER_INCOMING)
                seats.nodes[seats.count++] = range->replicas[i].node_id;
        }
        buf_assign(&key, slice_from_buf(&range->end));
    } while (key.len > 0);
    buf_done(&key);
    return seats;
}

/* How many voters the nodes have beyond their shares and a tenth, and one more while unsettled. */
static uint64_t excess_of(struct router *router, uint32_t node_count) {
    struct seats seats = list_seats(router);
    uint64_t share = (seats.count + (seats.count / 10)) / node_count + 1;
    uint64_t excess = seats.unsettled;
    if (seats.count > 0) qsort(seats.nodes, seats.count, sizeof(*seats.nodes), compare_ids);
    for (size_t i = share; i < seats.count; i++)
        excess += seats.nodes[i] == seats.nodes[i - share];
    memory_free(seats.nodes);
    return excess;
}

bool backup_spread_poll(struct backup_spread *spread, struct backup_restoring *state,
                        uint32_t node_count) {
    const uint64_t now_us = state->now_us;
    if (now_us >= spread->look_us) {
        uint64_t excess = excess_of(state->config.router, node_count);
        if (spread->look_us == 0 || excess < spread->best) {
            spread->best = excess;
            spread->give_up_us = now_us + ((uint64_t)PATIENCE_RETRIES * state->config.retry_us);
        }
        if (excess == 0 || now_us >= spread->give_up_us) return true;
        spread->look_us = now_us + ((uint64_t)LOOK_RETRIES * state->config.retry_us);
    }
    backup_restoring_wait(state, spread->look_us, SLICE_EMPTY);
    return false;
}
