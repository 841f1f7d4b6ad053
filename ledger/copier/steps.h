/* The state that the copier's steps share. Private to ledger/copier/.
 *
 * Each step is polled until it returns its successor. A bar divides the stages.
 *
 *   pause     LOOK PROBE                    | LOOK_AGAIN CLAIM FENCE OPEN
 *   resume    LOOK CHECK                    | OPEN
 *   drop      LOOK PROBE                    | LOOK_AGAIN CLAIM FENCE COMMIT ERASE OPEN
 *   discard   LOOK FIND_DRAFTS              | LOOK_AGAIN CLAIM STAMP_DRAFTS COMMIT ERASE_DRAFTS
 *                                             ERASE_TERMS OPEN
 *   new copy  LOOK INSPECT                  | LOOK_AGAIN PROBE_AGAIN CLAIM WRITE CHECK | OPEN
 *   repair    LOOK INSPECT SURVEY REHEARSE  | LOOK_AGAIN CLAIM FENCE SURVEY REHEARSE SAVE COMMIT
 *                                             WRITE CHECK OPEN
 *
 * ORIGINALS follows SURVEY if there are later reversals. CONFIRM ends a resume or a drop that finds
 * nothing to do. A repair that is refused between CLAIM and COMMIT goes to OPEN. The discard of a
 * half loaded ledger has FIND_DRAFTS in place of STAMP_DRAFTS and COMMIT. The drop of books that
 * are not whole needs no COMMIT. */
#ifndef FLOTILLA_LEDGER_COPIER_STEPS_H
#define FLOTILLA_LEDGER_COPIER_STEPS_H

#include "ledger/copier/drafts.h"
#include "ledger/copier/merge.h"
#include "ledger/copier/proof.h"

enum ledger_step {
    LEDGER_STEP_LOOK,
    LEDGER_STEP_PROBE,
    LEDGER_STEP_INSPECT,
    LEDGER_STEP_SURVEY,
    LEDGER_STEP_ORIGINALS,
    LEDGER_STEP_REHEARSE,
    LEDGER_STEP_CONFIRM,
    LEDGER_STEP_LOOK_AGAIN,
    LEDGER_STEP_PROBE_AGAIN,
    LEDGER_STEP_CLAIM,
    LEDGER_STEP_FENCE,
    LEDGER_STEP_ERASE,
    LEDGER_STEP_FIND_DRAFTS,
    LEDGER_STEP_STAMP_DRAFTS,
    LEDGER_STEP_ERASE_DRAFTS,
    LEDGER_STEP_ERASE_TERMS,
    LEDGER_STEP_SAVE,
    LEDGER_STEP_COMMIT,
    LEDGER_STEP_WRITE,
    LEDGER_STEP_CHECK,
    LEDGER_STEP_OPEN,
    LEDGER_STEP_OVER,
};

/* One ledger. */
struct ledger_job {
    struct ledger_claim claim;
    enum ledger_earlier earlier;
    enum ledger_step step;
    uint64_t judged_version; /* of the marker that was judged; 0: there was none */
    uint64_t checksum;       /* of the source; 0 until it has been read */
    uint64_t fenced_at;      /* no call has written since; 0: no fence has met an account */
    bool is_new_copy;        /* the ledger had no books when its copy began */
    bool is_committed;       /* its marker says that the books are not whole */
};

struct ledger_copier {
    struct ledger_link *link;
    struct arena arena; /* of the jobs' names */
    struct ledger_job *jobs;
    size_t count, cap;
    size_t current;
    unsigned stage;        /* enum ledger_stage, or one more at the end */
    bool continues;        /* it has found a copy of its own */
    struct slice existing; /* a ledger that has books here, and may not be repaired */
    struct buf refusal;    /* the error, once the current ledger is open again */
    /* ---- of the current step ---- */
    bool is_step_begun;
    struct router_cursor cursor;
    struct ledger_walk walk;
    struct ledger_merge merge;
    struct ledger_proof proof;
    struct ledger_survey survey; /* from SURVEY to WRITE */
    struct ledger_drafts drafts; /* from FIND_DRAFTS on */
    const struct ledger_draft_account *next_draft;
};

typedef enum ledger_step ledger_copier_step_fn(struct ledger_copier *copier,
                                               struct ledger_job *job);

/* ---- steps.c ---- */

bool ledger_step_begins(struct ledger_copier *copier); /* true at a step's first poll */
/* Opens the cursor on all rows but the marker. */
void ledger_step_open_rows(struct ledger_copier *copier, const struct ledger_job *job);
/* These end the run with `refusal`, to which all but the first add. They return the next step. */
enum ledger_step ledger_step_give_up(struct ledger_copier *copier, const struct ledger_job *job);
enum ledger_step ledger_step_refuse(struct ledger_copier *copier, const struct ledger_job *job,
                                    const char *format, ...) __attribute__((format(printf, 3, 4)));
enum ledger_step ledger_step_refuse_marker(struct ledger_copier *copier,
                                           const struct ledger_job *job);
enum ledger_step ledger_step_refuse_as_changed(struct ledger_copier *copier,
                                               const struct ledger_job *job);
void ledger_step_tell_damage(struct ledger_copier *copier, const struct ledger_job *job);
ledger_copier_step_fn ledger_step_look, ledger_step_probe, ledger_step_confirm,
    ledger_step_look_again, ledger_step_probe_again, ledger_step_claim, ledger_step_fence,
    ledger_step_erase, ledger_step_save, ledger_step_commit, ledger_step_check, ledger_step_open;

/* A copy into an empty ledger, whose source is known. */
static inline bool ledger_marker_is_of_new_copy(const struct ledger_marker *marker) {
    return marker->kind == LEDGER_MARKER_IMPORT || marker->kind == LEDGER_MARKER_LOAD ||
           (marker->kind == LEDGER_MARKER_RESTORE && marker->source != 0);
}

/* ---- discard.c ---- */

ledger_copier_step_fn ledger_step_find_drafts, ledger_step_stamp_drafts, ledger_step_erase_drafts,
    ledger_step_erase_terms;

/* ---- passes.c: the steps that read the source ---- */

ledger_copier_step_fn ledger_step_inspect, ledger_step_survey, ledger_step_originals,
    ledger_step_rehearse, ledger_step_write;

#endif
