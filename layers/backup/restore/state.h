/* What the parts of a restore or of a standby share. Each part is polled, and says whether it has
 * finished. */
#ifndef FLOTILLA_BACKUP_RESTORE_STATE_H
#define FLOTILLA_BACKUP_RESTORE_STATE_H

#include "layers/backup/archive/plan.h"
#include "layers/backup/restore/restore.h"
#include "router/export.h"

struct backup_restoring {
    struct backup_restore_config config; /* with its defaults */
    struct backup_plan plan;
    struct buf prefix_end; /* empty: none */
    uint64_t begun_ts;     /* as in range_import, like the next */
    uint64_t claimant;
    uint64_t cluster_ts; /* of a prefix: the cluster has reached it */
    bool is_increment;   /* as in range_import: every version is merged and sent */
    bool is_plain;       /* the pieces did not shrink, so tables will not either */
    struct buf spare;    /* the memory of the last span, for the next */
    uint64_t tables;     /* that were begun */
    uint64_t shunned_node, shunned_until_us; /* no table is staged there for a while */
    struct slice ledger_part; /* `into` as it was given, if it has been widened to its ledger */
    uint64_t unfinished_ts;   /* the moment of an earlier restore that has left a ledger paused */
    struct {
        struct buf key;   /* empty: the cluster has no records (unfinished.h) */
        struct buf value; /* as last read or written; empty: there is none */
        uint64_t age_ts;  /* when it was read */
    } record;
    struct backup_restore_report report;
    struct buf error, trouble;
    bool has_advanced; /* an answer has come since a standby last looked */
    /* ---- of this tick ---- */
    uint64_t now_us, due_us;
    uint64_t merged_bytes;
};

void backup_restoring_init(struct backup_restoring *state,
                           const struct backup_restore_config *config);
void backup_restoring_done(struct backup_restoring *state);
void backup_restoring_begin_tick(struct backup_restoring *state, uint64_t now_us);

/* Ends the restore. Only the first failure counts. */
void backup_restoring_fail(struct backup_restoring *state, enum status status, const char *format,
                           ...) __attribute__((format(printf, 3, 4)));
void backup_restoring_fail_with(struct backup_restoring *state, enum status status,
                                struct slice text);
/* The closed cluster has rows that are not the backup's. */
void backup_restoring_fail_as_used(struct backup_restoring *state);
/* Something waits until `due_us` at most. `why`: the failure that it retries, or empty. */
void backup_restoring_wait(struct backup_restoring *state, uint64_t due_us, struct slice why);
/* router_export_poll, which also waits, and ends the restore on any failure but `compacted`. */
enum router_export_state backup_restoring_poll(struct backup_restoring *state,
                                               struct router_export *export,
                                               struct router_export_result *ret_result);

#endif
