/* What has happened in a ledger since its source's moment. Something is *later* if the ledger has
 * it and the source does not. Private to ledger/copier/.
 *
 * Memory grows with the accounts and the later transfers. */
#ifndef FLOTILLA_LEDGER_COPIER_SURVEY_H
#define FLOTILLA_LEDGER_COPIER_SURVEY_H

#include "base/containers/list.h"
#include "layers/ledger/calls/authorization.h"
#include "layers/ledger/copier/walk.h"

struct ledger_journal_head {
    txn_amount sum;
    struct txn_journal_name name; /* of the newest entry; zero: there is none */
};

/* What has become of the entries for which the source has an opening entry. */
struct ledger_returned {
    enum {
        LEDGER_RETURNED_NO_OPENING,
        LEDGER_RETURNED_NONE,
        LEDGER_RETURNED_PART, /* they link up so far, but have not reached the beginning */
        LEDGER_RETURNED_ALL,
        LEDGER_RETURNED_BROKEN,
    } state;
    txn_amount sum; /* that the next older entry must have */
};

/* Terms whose state is 0 are absent or unreadable. */
struct ledger_surveyed_account {
    struct bytesmap_node node; /* its key is the id */
    struct ledger_terms source, present;
    struct ledger_terms explained;              /* the source's, with the later changes */
    struct ledger_journal_head available, held; /* the source's, until they are rebooked */
    struct ledger_returned returned[2];         /* of `available`, and of `held` */
    /* A later opening entry of `available`. Its sum is the part that nothing explains yet. */
    struct ledger_journal_head archived;
    uint64_t first_left_out;  /* the version of such a movement; 0: it has none */
    uint64_t redacted_up_to;  /* the place of a later redaction */
    bool is_left_out;         /* the later changes of its terms are */
    bool is_reopened;         /* after a deletion */
    bool is_behind;           /* it lacks the source's last change */
    bool knows_last_archived; /* a record or an end has the version of `archived` */
    bool has_lost_change;     /* a later one, of which only the decision would be left */
    bool has_later_data;
    bool is_listed; /* in either directory */
    bool has_moved; /* by a later transfer */
};

/* Where a later entry stands among those of its version. */
struct ledger_position {
    struct ledger_position *next;
    const struct ledger_surveyed_account *account;
    uint32_t position;
};

/* A transfer's own movement, or that of its void or expiry. */
struct ledger_later_movement {
    struct ledger_position *positions; /* not NULL: later entries tell of it */
    uint64_t version;                  /* of the newest of those */
    bool is_in_source, is_rebooked;
    bool is_misfit; /* see progress.c */
};

/* A transfer that something later concerns. */
struct ledger_later {
    struct bytesmap_node node; /* its key is the hash */
    struct slice id;
    struct ledger_record record; /* without an id, it is unknown */
    struct ledger_later_movement booking, ending;
    bool is_reversed;     /* by a later reversal */
    txn_amount *reversed; /* then for each leg, once the record is known */
    bool is_left_out;
    bool is_withheld;              /* and so its record becomes a decline, or has become one */
    bool was_reused;               /* the source has another transfer under its id */
    bool was_doubled;              /* it was booked a second time */
    struct ledger_record *dropped; /* the later record, if it was done and is left out */
    /* ---- of a pending transfer ---- */
    struct slice source_end;            /* that row; empty: the source has none */
    struct ledger_later *steps;         /* the later ones that are rebooked, by version */
    struct ledger_authorization *ended; /* as a later void or expiry has left it, or NULL */
    struct ledger_authorization *now;   /* after the repair; NULL: as in the source */
    /* ---- of a step ---- */
    struct ledger_later *next_step;
    bool is_named;     /* as a later adjustment, by its pending transfer; it may have no entries */
    bool was_withheld; /* by an earlier run */
};

