/* Plans, and the state that their steps share. Private to ledger/copier/.
 *
 * A *plan* is the list of steps that a task takes for one ledger. A step is polled until it returns
 * NEXT, or names one of the exits that its row allows. Exits only lead forward, and copier.c
 * asserts each. The judging stage ends at LOOK_AGAIN or OPEN. */
#ifndef FLOTILLA_LEDGER_COPIER_STEPS_H
#define FLOTILLA_LEDGER_COPIER_STEPS_H

#include "layers/ledger/copier/drafts.h"
#include "layers/ledger/copier/merge.h"
#include "layers/ledger/copier/proof.h"
#include "layers/ledger/copier/recall.h"
#include "layers/ledger/copier/vanished.h"

enum ledger_step {
    /* ---- judging ---- */
    LEDGER_STEP_LOOK,         /* reads the marker */
    LEDGER_STEP_PROBE,        /* finds out whether the ledger has any rows */
    LEDGER_STEP_INSPECT,      /* checks the source, unless the ledger has books */
    LEDGER_STEP_SURVEY,       /* finds what is later than the source */
    LEDGER_STEP_ORIGINALS,    /* reads the transfers on which later ones rest */
    LEDGER_STEP_REHEARSE,     /* checks the rows that WRITE would leave */
    LEDGER_STEP_REPLAY,       /* searches the history for what a raw deletion has taken */
    LEDGER_STEP_FIND_IMPORTS, /* reads the traces of unfinished ones */
    LEDGER_STEP_FIND_DRAFTS,  /* chooses the importing accounts */
    LEDGER_STEP_CONFIRM,      /* proves that there is nothing to do */
    /* ---- pausing ---- */
    LEDGER_STEP_LOOK_AGAIN, /* the marker must be the one that was judged */
    LEDGER_STEP_CLAIM,      /* writes the run's first marker */
    LEDGER_STEP_FENCE,      /* stamps all terms, so that no call can write */
    LEDGER_STEP_STAMP_DRAFTS,
    LEDGER_STEP_TALLY, /* counts the facts that a drop will delete */
    LEDGER_STEP_SAVE,
    LEDGER_STEP_COMMIT, /* writes a marker which says that the books are not whole */
    /* ---- changing the books ---- */
    LEDGER_STEP_ERASE,
    LEDGER_STEP_ERASE_DRAFTS,
    LEDGER_STEP_ERASE_TERMS,
    LEDGER_STEP_NEXT_DRAFT, /* shuts out the imports that have begun */
    LEDGER_STEP_WRITE,
    /* ---- opening ---- */
    LEDGER_STEP_CHECK,
    LEDGER_STEP_OPEN, /* ends the run's claim */
    LEDGER_STEP_OVER,
    /* ---- only as results ---- */
    LEDGER_STEP_NEXT,
    LEDGER_STEP_WAIT,
};

#define LEDGER_TO(step) (1U << LEDGER_STEP_##step)
#define LEDGER_RENEWALS_MAX 1000U /* in one write */

struct ledger_job;

typedef enum ledger_step ledger_copier_step_fn(struct ledger_copier *copier,
                                               struct ledger_job *job);

/* A plan is an array of these, which ends with OVER. Any step may also fail the run. */
struct ledger_plan_row {
    enum ledger_step step;
    ledger_copier_step_fn *poll;
    unsigned exits; /* LEDGER_TO each step that may follow in place of the next row */
};

extern const struct ledger_plan_row ledger_plan_pause[], ledger_plan_resume[], ledger_plan_drop[],
    ledger_plan_discard[], ledger_plan_copy[], ledger_plan_repair[];

/* One ledger. */
struct ledger_job {
    struct ledger_claim claim;
    enum ledger_earlier earlier;
    const struct ledger_plan_row *plan, *row;
    uint64_t judged_version; /* of the marker that was judged; 0: there was none */
    uint64_t checksum;       /* of the source; 0 until it has been read */
    uint64_t fenced_at;      /* no call has written since; 0: no fence has met an account */
    bool is_committed;       /* its marker says that the books are not whole */
    bool loses_nothing;      /* REPLAY has shown that no later transfer is gone */
    /* What CLAIM, COMMIT and OPEN store in the catalog entry. NULL: nothing. */
    const struct ledger_traces *claimed_traces, *committed_traces, *opened_traces;
};

/* The current ledger's catalog entry, as next_draft.c has read it last. */
struct ledger_copier_imports {
    struct arena arena;
    struct ledger_catalog_entry entry;
    struct ledger_imports imports;
    bool is_changed; /* and the two below write that */
    struct txn_guard guard;
    struct txn_op put;
};

