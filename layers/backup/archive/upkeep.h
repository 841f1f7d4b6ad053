/* Verifying and pruning an open archive that is not empty. Both work beside a running agent. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_UPKEEP_H
#define FLOTILLA_BACKUP_ARCHIVE_UPKEEP_H

#include "layers/backup/archive/archive.h"

#define BACKUP_PROBLEMS_NAMED_MAX 100

/* Whether a failed read counts against its object. An outage of the target does not. */
bool backup_is_damage(enum status status);

/* The caller zeroes it, and may read it at any time. */
struct backup_verify {
    uint64_t manifests, pieces, rows, bytes; /* found intact */
    uint64_t total_bytes;                    /* of the pieces to read */
    uint64_t problem_count;
    uint64_t spared_ts;  /* after damage: the newest moment that intact objects give; 0: none */
    struct buf problems; /* a line for each of the first ones; the caller frees it */
};

/* Reads every manifest and every byte of every piece. It goes on past damage, and then ends with
 * CORRUPTION. */
void backup_archive_verify(struct backup_archive *archive, struct backup_verify *verify,
                           backup_done_cb *cb, void *ctx);

struct backup_prune {
    uint64_t keep_ts; /* every restorable moment from here on stays, and so does the newest */
    uint64_t standbys_from_ts; /* so do those from a standby's bookmark, unless it is below this */
    bool dry_run;              /* only counts */
    /* Results; the caller zeroes them. */
    uint64_t oldest_ts;  /* the oldest moment that stays restorable; 0: none */
    uint64_t standby_ts; /* the oldest bookmark that has kept more than `keep_ts`; 0: none */
    uint64_t overrun_ts; /* the newest one below `standbys_from_ts`; 0: none */
    uint64_t manifests, pieces, bytes; /* retired and removed */
    uint64_t orphans;                  /* removed pieces that earlier agents never listed */
    /* Progress, which the caller may read at any time. */
    struct backup_verify checked; /* without `problems` */
    uint64_t total_bytes;         /* to remove */
};

/* Retires the oldest manifests in a new one, and then removes them with their pieces. It needs no
 * claim, and finishes the work of a prune that was interrupted. CORRUPTION, with nothing removed,
 * if a piece to keep is missing, or one up to the oldest promised moment is damaged. */
void backup_archive_prune(struct backup_archive *archive, struct backup_prune *prune,
                          backup_done_cb *cb, void *ctx);

#endif