/* Zeroed, but for the first two. */
struct ledger_survey {
    const struct ledger_claim *claim;
    bool distrusts_accounts; /* their present terms and data may be of any moment */
    struct arena arena;
    struct bytesmap accounts, transfers;
    struct bytesmap changes; /* the later ones that stay, by the hashes of their decisions */
    struct ledger_overlay overlay;
    uint64_t shared;            /* transfers and entries that both have */
    uint64_t lacking_rows;      /* of the source, among those that no other row can replace */
    uint64_t lacking_transfers; /* likewise, that were done */
    uint64_t later_transfers, later_changes, left_out;
    bool needs_originals;   /* of reversals or steps, and so the source's rows once more */
    bool has_accounts;      /* at present */
    bool has_other_history; /* it has begun anew, or is another ledger; set by repair.c */
    struct buf last_hash, last_record; /* of the source */
};

/* ---- survey.c ---- */

void ledger_survey_begin(struct ledger_survey *survey);
void ledger_survey_take(struct ledger_survey *survey, const struct ledger_pair *pair);
void ledger_survey_take_again(struct ledger_survey *survey, const struct ledger_pair *pair);
void ledger_survey_done(struct ledger_survey *survey);
/* NULL: it knows none. */
struct ledger_surveyed_account *ledger_survey_account(const struct ledger_survey *survey,
                                                      struct slice id);
struct ledger_later *ledger_survey_transfer(const struct ledger_survey *survey, struct slice hash);
/* Adds a row to the overlay. Both slices must last as long as the survey. */
void ledger_survey_want(struct ledger_survey *survey, struct slice key, struct slice value);
/* Takes a later movement of `available` out of `archived`, if that stands for it. */
void ledger_survey_explain(struct ledger_surveyed_account *account, uint64_t version,
                           txn_amount change);
/* False: the present row is no record that the ledger can have written under that key. */
bool ledger_pair_record(const struct ledger_pair *pair, struct ledger_record *ret_record);
bool ledger_pair_decision(const struct ledger_pair *pair, struct ledger_decision *ret_decision);
/* The present value as a copy would write it. */
struct slice ledger_pair_restated(const struct ledger_pair *pair);

/* It was acknowledged, and cannot be booked again. */
static inline bool ledger_movement_is_lost(const struct ledger_later_movement *movement) {
    return movement->positions && !movement->is_in_source && !movement->is_rebooked;
}

#define LEDGER_EACH(node, map)                                        \
    for (struct bytesmap_node *node = bytesmap_next(map, NULL); node; \
         node = bytesmap_next(map, node))

/* ---- progress.c ---- */

/* Of a pending transfer, before anything later. */
struct ledger_authorization ledger_survey_first_state(struct ledger_survey *survey,
                                                      const struct ledger_later *pending);
/* Sets its `now`, and marks the misfits. */
void ledger_survey_replay(struct ledger_survey *survey, struct ledger_later *pending);

/* ---- rebook.c ---- */

/* Completes the overlay with all rows that the later transfers and changes call for. */
void ledger_survey_rebook(struct ledger_survey *survey);
struct ledger_terms ledger_survey_terms(const struct ledger_survey *survey,
                                        const struct ledger_surveyed_account *account);

/* ---- losses.c ---- */

/* The first few ids of a list. A zeroed one is empty. */
struct ledger_names {
    struct buf text;
    uint64_t count;
};

void ledger_names_add(struct ledger_names *names, struct slice id);
/* Appends "LOSS: NAMES. ADVICE. ", unless the list is empty. It is empty afterwards. */
void ledger_names_object_take(struct buf *out, const char *loss, struct ledger_names *names,
                              const char *advice);
/* Appends a sentence, if something that shall be left out does not exist. */
void ledger_survey_find_mistake(const struct ledger_survey *survey, bool is_continued,
                                struct buf *out);
/* Appends sentences on all that needs consent, apart from unsound books. A blank follows each. */
void ledger_survey_object(const struct ledger_survey *survey, struct buf *out);
/* Tells the operator what is left out, and which accounts need a look. */
void ledger_survey_tell(const struct ledger_survey *survey);

#endif
