/* Tells a node's expirer which sections of keys have had a deadline written or deleted in the
 * ranges that the node leads, so that it need not look at the others. The store does not know such
 * keys, so the node hands in a filter. Threads: any. */
#ifndef FLOTILLA_RANGE_DEADLINES_H
#define FLOTILLA_RANGE_DEADLINES_H

#include "range/store.h"

#define RANGE_DEADLINE_NOTICES_MAX 65536U

/* Returns the prefix that a deadline's key shares with the others of its section. Empty: the key is
 * no deadline's. Workers call it for every key that they write. */
typedef struct slice range_deadline_filter_fn(struct slice key);

/* Before the store's workers run. Without a filter, there are no notices. */
void range_deadlines_set_filter(struct range_store *store, range_deadline_filter_fn *filter);

/* Sums up the changes to the deadlines of one section in one range. */
struct range_deadline_notice {
    uint64_t range_id;
    struct slice first_key; /* the lowest; borrowed */
    uint64_t newest_ts;
};
typedef void range_deadline_notice_fn(void *ctx, const struct range_deadline_notice *notice);

/* Visits the notices since the last call. False: there were too many, and some are lost. */
bool range_deadlines_take(struct range_store *store, range_deadline_notice_fn *each, void *ctx);

/* ---- for the store itself ---- */

struct range_deadlines *range_deadlines_new(void);
void range_deadlines_free(struct range_deadlines *deadlines);
/* A leader has written a version of any key. */
void range_deadlines_note(struct range_deadlines *deadlines, uint64_t range_id, struct slice key,
                          uint64_t commit_ts);

#endif
