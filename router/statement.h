/* A page of a counter's statement, and its balance at a past moment (txn/journal/entry.h). This
 * only says which read comes next. Its owner sends that, to a router or through a client.
 *
 * All reads of a page are of one snapshot. Beside the page's entries they fetch the neighbours on
 * both sides, or the counter itself, because a gap shows between two of those. A journal only grows
 * at its head, so pages of different snapshots fit together. If entries are archived between two
 * pages, the opening entry that stands for them has a gap.
 *
 * The cluster may not have reached `until`: the caller's clock is ahead, or a standby lags. The
 * first page then waits a little. If that is not enough, the statement ends at the moment that was
 * reached, and its closing balance is not exact. */
#ifndef FLOTILLA_ROUTER_STATEMENT_H
#define FLOTILLA_ROUTER_STATEMENT_H

#include "router/router.h"
#include "txn/journal/entry.h"

#define ROUTER_STATEMENT_ENTRIES_DEFAULT 100U
#define ROUTER_STATEMENT_ENTRIES_MAX 1000U
#define ROUTER_STATEMENT_WAIT_US_MAX 5000000U /* of all pauses together */

/* The fields of these three are those of kv.proto. */
struct router_statement_request {
    struct slice key;
    uint64_t after, until;
    bool newest_first;
    uint32_t limit;
    struct slice cursor;
    bool balance_only; /* no entries are wanted */
};

struct router_statement_entry {
    struct txn_journal_entry entry;
    bool gap, rewritten;
    uint64_t row_version; /* not in kv.proto */
};

struct router_balance {
    txn_amount sum;
    bool gap, exact, missing;
    bool archived; /* not in kv.proto: the moment lies before the opening entry */
    uint64_t at;
};

struct router_statement {
    /* ---- for the owner to read, once it is finished ---- */
    bool finished;
    uint32_t count;
    struct router_statement_entry *entries;
    struct slice cursor; /* text that ends with a zero byte; empty: this is the last page */
    bool has_closing;
    struct router_balance closing;
    bool ends_early; /* at `closing.at`, because the cluster has not reached `until` */
    uint64_t as_of;  /* the snapshot */
    /* ---- private ---- */
    struct router_statement_request request;
    enum { STATEMENT_COUNTER, STATEMENT_PAGE, STATEMENT_BACK } phase;
    struct arena arena;
    struct slice keys[2];            /* of the counter, and of its journal's pointer */
    struct txn_journal_name opening; /* as the pointer says; version 0: there is none */
    bool has_met_opening;
    bool is_overtaken;               /* the entries that follow the cursor are archived */
    uint64_t waited_us;              /* for the cluster to reach `until` */
    uint32_t pauses;                 /* of that wait */
    struct txn_journal_name resumed; /* of the request's cursor */
    struct slice top, edge, bottom;  /* the journal's bounds, and where the page begins */
    struct slice start, end;         /* what the phase has yet to scan */
    struct range_row counter;
    const struct txn_journal_entry *beyond, *back; /* the page's neighbours; NULL: there is none */
};

/* Copies the request. INVALID, with a sentence in `error`. To be ended in either case. */
enum status router_statement_init(struct router_statement *statement,
                                  const struct router_statement_request *request,
                                  struct buf *error) MUST_CHECK;
void router_statement_done(struct router_statement *statement);

/* A GET or a SCAN without a deadline, which borrows from the statement. After a failure the same
 * request may be sent again. */
struct router_request router_statement_next(const struct router_statement *statement);
/* Takes the answer to that request, which is OK. `left_us` is the time that the owner has left for
 * the page. Returns how many microseconds the owner must pause before the next request. */
uint64_t router_statement_take(struct router_statement *statement, const struct router_reply *reply,
                               uint64_t left_us) MUST_CHECK;

#endif
