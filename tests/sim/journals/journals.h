/* The scenario `journals`: transfers with journal entries, and readers of those, while ranges are
 * split inside journals and somebody writes keys into the head of one. The answers to the writes
 * yield a model, by which the end of the run judges all that was read. */
#ifndef FLOTILLA_TESTS_SIM_JOURNALS_H
#define FLOTILLA_TESTS_SIM_JOURNALS_H

#include "router/statement.h"
#include "router/watch.h"
#include "tests/sim/world.h"

#define JOURNAL_ACCOUNTS 5U
#define JOURNAL_WIDE_ACCOUNTS 2U  /* the first ones */
#define JOURNAL_SLOPPY_ACCOUNT 3U /* it also gets adds without an entry */
#define JOURNAL_VANDALS_ACCOUNT 4U
#define JOURNAL_WRITERS 14U
#define JOURNAL_READERS 4U
#define JOURNAL_OPS_MAX 3U
#define JOURNAL_RETRY_US 30000U

struct journal_write {
    struct txn_command command;
    struct txn_guard guard;
    struct txn_op ops[JOURNAL_OPS_MAX];
    uint32_t accounts[JOURNAL_OPS_MAX]; /* JOURNAL_ACCOUNTS: the operation is no add */
    uint64_t version;                   /* 0: it is not done */
    txn_amount sums[JOURNAL_OPS_MAX];
};

/* What a reader was shown of one account, as of `ts`. */
struct journal_sight {
    uint32_t account;
    uint64_t ts;
    const char *how;
    uint64_t newest;               /* the version of the newest entry; 0: none */
    struct router_statement *page; /* if not NULL, in place of that */
    uint64_t until;                /* as it was asked of that page */
};

struct journal_client {
    struct sim_timer timer;
    struct journals *all;
    bool busy;
    struct journal_write *write;
    /* ---- of a reader ---- */
    struct journal_sight sight;
    struct router_request scan;
};

struct journal_follower {
    struct sim_guest guest;
    struct journals *all;
    struct sim_router *router;
    struct router_watch *watch;
    uint32_t account;
    uint64_t newest, progress, due_us;
    bool is_over;
};

struct journals {
    struct sim *sim;
    struct arena arena;
    struct slice keys[JOURNAL_ACCOUNTS];
    uint64_t told[JOURNAL_ACCOUNTS]; /* the newest version with an entry that a writer was told */
    struct slice litter;             /* the vandal's key; empty: it has none */
    struct journal_client writers[JOURNAL_WRITERS], readers[JOURNAL_READERS];
    struct journal_follower followers[SIM_ROUTERS];
    struct journal_write **writes;
    struct journal_sight *sights;
    size_t write_count, write_cap, sight_count, sight_cap;
    uint32_t escrow_per_mille;
    bool stopping;
};

/* ---- journals.c ---- */
uint64_t sim_journals_run(struct sim *sim);
void sim_journals_cut(struct sim *sim, struct buf *key); /* a key to split or merge at */
/* Through any router. The callback may come at once. */
void journals_submit(struct journal_client *client, struct router_request request,
                     router_done_fn *done);

/* ---- writers.c, readers.c ---- */
void journals_write(struct sim *sim, struct sim_timer *timer);
void journals_read(struct sim *sim, struct sim_timer *timer);
void journals_read_page(struct journal_client *reader, uint32_t account,
                        const struct router_statement_request *request);
void journals_follow(struct journal_follower *follower);

/* ---- judge.c ---- */
void journals_judge(struct journals *all);

#endif
