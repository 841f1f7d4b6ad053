/* Finds the drafts among a ledger's rows. Transfers join accounts into sets, and a *draft* is such
 * a set whose accounts are all importing. No other row rests on a draft's, so sound books stay
 * sound without it. Memory grows with the importing accounts. Private to ledger/copier/. */
#ifndef FLOTILLA_LEDGER_COPIER_DRAFTS_H
#define FLOTILLA_LEDGER_COPIER_DRAFTS_H

#include "base/containers/hashmap.h"
#include "layers/ledger/copier/claim.h"
#include "layers/ledger/rows/imports.h"

struct ledger_draft_account {
    struct bytesmap_node node;           /* its key is the id */
    struct ledger_draft_account *next;   /* in key order */
    struct ledger_draft_account *parent; /* towards the root of its set, which is its own parent */
    uint64_t terms_version;
    uint64_t transfers;  /* each counts at one of its accounts */
    struct slice sealed; /* an account that shares a transfer with it, and is not importing */
    bool is_named;       /* of a root: the operator has named an account of its set */
    bool is_pinned;      /* of a root: an account of its set has `sealed` */
    bool is_chosen;
};

/* Zeroed, but for the first. */
struct ledger_drafts {
    const struct ledger_claim *claim;
    struct arena arena, scratch;
    struct bytesmap accounts;
    struct ledger_draft_account *first, *last;
    struct slice named_sealed; /* an account that the operator has named, and is not importing */
};

/* All rows in key order. Under the marker of a discard, its stamp makes the choice. */
void ledger_drafts_take(struct ledger_drafts *drafts, const struct range_row *row);
/* After the last row. It fills in the report's `draft`, or appends a sentence. */
void ledger_drafts_choose(struct ledger_drafts *drafts, const struct ledger_imports *imports,
                          struct buf *refusal);
/* Leaves in each trace only the importing accounts that stay, and removes a trace without any. The
 * operator gives up an import into accounts that cannot be deleted by naming one of them. */
void ledger_drafts_narrow(const struct ledger_drafts *drafts, struct arena *arena,
                          struct ledger_imports *imports);
/* NULL: the account stays. */
const struct ledger_draft_account *ledger_drafts_chosen(const struct ledger_drafts *drafts,
                                                        struct slice id);
void ledger_drafts_done(struct ledger_drafts *drafts);

#endif
