/* Judges the changes of a ledger that cannot be told by themselves: a row of the past may be new or
 * may have come back, and a balance may have been written raw. It reads other rows as of the
 * change's version. The rows of a live transfer need no read. For feed.c. */
#ifndef FLOTILLA_BACKUP_FEED_LEDGER_REVIEW_H
#define FLOTILLA_BACKUP_FEED_LEDGER_REVIEW_H

#include "layers/backup/feed/feed.h"

struct backup_review;

struct backup_review_report {
    const enum backup_verdict *verdicts; /* one for each event; NULL until all are judged */
    enum status status;                  /* a final failure, as in backup_feed_report */
    bool denied;
    struct buf text; /* why the last read failed */
};

/* Borrows the config, whose prefix is a ledger's, and the events. Those up to `start_ts` are of
 * the scan, and so are all new to the consumer. */
struct backup_review *backup_review_new(const struct backup_feed_config *config,
                                        const struct backup_feed_batch *batch, uint64_t start_ts);
void backup_review_free(struct backup_review *review); /* at any time; NULL is fine */
/* After each answer of the router, and at the time that it returns. */
uint64_t backup_review_tick(struct backup_review *review, uint64_t now_us);
struct backup_review_report *backup_review_report(struct backup_review *review);

#endif
