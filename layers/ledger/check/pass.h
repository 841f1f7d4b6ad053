/* The state of one pass over a ledger's rows. Private to ledger/check/.
 *
 * Accounts come first in key order. So when a transfer's record arrives, the pass knows its
 * accounts' currencies and opening entries, and thereby which entries the record calls for. */
#ifndef FLOTILLA_LEDGER_CHECK_PASS_H
#define FLOTILLA_LEDGER_CHECK_PASS_H

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "layers/ledger/calls/authorization.h"
#include "layers/ledger/check/check.h"
#include "layers/ledger/check/facts.h"
#include "txn/journal/entry.h"

enum { LEDGER_JOURNAL_AVAILABLE, LEDGER_JOURNAL_HELD, LEDGER_JOURNALS };

struct ledger_checked_journal {
    txn_amount counter;
    uint64_t opening_version; /* 0: it has no opening entry */
    txn_amount opening_sum;
    txn_amount archived_sum; /* of the transfers' movements up to that version */
};

struct ledger_checked_account {
    struct bytesmap_node node; /* its key is the id */
    struct list_node link;
    uint64_t terms_version;  /* 0: the row is absent */
    bool has_terms;          /* that could be read */
    bool is_listed;          /* in the directory */
    bool has_other_currency; /* than a transfer says; that has been reported */
    struct ledger_terms terms;
    struct ledger_checked_journal journals[LEDGER_JOURNALS];
    txn_amount pending_sum; /* of what open pending transfers have set aside */
};

/* What the counter or the last entry says about the entry that comes next, which is older. */
struct ledger_journal_link {
    bool is_broken; /* by a malformed row, which has been reported */
    uint64_t version;
    txn_amount sum;
    struct txn_journal_name newer; /* zero: it is the counter */
};

/* The account whose rows are arriving. */
struct ledger_account_rows {
    struct ledger_checked_account *account; /* NULL: there is none */
    struct ledger_journal_link links[LEDGER_JOURNALS];
    uint64_t newest_version; /* of an entry of `available` */
    txn_amount posted;
};

/* Likewise, of a transfer. */
struct ledger_transfer_rows {
    struct arena arena;
    struct slice hash; /* empty: there is none */
    bool has_record;   /* that could be read */
    bool is_malformed; /* that has been reported */
    bool has_end;
    struct ledger_record record;
};

struct ledger_pass {
    const struct ledger_check_config *config;
    bool is_silent; /* an earlier pass has reported the same */
    struct ledger_facts *facts;
    struct ledger_check_summary summary;
    struct arena arena;   /* of what lasts for the pass */
    struct arena scratch; /* of one row or finding */
    struct bytesmap by_id;
    struct list_node accounts; /* in key order */
    struct ledger_account_rows account_rows;
    struct ledger_transfer_rows transfer_rows;
    struct ledger_check_currency *currencies;
    size_t currency_cap;
    struct bytesmap open_transfers; /* these two belong to authorizations.c */
    struct list_node changed_transfers;
    struct bytesmap suspects; /* and these to breaches.c */
    struct list_node breaches;
};

/* ---- findings.c ---- */

/* The format gives the finding's text. */
void ledger_pass_report(struct ledger_pass *pass, struct ledger_finding finding, const char *format,
                        ...) __attribute__((format(printf, 3, 4)));
void ledger_pass_report_unmatched(void *ctx, const struct ledger_fact *fact, txn_amount weight);
/* These two lie in `scratch`. */
struct slice ledger_pass_key(struct ledger_pass *pass, struct ledger_key key);
const char *ledger_pass_digits(struct ledger_pass *pass, txn_amount amount);

/* ---- breaches.c ---- */

/* The finding stands unless its transfer turns out to be forced. `rule` is a literal. */
void ledger_pass_note_breach(struct ledger_pass *pass, const struct ledger_finding *finding,
                             const char *rule);
void ledger_pass_note_forced(struct ledger_pass *pass, struct slice id);
void ledger_pass_report_breaches(struct ledger_pass *pass); /* after the last row */

/* ---- authorizations.c ---- */

/* An index lists this pending transfer. Indexes come before all records. */
void ledger_pass_note_open(struct ledger_pass *pass, struct slice id);
/* The transfer whose rows are arriving is an adjustment or a posting, and was done. */
void ledger_pass_step(struct ledger_pass *pass);
/* It is a pending transfer with an end row. False: that row contradicts itself. */
bool ledger_pass_progress(struct ledger_pass *pass, const struct ledger_authorization *now);
void ledger_pass_replay_steps(struct ledger_pass *pass); /* after the last row */

/* ---- accounts.c ---- */

struct ledger_checked_account *ledger_pass_find_account(const struct ledger_pass *pass,
                                                        struct slice id); /* NULL: it has no rows */
/* Terms, counters, changes and the directory. */
void ledger_pass_account_row(struct ledger_pass *pass, const struct ledger_key *key,
                             const struct range_row *row);
void ledger_pass_entry(struct ledger_pass *pass, const struct ledger_key *counter,
                       struct txn_journal_name name, const struct range_row *row);
/* After the last row. */
void ledger_pass_end_accounts(struct ledger_pass *pass);

/* ---- transfers.c ---- */

/* The rows of a transfer's group, and those of both indexes of pending transfers. */
void ledger_pass_transfer_row(struct ledger_pass *pass, const struct ledger_key *key,
                              const struct range_row *row);
void ledger_pass_end_transfers(struct ledger_pass *pass);

#endif
