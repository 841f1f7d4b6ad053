/* The part of `flotilla import` that keeps the statements of journals (layers/ledger/rows/copy.h),
 * and hands whole ledgers to the copier. Functions that return an exit code have said why, unless
 * it is CMD_OK. */
#ifndef FLOTILLA_CMD_KV_IMPORT_HISTORY_H
#define FLOTILLA_CMD_KV_IMPORT_HISTORY_H

#include "cmd/kv/copying.h"
#include "cmd/kv/steps.h"
#include "cmd/rows/export_ledgers.h"

/* Zeroed, but for the first four, and the check of `ledgers`. */
struct import_history {
    struct kv_session *session;
    const char *name; /* of the input */
    uint64_t from_line;
    bool accepts_damage;
    struct export_ledgers ledgers;
    struct kv_copying copying;
    uint64_t newest_moment;          /* of the export */
    struct kv_cluster_facts cluster; /* version 0: it has not been asked */
    struct buf misfit;               /* the counter of the last archived entry that was left out */
    uint64_t misfits;
    bool is_in_export; /* the export has a row of a journal or a ledger */
    bool has_begun;
    uint64_t rewritten; /* entries that arrive so */
};

/* What a row's line says beside its key and value. */
struct import_origin {
    uint64_t line, version;
};

/* Takes each row of an export while that is checked. */
void import_history_note(void *ctx, const struct row_reader *reader);
/* Whether the put is no row of a journal or ledger, so that its line and version do not matter. */
bool import_history_ignores(const struct txn_op *put);
/* Before each write. The first call copies the ledgers, and all take their rows out of the write.
 * It changes the values of the other puts, and may add a guard for each. It takes out an archive's
 * entries that do not fit their ledger. It waits if the rows are ahead of the cluster's clock. */
int import_history_prepare(struct import_history *history, struct txn_command *write,
                           const struct import_origin *origins, struct arena *arena);
bool import_history_has_written(const struct import_history *history); /* to a ledger, perhaps */
/* After the last write: opens the ledgers. */
int import_history_finish(struct import_history *history);
void import_history_done(struct import_history *history);

#endif
