/* The pieces that restore one moment. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_PLAN_H
#define FLOTILLA_BACKUP_ARCHIVE_PLAN_H

#include "layers/backup/archive/upkeep.h"

struct backup_plan {
    uint64_t at_ts;
    struct backup_chains chains; /* which base each key starts from */
    struct backup_piece *pieces; /* bases and increments that have rows, oldest manifest first */
    size_t piece_count, piece_cap;
    struct buf placement; /* as of the manifest that completed the moment */
    struct arena keys;
};

struct backup_plan_check {
    struct slice begin, end;    /* only pieces with such keys are read; an empty `end` is no end */
    struct backup_verify found; /* without `manifests` and `spared_ts` */
};

/* Reads the manifests that an open archive has for `at_ts`, and checks the coverage against them.
 * NOT_FOUND if the moment is not restorable. `ret_plan` is filled just before a callback with OK.
 *
 * With `check`, which is borrowed until the callback, it also reads every byte of the plan's
 * pieces, and plans around damaged ones. CORRUPTION if the intact ones do not give the moment. */
void backup_archive_plan_intact(struct backup_archive *archive, uint64_t at_ts,
                                struct backup_plan_check *check, struct backup_plan *ret_plan,
                                backup_done_cb *cb, void *ctx);
void backup_plan_done(struct backup_plan *plan);

/* Whether a row of one of the plan's pieces counts. Ask for every row: a base may be superseded for
 * some of its keys, and an increment may reach below a base or above the moment. Rows that count
 * may still come twice, from pieces that overlap. */
bool backup_plan_wants(const struct backup_plan *plan, const struct backup_piece *piece,
                       struct slice key, uint64_t ts);

#endif
