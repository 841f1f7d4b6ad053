/* Keeps a standby cluster up to date with a continuous backup, or promotes it.
 *
 * It runs on the thread of its router and ports, and retries the cluster's failures without limit.
 * It may be freed at any time, just before its archive. Placement has all its progress, so a new
 * one goes on from there, and takes over from any that still runs. */
#ifndef FLOTILLA_BACKUP_STANDBY_STANDBY_H
#define FLOTILLA_BACKUP_STANDBY_STANDBY_H

#include "backup/restore/restore.h"

struct backup_standby_config {
    /* The ports and sizes, without `at`, `shares` and `prefix`. A promotion without an
     * archive is forced: it opens the cluster at its moment. */
    struct backup_restore_config restore;
    bool promotes;
    bool needs_switch; /* a promotion is refused unless the primary has finished a switch */
    /* 0 for the defaults. */
    uint32_t poll_us;    /* between looks at the target: 100 ms */
    uint32_t pieces_max; /* in an increment, where the backup has a moment after them: 16 */
};

/* Valid until the next turn. */
struct backup_standby_report {
    bool awaits_backup; /* which has no moment yet */
    bool is_copying;    /* the backup's first moment, as `copy` tells */
    struct backup_restore_report copy;
    bool is_following;
    uint64_t moment_ts;       /* 0 until the cluster is known as a standby */
    uint64_t rows, row_bytes; /* that this process has sent in increments */
    const char *trouble;      /* why a request is being repeated, or NULL */
    bool is_undoing;          /* a forced promotion removes half an increment */
    bool over;
    /* ---- when it is over ---- */
    enum status status; /* OK: the cluster is promoted, or for a follower, is being promoted */
    const char *error;
    bool denied;
    bool has_stopped;  /* the standby cannot go on, and its status says why */
    bool is_planned;   /* the promoted cluster has every write of its primary */
    bool was_promoted; /* before this process began */
};

struct backup_standby *backup_standby_new(const struct backup_standby_config *config);
void backup_standby_free(struct backup_standby *standby);
/* Call after every turn, and flush the router then. Returns when it is next due, or UINT64_MAX. */
uint64_t backup_standby_tick(struct backup_standby *standby, uint64_t now_us);
struct backup_standby_report backup_standby_report(const struct backup_standby *standby);

#endif
