/* The pieces that tell what happened to some keys after a moment. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_LATER_H
#define FLOTILLA_BACKUP_ARCHIVE_LATER_H

#include "layers/backup/archive/archive.h"

/* Zeroed, but for the first three, which it borrows. */
struct backup_later {
    struct slice begin, end; /* an empty `end` is no end */
    uint64_t after_ts;
    /* Those with rows. Bases are among them only where increments may not tell all. */
    struct backup_piece *pieces;
    size_t piece_count, piece_cap;
    bool has_gap; /* up to the newest moment: the increments have one, or a manifest is damaged */
    /* ---- private ---- */
    uint64_t unbroken_ts; /* increments lead from `after_ts` up to here */
    struct arena keys;
};

/* Reads the manifests of an open archive. `later` is borrowed until the callback, which may come
 * before this returns. */
void backup_archive_list_later(struct backup_archive *archive, struct backup_later *later,
                               backup_done_cb *cb, void *ctx);
void backup_later_done(struct backup_later *later);

#endif
