/* The part of `flotilla import` that keeps the statements of journals and ledgers (ledger/copy.h).
 * Functions that return an exit code have said why, unless it is CMD_OK. */
#ifndef FLOTILLA_CMD_KV_IMPORT_HISTORY_H
#define FLOTILLA_CMD_KV_IMPORT_HISTORY_H

#include "base/containers/hashmap.h"
#include "cmd/kv/steps.h"
#include "ledger/copy.h"

/* Zeroed, but for the first two. */
struct import_history {
    struct kv_session *session;
    const char *name;                /* of the input */
    struct bytesmap ledgers;         /* of the export, by their prefixes */
    struct arena arena;              /* of those */
    uint64_t newest_moment;          /* of the export */
    struct kv_cluster_facts cluster; /* version 0: it has not been asked */
    bool has_marker_row, has_begun;
    uint64_t rewritten; /* entries that arrive so */
};

/* Takes each row of an export while that is checked. `is_skipped`: it lies before --from-line. */
void import_history_note(struct import_history *history, const struct ledger_copy_row *row,
                         bool is_skipped);
/* Before each write. It changes the values of the puts, whose rows had these versions, and may add
 * a guard for each. It waits if the rows are ahead of the cluster's clock. */
int import_history_prepare(struct import_history *history, struct txn_command *write,
                           const uint64_t *versions, struct arena *arena);
/* After the last write: opens the ledgers. */
int import_history_finish(struct import_history *history);
void import_history_done(struct import_history *history);

#endif
