/* Cuts placement's backup into pages, each of which is a backup with some parts of the policy. A
 * large policy in one request would stall placement's leader, and again with every retry. */
#ifndef FLOTILLA_BACKUP_RESTORE_PAGES_H
#define FLOTILLA_BACKUP_RESTORE_PAGES_H

#include "base/slice.h"

/* Zeroed, it has one empty page. */
struct backup_pages {
    /* Set by the owner: the pages have only the parts that differ from all earlier pages, and empty
     * ones for those that the policy lacks. Each page must then reach placement. */
    bool are_changes;
    struct buf page;
    uint32_t next_part; /* 0: this page is the last */
    size_t head_bytes;  /* of the page, before its parts */
    struct buf parts;
    uint64_t *sent;
};

void backup_pages_done(struct backup_pages *pages);
/* Makes the first page. A backup without parts is its own, also if it is damaged. */
void backup_pages_open(struct backup_pages *pages, struct slice backup);
void backup_pages_turn(struct backup_pages *pages); /* unless it is the last */

#endif
