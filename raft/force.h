/* What goes with raft_force_quorum (raft.h). For the thread that owns the core. */
#ifndef FLOTILLA_RAFT_FORCE_H
#define FLOTILLA_RAFT_FORCE_H

#include "raft/raft.h"

/* This voter is not lost, but has no log: it was deleted, or never made. While a lost replica is a
 * voter, the forced quorum does without this one too. It may come to life: one voter beside a lost
 * one is no majority. RAFT_NO_REPLICA: there is none. Call it before raft_force_quorum. */
void raft_force_without(struct raft *raft, uint64_t absent);
/* Whether it would be elected, and commit, by the forced quorum. */
bool raft_is_forced(const struct raft *raft);

#endif