struct ledger_copier {
    struct ledger_link *link;
    struct arena arena; /* of the jobs' names */
    struct ledger_job *jobs;
    size_t count, cap;
    size_t current;
    unsigned stage;                      /* enum ledger_stage, or one more at the end */
    bool continues;                      /* it has found a copy of its own */
    const struct ledger_claim *existing; /* has books here, and may not be repaired; or NULL */
    struct buf refusal;                  /* the error, once the current ledger is open again */
    uint64_t renewal_us;                 /* no marker is due before then */
    struct ledger_claim *renewing[LEDGER_RENEWALS_MAX]; /* whose markers are being written again */
    uint32_t renewing_count;
    /* ---- of the current step ---- */
    bool is_step_begun;
    struct router_cursor cursor;
    struct ledger_walk walk;
    struct ledger_merge merge;
    struct ledger_proof proof;
    struct ledger_survey survey;     /* from SURVEY to WRITE */
    struct ledger_recall recall;     /* from INSPECT or SURVEY to the verdict */
    struct ledger_vanished vanished; /* of REPLAY */
    struct ledger_drop drop;         /* of TALLY */
    bool drops_transfers;            /* likewise */
    struct ledger_drafts drafts;     /* from FIND_DRAFTS on */
    struct ledger_copier_imports imports;
    const struct ledger_draft_account *next_draft;
};

/* ---- steps.c: what all plans share ---- */

bool ledger_step_begins(struct ledger_copier *copier); /* true at a step's first poll */
/* Opens the cursor on all rows but the marker. */
void ledger_step_open_rows(struct ledger_copier *copier, const struct ledger_job *job);
void ledger_step_open_accounts(struct ledger_copier *copier, const struct ledger_job *job,
                               uint32_t page_rows);
/* These end the run with `refusal`, to which all but the first add. They return the next step. */
enum ledger_step ledger_step_give_up(struct ledger_copier *copier, const struct ledger_job *job);
enum ledger_step ledger_step_refuse(struct ledger_copier *copier, const struct ledger_job *job,
                                    const char *format, ...) __attribute__((format(printf, 3, 4)));
enum ledger_step ledger_step_refuse_marker(struct ledger_copier *copier,
                                           const struct ledger_job *job);
enum ledger_step ledger_step_refuse_as_changed(struct ledger_copier *copier,
                                               const struct ledger_job *job);
void ledger_step_tell_damage(struct ledger_copier *copier, const struct ledger_job *job);
bool ledger_job_was_paused(const struct ledger_job *job); /* by an operator, when it was found */
/* A copy of the traces that it has found, for the job to change and store. */
struct ledger_traces *ledger_job_copy_traces(struct ledger_copier *copier,
                                             const struct ledger_job *job);

/* Parts of steps. They are polled, as in link.h. */
bool ledger_job_look(struct ledger_job *job);
/* With `is_bare`, no account may have changed since the last look. */
bool ledger_job_claim(struct ledger_job *job, struct ledger_marker marker, bool is_bare);
bool ledger_job_commit(struct ledger_job *job, struct ledger_marker marker);
/* A marker of that kind, which replaces an operator's pause, since that lets freezes pass. If the
 * ledger was found paused otherwise, or not whole, it is the marker that was found. */
struct ledger_marker ledger_job_first_marker(const struct ledger_job *job,
                                             enum ledger_marker_kind kind);
/* Ends the run's claim, and then the run, if that has a refusal. */
enum ledger_step ledger_step_release(struct ledger_copier *copier, struct ledger_job *job,
                                     enum ledger_marker_kind kind);
/* Checks the stored rows. If they are unsound without consent, the refusal ends with the advice. */
enum ledger_step ledger_step_check(struct ledger_copier *copier, struct ledger_job *job,
                                   const char *advice);

ledger_copier_step_fn ledger_step_confirm, ledger_step_look_again, ledger_step_fence,
    ledger_step_open;

/* ---- next_draft.c: what discards and drops share ---- */

bool ledger_job_read_imports(struct ledger_copier *copier, struct ledger_job *job); /* polled */
ledger_copier_step_fn ledger_step_next_draft;

/* ---- source.c: what copies and repairs share ---- */

void ledger_source_begin_walk(struct ledger_copier *copier, const struct ledger_job *job);
/* After each walk. NULL: nothing is wrong. */
const char *ledger_source_fault(const struct ledger_copier *copier, struct ledger_job *job);
enum ledger_step ledger_source_refuse(struct ledger_copier *copier, struct ledger_job *job);
/* Sets the job's traces after the last walk, and tells what the operator has consented to. */
void ledger_source_conclude(struct ledger_copier *copier, struct ledger_job *job);
/* One flag consents to all objections, so REPLAY also gives those that `refusal` has by then. */
ledger_copier_step_fn ledger_step_replay;
ledger_copier_step_fn ledger_step_look_for_source, ledger_step_write, ledger_step_check_written;

#endif
