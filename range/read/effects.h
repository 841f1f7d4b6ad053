/* What commands have changed of late: keys and commit timestamps, of all ranges of a worker, in one
 * ring that forgets the oldest. Who watches a range hears from here what is new, and the load of a
 * range is judged by it. Values are read where they lie, at their timestamps.
 *
 * The effects of a range are a chain from the newest to the oldest. It stays true when the range is
 * split: each half goes on with the chain, and passes over the other's keys. After anything else
 * that changes what the range holds (a snapshot, a merge) the chain begins anew. */
#ifndef FLOTILLA_RANGE_EFFECTS_H
#define FLOTILLA_RANGE_EFFECTS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/containers/arena.h"
#include "txn/command.h"

struct range_replica;
struct range_worker;

/* Of a worker. */
struct range_worker_effects {
    uint8_t *ring; /* NULL until there is an effect */
    size_t bytes;  /* of the ring */
    uint64_t end;  /* position behind the newest; positions only grow, and 0 is none */
};

/* Of a replica. */
struct range_replica_effects {
    uint64_t newest; /* position; 0: none is known */
};

struct range_effect {
    struct slice key; /* borrowed until the next command is applied */
    uint64_t commit_ts;
};

/* The command has had its effect; `before_ts` is the commit timestamp of the one before it. */
void range_effects_note(struct range_replica *replica, const struct txn_command *command,
                        uint64_t before_ts);
void range_effects_forget(struct range_replica *replica);
/* Up to `most` of the newest keys that commands named, the newest first; returns how many. */
uint32_t range_effects_newest(const struct range_replica *replica, struct range_effect *effects,
                              uint32_t most);
/* All keys of [start, end) that commands named above `after`, in order of time, then of keys, each
 * once for each time, in the arena. (Not every one has a new version: an absent key was deleted.)
 * False: some are forgotten by now, or there are more than `most`. */
bool range_effects_since(const struct range_replica *replica, uint64_t after, struct slice start,
                         struct slice end, uint32_t most, struct arena *arena,
                         struct range_effect **ret_effects, uint32_t *ret_count);
void range_effects_done(struct range_worker *worker);

#endif
