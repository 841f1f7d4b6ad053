/* Decides what becomes of each key. A present row stays if it says the same as the wanted one, so a
 * repair writes only what is damaged. Private to ledger/copier/. */
#ifndef FLOTILLA_LEDGER_COPIER_MERGE_H
#define FLOTILLA_LEDGER_COPIER_MERGE_H

#include "layers/ledger/copier/survey.h"

/* Zeroed, but for the first. */
struct ledger_merge {
    const struct ledger_survey *survey; /* of a new copy, it is empty */
    /* ---- of the journal that is passing ---- */
    struct buf counter;
    uint64_t linked_version; /* that the last row expects of the next older entry */
    bool keeps_rest;       /* the ledger has archived its remaining entries, or brought them back */
    bool is_below_opening; /* of the source */
};

struct ledger_fate {
    enum { LEDGER_FATE_ABSENT, LEDGER_FATE_KEPT, LEDGER_FATE_WRITTEN } kind;
    struct slice value; /* WRITTEN; valid as long as the pair */
};

struct ledger_fate ledger_merge_take(struct ledger_merge *merge, const struct ledger_pair *pair);
/* Whether the present row is a refusal, as a ledger stores them even if it has no accounts. The
 * decision of an import counts too, since it refuses late attempts after a discard. */
bool ledger_pair_is_refusal(const struct ledger_pair *pair);

#endif
