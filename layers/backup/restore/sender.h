/* The requests of a restore to ranges. Each is repeated until it has succeeded in all ranges of its
 * span. A refusal ends the restore. */
#ifndef FLOTILLA_BACKUP_RESTORE_SENDER_H
#define FLOTILLA_BACKUP_RESTORE_SENDER_H

#include "base/containers/list.h"
#include "layers/backup/restore/state.h"
#include "range/protocol/import_message.h"

struct backup_sender {
    struct backup_restoring *state;
    struct list_node calls; /* oldest first */
    uint32_t count;
    uint64_t made; /* the number of the newest call */
    /* A range may still work on an import that has timed out, and its repetition waits behind that.
     * So failures halve the number of imports that the router has at once, as TCP does. */
    uint32_t open_imports;
    double import_window; /* 0: none has failed, and there is no bound */
    bool has_met_key;     /* where the destination should have been empty */
};

/* What some imports have brought. It must outlive them, or their sender. */
struct backup_answers {
    uint32_t open;
    enum range_import_answer worst;
    uint64_t failed_node; /* it has not taken its part of a table; or 0 */
    bool timed_out;       /* that was the reason */
    struct buf reached;   /* the end of the last range that has answered */
};

/*   IMPORT  `rows` into [start, end)
 *   SPLIT   at `start`
 *   WRITE   the keys and values of `rows`; see backup_sender_guards_all
 *   GET     the keys of `rows`, and then WRITE those that are missing
 *   SCAN    [start, end), which must be empty, unless it only `asks_time` */
struct backup_send {
    enum router_op op;
    struct slice start, end, rows; /* copied */
    bool asks_time;
    /* GET reads the state's `record`. WRITE gives it the value `rows`; empty: it is deleted. */
    bool is_record;
    /* ---- IMPORT ---- */
    bool seals, removes;
    bool one_range; /* it ends with the first */
    struct range_import_table table;
    uint64_t to_node;               /* with a part of the table, which is repeated only if BUSY */
    struct backup_answers *answers; /* or NULL */
};

void backup_sender_init(struct backup_sender *sender, struct backup_restoring *state);
void backup_sender_done(struct backup_sender *sender);
void backup_sender_add(struct backup_sender *sender, const struct backup_send *send);
/* Whether every WRITE demands that the state's `record` is unchanged. The record's own all do. */
bool backup_sender_guards_all(const struct backup_sender *sender);
void backup_sender_tick(struct backup_sender *sender); /* submits what is due */
/* Whether all calls up to this number have succeeded. */
bool backup_sender_passed(const struct backup_sender *sender, uint64_t number);

#endif
