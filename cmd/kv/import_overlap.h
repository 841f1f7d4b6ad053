/* Warns, once, if the span of an import has keys already.
 *
 * That span reaches from the least to the greatest key that it has written. It grows before each
 * round of writes, and only the new parts are searched, so the import never finds its own rows.
 * Ledgers do not count: the copier writes their rows, and they have checks of their own. Nothing
 * here fails an import. */
#ifndef FLOTILLA_CMD_KV_IMPORT_OVERLAP_H
#define FLOTILLA_CMD_KV_IMPORT_OVERLAP_H

#include "clients/c/retry.h"
#include "cmd/kv/kv.h"

/* Zeroed, but for the first two. */
struct import_overlap {
    struct kv_session *session;
    const char *name; /* of the input */

    bool is_over;          /* nothing more is searched */
    struct buf start, end; /* of what is searched; both empty: nothing is */
    uint32_t extra_pages;  /* beyond the first of each search */
    struct buf failure;    /* why it has given up, or empty */
};

/* Before these writes are sent. */
void import_overlap_search(struct import_overlap *overlap, const struct library_write *writes,
                           uint32_t count);
/* After an import that has succeeded. One that fails has a better reason to tell. */
void import_overlap_say_if_unsure(const struct import_overlap *overlap);
void import_overlap_done(struct import_overlap *overlap);

#endif
