/* Holds the books that a copy or a repair would leave against the traces of earlier commands
 * (ledger/rows/traces.h), and makes the next traces. Private to ledger/copier/.
 *
 * 1. The books must have all facts of the last drop that is not undone. But a ledger that has begun
 *    anew may be mended from its own past, unless it is paused as deleted. A run that finds nothing
 *    to mend is no such repair: it is an undo with the wrong moment. If the books of
 *    that drop were not whole, the drop before it counts too.
 * 2. They must have no fact that a repair has left out.
 * 3. After `pause --deleted` or a tear, something must come back. But the last undo may be repeated
 *    with all its steps, while the books are sound.
 * 4. Consent overrides the trace that the refusal names, and removes it. Nothing else is forgotten.
 *    But a repair that brings back nothing of a drop keeps that, since it may be a failed undo.
 * 5. What is left out is noted before any row changes. A drop counts as undone only when the ledger
 *    opens, since until then the next run may take another source.
 * 6. A copy or a repair that leaves a drop in force pauses the ledger as deleted, so its resume
 *    needs consent. The exception is again a ledger that has begun anew, and mends its own past. */
#ifndef FLOTILLA_LEDGER_COPIER_RECALL_H
#define FLOTILLA_LEDGER_COPIER_RECALL_H

#include "layers/ledger/copier/survey.h"

/* Zeroed, or used before. */
struct ledger_recall {
    const struct ledger_claim *claim;
    bool is_continued; /* the present rows are half repaired */
    struct {
        uint64_t facts;
        bool has_newest;
    } drops[LEDGER_DROPS_MAX];         /* what the books have of each */
    bool is_source_dropped;            /* the source has the newest fact of one */
    bool is_kept[LEDGER_LEFT_OUT_MAX]; /* the books have that fact, although it was left out */
    struct ledger_names returning;     /* from the source */
    uint64_t first_returning;          /* the version since which the source has one of those */
    uint64_t last_lacking; /* likewise, of the newest other row that only the source can replace */
    struct ledger_names unfinished;                     /* that a stopped repair was leaving out */
    struct ledger_fact_name fresh[LEDGER_LEFT_OUT_MAX]; /* the first that this run leaves out */
    uint64_t fresh_count;                               /* of all those */
    struct buf transfer;                                /* the id of the last record */
    /* ---- after the walk ---- */
    uint64_t newest_moment; /* of the source */
    bool restores_nothing, is_before_horizon;
    bool repeats_undo;    /* the exception of rule 3 */
    bool mends_successor; /* the exception of rule 1 */
};

void ledger_recall_begin(struct ledger_recall *recall, const struct ledger_claim *claim,
                         bool is_continued);
/* With `is_left_out`, this run leaves out the present row. */
void ledger_recall_take(struct ledger_recall *recall, const struct ledger_pair *pair,
                        bool is_left_out);
/* With `mends`, the ledger has books, and something to repair or to leave out. */
void ledger_recall_end(struct ledger_recall *recall, const struct ledger_walk *walk,
                       bool restores_nothing, bool mends, bool is_sound);
/* Appends sentences on all that needs consent. A blank follows each. */
void ledger_recall_object(struct ledger_recall *recall, struct buf *out);
/* The last moment before the facts that would come back. 0: there are none, or a repair from then
 * would lose something else. */
uint64_t ledger_recall_earlier_moment(const struct ledger_recall *recall);
/* Whether the books have a fact that this cluster has dropped. */
bool ledger_recall_knows_books(const struct ledger_recall *recall);
bool ledger_recall_undoes_torn_drop(const struct ledger_recall *recall);
/* The traces while the rows change, and once the ledger opens. Their list lies in the arena. */
void ledger_recall_conclude(const struct ledger_recall *recall, struct arena *arena,
                            struct ledger_traces *ret_committed, struct ledger_traces *ret_opened);
/* Tells the operator of all drops in these traces. */
void ledger_recall_tell_of_drop(const struct ledger_claim *claim,
                                const struct ledger_traces *traces);
void ledger_recall_done(struct ledger_recall *recall);

/* The facts that books must not lose. An expiry is none of them, since it would happen again. */
enum ledger_fact_kind { LEDGER_FACT_NONE, LEDGER_FACT_TRANSFER /* done */, LEDGER_FACT_OTHER };

/* Of a row with the pair's key. */
enum ledger_fact_kind ledger_fact_kind_of(const struct ledger_claim *claim,
                                          const struct ledger_pair *pair, struct slice value,
                                          uint64_t version);

/* Counts a row of a ledger that is about to be dropped. True: it is a transfer that was done. */
bool ledger_drop_take(struct ledger_drop *drop, const struct ledger_claim *claim,
                      const struct range_row *row);
/* Appends a sentence without its end: how to undo all drops in these traces. There must be one. */
void ledger_drop_explain(struct buf *out, const struct ledger_claim *claim,
                         const struct ledger_traces *traces);

#endif
