/* Restores one moment of a backup: everything into a new cluster, or one prefix into a live one.
 *
 * It runs on the thread of its router and ports, and retries the cluster's failures without limit.
 * It may be freed at any time, just before its archive, while the ports and the router live. A new
 * restore of the same moment into the same cluster goes on from what the cluster holds. */
#ifndef FLOTILLA_BACKUP_RESTORE_RESTORE_H
#define FLOTILLA_BACKUP_RESTORE_RESTORE_H

#include "layers/backup/archive/upkeep.h"
#include "layers/backup/control.h"
#include "router/router.h"

struct backup_restore;

/* A temporary file. A failure appends a sentence to `error`. */
struct backup_scratch {
    enum status (*append)(struct backup_scratch *self, struct slice bytes, struct buf *error);
    /* Appends `extent` of the file to `out`. */
    enum status (*read)(struct backup_scratch *self, struct backup_extent extent, struct buf *out,
                        struct buf *error);
    void (*clear)(struct backup_scratch *self);
};

/* What the restore of a prefix does about keys that exist at its destination. */
enum backup_existing {
    BACKUP_EXISTING_REFUSE, /* no key may begin with `into` */
    BACKUP_EXISTING_OVERWRITE,
    BACKUP_EXISTING_KEEP,
};

struct backup_restore_config {
    struct router *router;
    struct backup_control *control;
    struct backup_archive *archive; /* the restore opens it */
    struct backup_scratch *scratch; /* for more than `fan_in` increments; NULL: memory serves */
    uint64_t entropy[6];            /* random: for request ids, and the key of the scratch file */
    /* It takes the lowest restorable moment of these. Zeros: the newest of the backup, or that of
     * the cluster's unfinished restore. */
    struct backup_window at;

    /* Other processes may restore the same moment beside this one. It fills the ranges that none of
     * them has claimed or sealed, and checks only the pieces that it reads. */
    bool shares;
    /* The ranges' history begins at the moment, and the cluster is left closed: CONTROL_FOLLOW
     * opens it. */
    bool is_of_standby;
    /* It only closes an empty cluster, as CONTROL_RESTORE_AWAITED, and does not read the backup. */
    bool only_closes;

    /* Not empty: only the keys with `prefix` are written, as ordinary writes, with `into` in the
     * prefix's place. Both are borrowed for the restore's life. */
    struct slice prefix, into;
    bool is_of_tuple; /* the prefix is one of tuples (base/prefix.h) */
    enum backup_existing existing;
    bool makes_permanent; /* keys that are attached to a lease are written without, not left out */
    uint64_t wall_ms;     /* no key is left out as overdue before this time of day; 0: not known */
    /* An unfinished restore into `into` is continued at its moment (unfinished.h), unless `at`
     * names another, in other words than the first run's. */
    struct slice at_text;
    bool abandons;     /* that restore is given up instead */
    bool only_recalls; /* it only reports `continued_ts`; the archive must be open already */
    /* For the ledgers under `into`, as in ledger_copier_config. The `ctx` of a note is NULL. */
    bool accepts_damage;
    bool is_same_cluster; /* as the backup's, so its later moments are the ledgers' history */
    uint32_t left_out_count;
    const struct slice *left_out;
    void (*note)(void *ctx, const char *sentence);

    /* 0 for the defaults. */
    uint64_t split_bytes; /* of rows in a new range: 16 to 256 MiB, by the size and the nodes */
    uint32_t check_bytes; /* of rows in a table, under one hash: 25 MiB */
    uint32_t batch_bytes; /* of rows in a request: 2.75 MiB, for a prefix 256 KiB */
    uint32_t fan_in;      /* increments that are read at once, at least 2: 64 */
    uint32_t retry_us;    /* the pause after a failure: 50 ms */
};

/* Valid until the next turn. */
struct backup_restore_report {
    uint64_t at_ts;                           /* 0 until the moment is chosen */
    uint64_t continued_ts;                    /* the moment of a prefix's earlier run, or 0 */
    uint64_t restore_id;                      /* once it has `begun` */
    uint64_t keys, records, row_bytes;        /* so far */
    uint64_t rehearsed_keys, rehearsed_bytes; /* of a prefix, in the first of its two readings */
    uint64_t expected_bytes;                  /* at most; exact once a prefix has `begun` */
    uint64_t ranges_passed, range_count;      /* in the first walk, whoever fills them */
    uint64_t kept_bytes;        /* those of `row_bytes` that an earlier run had imported */
    uint64_t existing_keys;     /* left as they are, and not among `keys` */
    uint64_t leased_keys;       /* of a prefix: left out, or made permanent */
    uint64_t expired_keys;      /* of a prefix: left out, since their deadlines have passed */
    uint64_t rewritten_entries; /* of a prefix: they arrive marked so (ledger/rows/copy.h) */
    const struct backup_verify *checked; /* the pieces that were read ahead, and their damage */
    const char *trouble;                 /* why a request is being repeated, or NULL */
    bool spreading;                      /* it waits for placement to spread the empty ranges */
    bool begun;       /* the cluster may be closed, or the prefix partly written */
    bool is_recorded; /* the next run into this prefix will continue this one */
    bool over;
    /* ---- when it is over ---- */
    /* Beside those of the archive: NOT_FOUND, the moment is not restorable; EXISTS, the cluster or
     * the prefix is not empty, or another restore has begun; LOCKED, another run has taken over. */
    enum status status;
    const char *error;
    bool uncovered; /* NOT_FOUND: the backup has moments, but not the one that was asked for */
    bool damaged;   /* an object of the backup has wrong bytes, or is absent */
    bool denied;    /* a node has missed a permission */
    bool finished_before; /* OK: an earlier run had opened the cluster, and nothing has changed */
};

struct backup_restore *backup_restore_new(const struct backup_restore_config *config);
void backup_restore_free(struct backup_restore *restore);
/* Call after every turn, and flush the router then. Returns when it is next due, or UINT64_MAX. */
uint64_t backup_restore_tick(struct backup_restore *restore, uint64_t now_us);
struct backup_restore_report backup_restore_report(const struct backup_restore *restore);

#endif
