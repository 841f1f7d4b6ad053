/* Keeps the keys of a user who may only append out of journals, where they would block new entries
 * or pass for old ones. The key alone cannot tell, since binary keys and tuples have zero bytes
 * too, so this reads the engine.
 *
 * The reads of one command count against TXN_COMMAND_STEPS_MAX: each takes a step, and another for
 * each TXN_STEP_BYTES of the keys and the value that it handles. Threads: any. */
#ifndef FLOTILLA_RANGE_REQUESTS_JOURNAL_CHECK_H
#define FLOTILLA_RANGE_REQUESTS_JOURNAL_CHECK_H

#include "storage/engine.h"

enum range_journal_verdict {
    RANGE_JOURNAL_OUTSIDE,
    RANGE_JOURNAL_INSIDE, /* where a counter has its journal, or would have; or a read has failed */
    RANGE_JOURNAL_TOO_MUCH_WORK,
};

/* For the keys of one command. All but `engine` begins zeroed. */
struct range_journal_check {
    struct storage_engine *engine;
    uint32_t steps;
    struct slice last_outside; /* borrowed: the last key that was found outside */
};

enum range_journal_verdict range_journal_check_key(struct range_journal_check *check,
                                                   struct slice key);

#endif
