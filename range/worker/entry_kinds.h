/* What there is in a range's log beside the commands of clients: admin commands. Each kind has a
 * file of its own, which knows its bytes and what it does; this table is all that the others know.
 */
#ifndef FLOTILLA_RANGE_ENTRY_KINDS_H
#define FLOTILLA_RANGE_ENTRY_KINDS_H

#include "range/formats/entry.h"

struct raft_entry;
struct range_replica;

struct range_entry_type {
    const char *name;
    /* Whether the body can be applied, as far as its bytes tell: before the entry enters a log.
     * CORRUPTION, UNSUPPORTED: `why` gets a sentence. */
    enum status (*check)(struct slice body, struct buf *why);
    /* Whether a round may hold nothing else, because it looks at the engine: what was applied
     * before has to be there, and what comes behind has to find what it made. NULL: none is. */
    bool (*alone)(struct slice body);
    /* In the apply round of the entry, on every replica alike: a function of the replicated state
     * and the body. One that does not fit the state is void, and changes nothing. What cannot be
     * applied stops the process (range_apply_fail). */
    void (*apply)(struct range_replica *replica, const struct raft_entry *entry, struct slice body);
};

/* NULL: commands, or a kind that this program does not know. */
const struct range_entry_type *range_entry_type(enum range_entry_kind kind);

#endif
