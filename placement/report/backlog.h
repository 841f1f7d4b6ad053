/* Whether replicas have caught up, judged without their leaders. A leader of release 0.3.0 or older
 * overlooks a follower's backlog. So the reader of a status looks at all replicas twice: at the
 * second look, each must have applied what any had committed at the first. */
#ifndef FLOTILLA_PLACEMENT_REPORT_BACKLOG_H
#define FLOTILLA_PLACEMENT_REPORT_BACKLOG_H

#include "base/containers/hashmap.h"

/* Zeroed, it has seen nothing. */
struct placement_backlog {
    struct idmap ranges;
    bool is_second_look; /* the reader sets it */
};

struct placement_backlog_replica {
    uint64_t range_id, commit_index, applied_index;
};

/* Whether a leader that understands at most this cluster version overlooks a backlog. */
bool placement_backlog_is_overlooked(uint64_t newest_version);
/* Returns whether the replica is behind, which none is at the first look. */
bool placement_backlog_see(struct placement_backlog *backlog,
                           struct placement_backlog_replica replica);
void placement_backlog_done(struct placement_backlog *backlog);

#endif
