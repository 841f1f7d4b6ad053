/* The rows of one reply to a scan, from the engine or from a table. Folder-private. Any thread. */
#ifndef FLOTILLA_RANGE_READ_PAGE_H
#define FLOTILLA_RANGE_READ_PAGE_H

#include "range/read/internal.h"
#include "range/read/legs.h"

struct range_page {
    const struct range_scan *scan;
    struct arena *arena;
    struct range_reply *reply; /* `resume`: a row did not fit, the proof that there is more */
    bool copies;               /* false: the reply borrows the keys and values */
    uint32_t cap;
    size_t bytes;
};

/* The part of the request's span that lies in the range and may be seen, with its limits. False:
 * there is none. */
bool range_page_plan(const struct range_replica *replica, const struct range_request *request,
                     struct range_scan *ret_scan);
/* False: the row does not fit, and the reply says where to go on. */
bool range_page_add(struct range_page *page, const struct range_row *row);
void range_page_end(const struct range_page *page);
/* Fills the reply's rows, `more` and `resume` from the engine, in the legs' arena. */
enum status range_page_read(const struct mvcc_reader *reader, const struct range_scan *scan,
                            struct range_legs *legs, struct range_reply *reply,
                            uint64_t *ret_steps) MUST_CHECK;

#endif
