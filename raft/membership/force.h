/* What goes with raft_force_quorum (raft.h). For the thread that owns the core. */
#ifndef FLOTILLA_RAFT_FORCE_H
#define FLOTILLA_RAFT_FORCE_H

#include "raft/raft.h"

/* Voters that are not lost, but have no log. Call it before raft_force_quorum.
 *
 * The `deleted` ones never come back, and count as lost. But a log that leaves the group to them
 * alone is not committed: that would delete the last copy.
 *
 * The forced quorum does without `absent` too, while a voter is lost or deleted. It may come to
 * life: one voter beside such a one is no majority. RAFT_NO_REPLICA: there is none. */
void raft_force_without(struct raft *raft, const struct raft_id_set *deleted, uint64_t absent);
/* Whether it would be elected, and commit, by the forced quorum. */
bool raft_is_forced(const struct raft *raft);

#endif
