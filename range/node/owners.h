/* Which worker of a store owns a range: a table, since the right half of a split starts where its
 * parent is, and replicas go from one worker to another (migration.h). A range that the table does
 * not name belongs to the worker that its id says; so a message for a range that nobody here has
 * yet finds its way, too.
 *
 * Messages follow the owner a little later: as long as some of a range wait in the mailbox of its
 * former owner, all others go there as well, and that one passes them on. So they arrive in the
 * order in which they came.
 *
 * Any thread may look; entries are made by the owner, before anything of the range can arrive. */
#ifndef FLOTILLA_RANGE_OWNERS_H
#define FLOTILLA_RANGE_OWNERS_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/containers/hashmap.h"

struct range_owners {
    pthread_rwlock_t lock;
    struct idmap by_range; /* those that are not where their ids say, or had a replica removed */
    uint32_t worker_count;
};

void range_owners_init(struct range_owners *owners, uint32_t worker_count);
void range_owners_done(struct range_owners *owners);
uint32_t range_owners_get(struct range_owners *owners, uint64_t range_id);
/* Its messages go there, too, from now on. */
void range_owners_set(struct range_owners *owners, uint64_t range_id, uint32_t worker);

/* The range has another owner; its messages go where they went before. */
void range_owners_move(struct range_owners *owners, uint64_t range_id, uint32_t worker);
/* Whether they go to its owner by now. Until then it has no other one. */
bool range_owners_settled(struct range_owners *owners, uint64_t range_id);
/* They go to its owner from now on, if nothing is queued where they went: then nothing overtakes
 * anything. Returns whether they do. */
bool range_owners_move_messages(struct range_owners *owners, uint64_t range_id,
                                const _Atomic uint64_t *queued);
/* Whoever hands in messages holds the table from looking for their worker until they are in its
 * mailbox. Not for long, and without asking anything else of the table. */
void range_owners_hold(struct range_owners *owners);
void range_owners_release(struct range_owners *owners);
uint32_t range_owners_route(const struct range_owners *owners, uint64_t range_id); /* held */

/* A replica of the range was removed here: its tombstone is known to the worker that owned it then,
 * which need not be the one that a split gives the range to. */
void range_owners_note_gone(struct range_owners *owners, uint64_t range_id, uint64_t replica_id);
/* The highest id of one that was; 0: none was, or there is only one worker. */
uint64_t range_owners_gone(struct range_owners *owners, uint64_t range_id);
/* Nothing of the range is here any more: it belongs to the worker that its id says. */
void range_owners_forget(struct range_owners *owners, uint64_t range_id);

#endif
