/* Changes whole ledgers: pauses, resumes, drops, copies and repairs them. README.md has the
 * invariants.
 *
 * The owner adds the ledgers, and polls the copier through its stages. It may free the copier at
 * any time; a new one with the same task goes on from what the cluster holds. Failures that may
 * pass are retried without limit. Threads: the port's. */
#ifndef FLOTILLA_LEDGER_COPIER_COPIER_H
#define FLOTILLA_LEDGER_COPIER_COPIER_H

#include "layers/ledger/copier/history.h"
#include "layers/ledger/rows/copy.h"
#include "router/claims/lock_set.h"

enum ledger_task {
    LEDGER_TASK_PAUSE,
    LEDGER_TASK_RESUME,
    LEDGER_TASK_DROP,
    LEDGER_TASK_DISCARD, /* of imports that are not sealed, in one ledger */
    /* These have a source. */
    LEDGER_TASK_IMPORT,
    LEDGER_TASK_LOAD, /* an import of rows that ledger/calls/past.h has made; they state no versions
                       */
    LEDGER_TASK_RESTORE,
    LEDGER_TASK_GO_BACK,
};

/* The rows of whole ledgers at one moment, in the order of their keys. They have their keys at the
 * target, and the versions that ledger_copy_source_take states. */
struct ledger_source {
    void *ctx;
    void (*rewind)(void *ctx, struct slice ledger); /* to its first row */
    /* The row is valid until the next call. END: that ledger has no more. WAIT: the owner will poll
     * again. FAILED: a sentence is appended to `error`. */
    enum ledger_read (*next)(void *ctx, struct buf *error, struct ledger_copy_row *ret_row);
};

/* What it points to is borrowed for the copier's life. */
struct ledger_copier_config {
    enum ledger_task task;
    struct router_port port;
    uint32_t cluster_version; /* DROP: it decides what the traces say */
    uint64_t entropy[2];

    struct ledger_source source;
    /* Since `moment`. Zeroed: there is none, or the source is known to be of another ledger or
     * cluster. */
    struct ledger_row_history history;
    uint64_t moment;  /* of the source; 0: unknown */
    bool is_unproven; /* nothing shows that the source is this ledger's own past */
    bool may_repair;  /* a ledger may have books here */
    bool must_repair; /* it must have some */
    /* Books may open although they are unsound, or lose transfers. A drop leaves the name open. */
    bool accepts_damage;
    bool may_be_empty; /* a pause takes a name that has no rows */
    bool marks_torn;   /* a pause is that of an unsafe recovery (tears.h) */
    uint32_t left_out_count;
    const struct slice *left_out; /* ids that a repair does not book again */
    uint32_t account_count;
    const struct slice *accounts; /* whose drafts a discard deletes; none: all drafts */

    void *ctx;
    /* Before a repair's first change, while the ledger is paused. Each call may block for about a
     * second. ROW: it has saved a part, and is called again. FAILED, with a sentence: the repair is
     * called off. May be NULL. */
    enum ledger_read (*save)(void *ctx, struct buf *error);
    void (*note)(void *ctx, const char *sentence); /* for the operator; may be NULL */

    /* 0 for the defaults. */
    uint64_t timeout_us; /* of a request: the port's */
    uint32_t batch_rows; /* of a page or a write: 1,000 */
};

/* What the owner believes that an earlier run has done about a ledger. */
enum ledger_earlier { LEDGER_EARLIER_UNKNOWN, LEDGER_EARLIER_BEGUN, LEDGER_EARLIER_WRITTEN };

/* All ledgers pass one stage before any begins the next. */
enum ledger_stage {
    LEDGER_STAGE_JUDGE, /* changes nothing */
    LEDGER_STAGE_WRITE, /* does all but open the new copies */
    LEDGER_STAGE_OPEN,
};

#define LEDGER_DRAFT_IDS_MAX 10U

/* What a discard deletes, once it is judged. */
struct ledger_draft_report {
    uint64_t accounts, transfers;
    uint64_t pinned;     /* accounts that stay, since transfers connect them to a sealed one */
    uint64_t given_up;   /* accounts that stay, and that an unfinished import lets go of */
    uint64_t unfinished; /* imports that end, since none of their accounts awaits them any more */
    struct slice ids[LEDGER_DRAFT_IDS_MAX]; /* of the first accounts */
};

struct ledger_copier_report {
    uint64_t due_us;     /* poll again then, or after the port or the source has answered */
    const char *trouble; /* why a request is being repeated, or NULL */
    uint64_t answers;    /* that the port has given; it grows with any progress */
    uint64_t rows_read, rows_written, rows_deleted, rows_kept, rows_checked;
    uint64_t rebooked, left_out; /* transfers, their ends, and changes of accounts */
    uint64_t unchanged;          /* ledgers that needed nothing */
    bool has_begun;              /* a ledger may be paused by this run */
    struct ledger_draft_report draft;
    /* ---- after a failure ---- */
    const char *error; /* NULL: there is none */
    bool is_denied;
    bool lacks_history;      /* the history has failed, which may pass */
    uint64_t earlier_moment; /* for the same repair without what earlier ones have left out, or 0 */
    uint64_t begun_moment;   /* of the unfinished restore that it has met, or 0 */
    uint64_t dropped_moment; /* that undoes this drop, or the last one if a source is empty; or 0 */
};

struct ledger_copier *ledger_copier_new(const struct ledger_copier_config *config);
void ledger_copier_free(struct ledger_copier *copier); /* NULL is fine */
/* Before the first poll. The name is copied. */
void ledger_copier_add(struct ledger_copier *copier, struct slice ledger,
                       enum ledger_earlier earlier);
/* True: all stages up to that one are done. The owner flushes the port. It also polls between
 * the stages, at the report's `due_us`, since that renews the markers. */
bool ledger_copier_poll(struct ledger_copier *copier, enum ledger_stage stage);
/* Valid until the next poll. */
const struct ledger_copier_report *ledger_copier_report(const struct ledger_copier *copier);

#endif
