/* The thread that syncs the engine for workers that go on meanwhile (store.h, "interim turns"), and
 * for those that are not the only one of their store. One sync serves all workers that have asked
 * before it began. Any thread may call these. */
#ifndef FLOTILLA_RANGE_DISK_SYNCER_H
#define FLOTILLA_RANGE_DISK_SYNCER_H

#include "range/core/core.h"

struct range_syncer *range_syncer_new(void);
void range_syncer_free(struct range_syncer *syncer);
/* Its thread ends when it has served those who have asked. */
void range_syncer_stop(struct range_syncer *syncer);

/* Asks for a sync of all that the worker has written, and for a kick of its mailbox after that
 * if it `listens`. False: no thread runs range_store_run_syncs. */
bool range_syncer_ask(const struct range_worker *worker);
/* When that sync ended; 0: it has not. */
uint64_t range_syncer_done_us(const struct range_worker *worker);
/* Likewise, but waits for it. */
uint64_t range_syncer_wait(const struct range_worker *worker);
/* Waits for it so long at most. It may return sooner. */
void range_syncer_wait_for(const struct range_worker *worker, uint64_t timeout_us);

#endif
