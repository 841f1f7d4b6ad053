/* Each page of a list tells how many keys its whole interval has. Counting those for every page
 * would make paging quadratic, so a page leaves the count for the next one here. The keys of a
 * revision never change, so an entry is never wrong. Threads: that of the router. */
#ifndef FLOTILLA_ETCD_KV_COUNTS_H
#define FLOTILLA_ETCD_KV_COUNTS_H

#include "base/codec.h"

struct etcd_counts;
struct etcd_step;

struct etcd_counts *etcd_counts_new(void);
void etcd_counts_free(struct etcd_counts *counts);
/* Of an answered Range that has read at `revision`, and follows no write. */
void etcd_counts_note_page(struct etcd_counts *counts, const struct etcd_step *step,
                           int64_t revision);

/* So many keys lie between `start` and the end of a list. */
struct etcd_counted {
    struct slice start; /* borrowed until the next page is noted */
    int64_t count;
};

/* What the last page of the list with this end and revision has left. False: nothing. */
bool etcd_counts_find(const struct etcd_counts *counts, struct slice end, int64_t revision,
                      struct etcd_counted *ret_counted);

#endif
