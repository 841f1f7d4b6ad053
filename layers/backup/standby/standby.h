/* Keeps a standby cluster up to date with a continuous backup, or promotes it. At the primary, it
 * makes a planned switch, or cancels that, and closes the cluster if it has been replaced.
 *
 * It runs on the thread of its router and ports, and retries the cluster's failures without limit.
 * It may be freed at any time, just before its archive. Placement and the backup have all its
 * progress, so a new one goes on from there. */
#ifndef FLOTILLA_BACKUP_STANDBY_STANDBY_H
#define FLOTILLA_BACKUP_STANDBY_STANDBY_H

#include "layers/backup/restore/restore.h"
#include "layers/backup/retrying.h"

enum backup_task {
    BACKUP_FOLLOW,
    BACKUP_PROMOTE,
    /* ---- at the primary; each closes it if a promotion has closed its backup ---- */
    BACKUP_SWITCH,
    BACKUP_CANCEL_SWITCH,
    BACKUP_STEP_DOWN, /* does nothing else */
};

struct backup_standby_config {
    /* The ports and sizes, without `at`, `shares` and `prefix`. Without an archive, a promotion or
     * a cancellation is forced. */
    struct backup_restore_config restore;
    enum backup_task task;
    bool needs_switch;     /* a promotion is refused unless the primary has finished a switch */
    bool is_drill;         /* a promotion only reads the backup, and its cluster leaves the pair */
    bool replaces_primary; /* a promotion does not look whether the primary is alive */
    bool abandons_feeds;   /* a switch goes on although some feeds cannot */
    uint64_t successor; /* STEP_DOWN without an archive: the cluster that has replaced this one */
    const struct backup_retrying *target; /* a follower tells placement its trouble; may be NULL */
    /* 0 for the defaults. */
    uint32_t poll_us;    /* between looks at the target, unless the backup rests: 100 ms */
    uint32_t beat_us;    /* between a follower's heartbeats: 1 s */
    uint32_t pieces_max; /* in an increment, where the backup has a moment after them: 16 */
};

enum backup_activity {
    BACKUP_BUSY,
    BACKUP_SPARE,          /* it takes over when no other follower has a heartbeat */
    BACKUP_AWAITS_COPY,    /* the backup has no moment yet */
    BACKUP_AWAITS_MOMENT,  /* a switch needs the backup's next one */
    BACKUP_AWAITS_STANDBY, /* and a follower that reaches it */
    BACKUP_COPYING,        /* the backup's first moment */
    BACKUP_FOLLOWING,
    BACKUP_UNDOING, /* a forced promotion removes half an increment */
};

/* What a promotion has seen of the primary that it would close. Only UNSEEN lets it go on. */
enum backup_primary {
    BACKUP_PRIMARY_UNSEEN,
    BACKUP_PRIMARY_MAY_LIVE, /* its backup's moments are too far apart to wait for one */
    BACKUP_PRIMARY_LIVES,
};

/* Valid until the next turn. */
struct backup_standby_report {
    enum backup_activity activity;
    /* The rows of its increments, its trouble, and its end. A follower ends with OK when the
     * cluster is promoted, or is being promoted. */
    struct backup_restore_report own;
    struct backup_restore_report copy; /* of the first moment */
    struct role_record role;           /* as placement last told it */
    bool is_demoted;                   /* the primary of a switch refuses clients, or may */
    bool is_drilled;                   /* the cluster has left its pair for a drill */
    bool has_closed_backup;            /* a promotion is past its step of no return */
    uint64_t observation_us; /* for so long it waits for a sign of the primary; 0: it does not */
    enum backup_primary primary;
    /* A primary that is replaced: the cluster whose promotion has closed the backup, or 0. */
    uint64_t successor;
    bool is_closed_by_hand;  /* only placement names the successor, so the backup tells nothing */
    uint64_t lacks_after_ts; /* the backup lacks the writes after this; 0: it has all */
    const char *stranded_feeds; /* that end with a switch, as "a, b"; NULL: no feed does */
    bool continues_history;     /* feeds and watches go on after this promotion */
    uint64_t cluster_id;
    /* ---- when it is over ---- */
    bool has_stopped;   /* the standby cannot go on, and its status says why */
    bool has_reopened;  /* a cluster that awaited its first copy */
    bool is_overridden; /* by a reopening, so the successor's promotion has closed nothing */
    bool overrides;     /* this reopening has overridden a promotion */
    bool was_promoted;  /* before this promotion began */
    uint64_t last_ts; /* of a switch: the backup has this moment, and the cluster no later write */
};

struct backup_standby *backup_standby_new(const struct backup_standby_config *config);
void backup_standby_free(struct backup_standby *standby);
/* Call after every turn, and flush the router then. Returns when it is next due, or UINT64_MAX. */
uint64_t backup_standby_tick(struct backup_standby *standby, uint64_t now_us);
struct backup_standby_report backup_standby_report(const struct backup_standby *standby);

#endif
