#include "placement/service/service.h"

static void ask_for_more(struct placement_driver *driver) {
    struct placement_range_ids *ids = &driver->range_ids;
    if (ids->asked_index > driver->applied.index) return;
    struct placement_command command = {.kind = PLACEMENT_RANGE_IDS,
                                        .range_id_count = PLACEMENT_RANGE_IDS_BATCH};
    struct raft_log_id id;
    /* Dropped: the next heartbeat tries again. */
    if (placement_driver_propose(driver, &command, &id) == STATUS_OK) ids->asked_index = id.index;
}

bool placement_driver_give_range_ids(struct placement_driver *driver, uint32_t wanted,
                                     struct placement_heartbeat_reply *reply) {
    struct placement_range_ids *ids = &driver->range_ids;
    if (wanted == 0 || !driver->state.born) return true;
    if (wanted > PLACEMENT_RANGE_IDS_MAX) wanted = PLACEMENT_RANGE_IDS_MAX;
    if (ids->end - ids->next < wanted) ask_for_more(driver);
    if (ids->end - ids->next < wanted) wanted = (uint32_t)(ids->end - ids->next);
    reply->range_ids_first = ids->next;
    reply->range_ids_count = wanted;
    ids->next += wanted;
    return wanted > 0;
}

/* A remainder is given up: a node gets its ids in one piece. */
void placement_driver_range_ids_taken(struct placement_driver *driver, uint64_t first,
                                      uint32_t count) {
    driver->range_ids.next = first;
    driver->range_ids.end = first + count;
}
