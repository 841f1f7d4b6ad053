#include "placement/report/backlog.h"

#include "base/containers/list.h"
#include "base/control/features.h"
#include "base/memory.h"
#include "base/numbers.h"

struct committed {
    struct idmap_node by_range;
    uint64_t index;
};

/* Leaders count backlogs since the release that brought standbys. */
bool placement_backlog_is_overlooked(uint64_t newest_version) {
    return newest_version < feature_version(FEATURE_STANDBYS);
}

bool placement_backlog_see(struct placement_backlog *backlog,
                           struct placement_backlog_replica replica) {
    struct idmap_node *found = idmap_get(&backlog->ranges, replica.range_id);
    struct committed *committed = found ? CONTAINER_OF(found, struct committed, by_range) : NULL;
    if (backlog->is_second_look) return committed && replica.applied_index < committed->index;
    if (!committed) {
        committed = MEMORY_NEW(struct committed);
        idmap_put(&backlog->ranges, &committed->by_range, replica.range_id);
    }
    committed->index = max_u64(committed->index, replica.commit_index);
    return false;
}

void placement_backlog_done(struct placement_backlog *backlog) {
    for (struct idmap_node *at = idmap_next(&backlog->ranges, NULL), *next; at; at = next) {
        next = idmap_next(&backlog->ranges, at);
        memory_free(CONTAINER_OF(at, struct committed, by_range));
    }
    idmap_done(&backlog->ranges);
    *backlog = (struct placement_backlog){0};
}
