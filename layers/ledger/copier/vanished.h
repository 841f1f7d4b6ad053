/* Finds the facts that a raw deletion has taken after the source's moment. Such a deletion leaves
 * no trace, but the history (history.h) still has the rows. Private to ledger/copier/.
 *
 * A fact has *vanished* if all of this holds:
 * 1. Its row was written after the source's moment.
 * 2. Neither the source nor the ledger has it, so the repaired books would lack it.
 * 3. It was not deleted by a drop, a discard or a repair. The marker of that time tells.
 * 4. This run does not leave it out.
 *
 * A new copy that a drop has given up counts neither for 1 nor for 3, since that drop leaves no
 * trace.
 *
 * A *round* lists the facts of 1, walks over both books to strike out those that fail 2, and reads
 * the history again for 3. If the list grows too long, the round keeps only half of its interval of
 * checksums, and later rounds take the rest. If nothing was deleted, one replay is all. */
#ifndef FLOTILLA_LEDGER_COPIER_VANISHED_H
#define FLOTILLA_LEDGER_COPIER_VANISHED_H

#include "layers/ledger/copier/survey.h"

#define LEDGER_LISTED_FACTS_PER_BATCH_ROW 500U /* by default a list has 500,000, in about 50 MB */

/* A fact's row, as the history shows it. */
struct ledger_listed_fact {
    struct idmap_node node; /* its id is a checksum of the key */
    uint64_t written_at;    /* last; 0: only by copies that were given up */
    uint64_t kept_until;
    uint64_t deleted_at;     /* last; 0: no deletion was seen */
    uint64_t raw_deleted_at; /* likewise */
    bool was_done; /* it was a transfer that was done, so the writes of declines do not count */
};

/* A version of the marker. */
struct ledger_marking {
    uint64_t version;
    bool may_delete; /* its command deletes rows */
    bool is_copy, is_drop;
    bool is_given_up; /* it is of a new copy that was dropped, or of that drop */
};

/* Zeroed, or used before. It must not move. */
struct ledger_vanished {
    uint64_t count;
    bool is_searched;   /* there is a history, and it has shown no gap */
    bool has_gap;       /* it has shown one */
    bool has_deletions; /* of facts or accounts, by anybody */
    /* ---- private ---- */
    const struct ledger_claim *claim;
    const struct ledger_survey *survey;
    enum {
        LEDGER_VANISHED_LIST,
        LEDGER_VANISHED_STRIKE,
        LEDGER_VANISHED_DATE,
        LEDGER_VANISHED_FIND_MOMENT,
        LEDGER_VANISHED_OVER,
    } phase;
    struct ledger_replay replay;
    uint64_t first_id, last_id; /* of the round */
    struct idmap facts;
    struct ledger_marking *markings;
    size_t marking_count, marking_cap;
    struct ledger_listed_fact newest; /* of those that have vanished */
    uint64_t next_deletion;           /* the first raw one after that; UINT64_MAX: none was seen */
    uint64_t first_deletion;          /* the first raw one of all; likewise */
    struct router_cursor cursor;
    struct ledger_walk walk;
    struct arena scratch;
};

/* The survey says what is left out; it may be a zeroed one. */
void ledger_vanished_begin(struct ledger_vanished *vanished, const struct ledger_claim *claim,
                           const struct ledger_survey *survey);
/* Polled, as in link.h. True: `count` is final. */
bool ledger_vanished_poll(struct ledger_vanished *vanished);
/* Appends sentences on what has vanished, and on the moment to choose. Something must have. */
void ledger_vanished_explain(const struct ledger_vanished *vanished, struct buf *out);
void ledger_vanished_done(struct ledger_vanished *vanished);

#endif
