/* A replica that would rather not lead. */
#ifndef FLOTILLA_RAFT_RELUCTANCE_H
#define FLOTILLA_RAFT_RELUCTANCE_H

#include <stdbool.h>

struct raft;

/* The others have time for two elections, whatever time-outs they draw. */
#define RAFT_RELUCTANT_ELECTIONS 4u

/* While it is set, the replica ignores a transfer to it, and stands for election so many election
 * time-outs later. It votes as before, and goes on leading if it does. */
void raft_set_reluctant(struct raft *raft, bool reluctant);
/* While it is set, the replica stands one election time-out later, which lets the others try first.
 * It accepts a transfer. */
void raft_set_yielding(struct raft *raft, bool yielding);

#endif
