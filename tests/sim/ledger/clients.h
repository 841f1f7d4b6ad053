/* What the clients have asked, and what they were told. */
#ifndef FLOTILLA_TESTS_SIM_LEDGER_CLIENTS_H
#define FLOTILLA_TESTS_SIM_LEDGER_CLIENTS_H

#include "layers/ledger/jobs/expirer.h"
#include "tests/sim/ledger/books.h"

#define BOOKS_NAME "shop"
#define BOOKS_ORDER_PREFIX "order/"
#define BOOKS_NONE UINT32_MAX
#define BOOKS_CONTENTS_MAX 2048U
#define BOOKS_LEGS_MAX 6U
#define BOOKS_NAMES_MAX 3U /* of a report: accounts or prefixes */
#define BOOKS_IMPORTS_MAX 3U

enum {
    BOOKS_DOLLAR_WORLD, /* the amounts of these two need more than 64 bits */
    BOOKS_DOLLARS,
    BOOKS_WORLD,
    BOOKS_FEES,
    BOOKS_FIRST_CUSTOMER,
    BOOKS_FIRST_IMPORTED = BOOKS_FIRST_CUSTOMER + 4,
    BOOKS_FIRST_GUEST = BOOKS_FIRST_IMPORTED + 3, /* these are opened and closed in turn */
    BOOKS_ACCOUNTS = 24,
};

enum { BOOKS_EUR, BOOKS_USD, BOOKS_CURRENCIES };

static inline uint32_t books_currency_of(uint32_t account) {
    return account < BOOKS_WORLD ? BOOKS_USD : BOOKS_EUR;
}

/* An amount for each account. */
struct books_legs {
    uint32_t named; /* bits, by account */
    txn_amount amounts[BOOKS_ACCOUNTS];
};

static inline bool books_name(const struct books_legs *legs, uint32_t account) {
    return (legs->named >> account & 1) != 0;
}

/* What is asked under an id. Its data and its user are its number, so a record tells which content
 * has won. */
struct books_content {
    uint32_t number;
    uint32_t id, of;        /* an id is the number of its first content */
    uint32_t order;         /* the row outside the ledger that it inserts, or BOOKS_NONE */
    struct books_legs legs; /* they balance, with estimates for the amounts that are chosen */
    enum ledger_choice choices[BOOKS_ACCOUNTS];
    bool has_choices;
    struct ledger_transfer transfer;
    bool is_declined;        /* a client has heard so */
    uint64_t asked_ts;       /* the oracle's newest timestamp when it was made up */
    uint64_t asked_ms;       /* the true time of day then */
    uint64_t expiry_sent_ms; /* likewise, when an expirer has last tried to end its id */
};

static inline bool books_adjusts(const struct books_content *content) {
    return content->transfer.kind == LEDGER_PENDING && content->of != BOOKS_NONE;
}

static inline bool books_is_step(const struct books_content *content) {
    return content->transfer.kind == LEDGER_POSTING || books_adjusts(content);
}

/* Stands for a sequence of ids. */
struct books_ids {
    uint32_t count, last;
    uint64_t checksum;
};

struct books_told_account {
    uint32_t number;
    struct ledger_terms terms;
    bool has_balances;
    struct ledger_balances balances;
};

struct books_told_transfer {
    uint32_t content;
    enum ledger_transfer_state state;
    uint64_t version, ended_at, deadline_ms;
    bool forced;
    struct books_ids postings, adjustments;
    uint32_t reversal_count;
    struct books_legs legs, reversed, rest;
};

struct books_entry {
    uint64_t version;
    uint32_t id;
    enum ledger_kind kind;
    bool imported;
    txn_amount posted_change, held_change;
    txn_amount available, held;               /* after it */
    const struct books_told_transfer *record; /* if a statement has brought it along */
};

struct books_answer {
    enum ledger_result result; /* 0: there is none */
    bool replayed;
    enum ledger_cause cause;
    uint32_t cause_account; /* BOOKS_ACCOUNTS: none */
    uint32_t account_count, transfer_count;
    struct books_told_account *accounts;
    struct books_told_transfer *transfers;
    struct books_answer *outcomes; /* of an import */
};

/* All pages of a statement. */
struct books_statement {
    struct books_entry *entries;
    size_t count, cap;
    bool is_inexact;
    struct ledger_balances closing;
};

struct books_total {
    uint64_t accounts;
    txn_amount debits, credits, held;
};

/* All pages of a list or a trial balance. */
struct books_report {
    uint64_t at;
    uint32_t pages;
    bool has_drifted; /* they are of different moments */
    bool is_inexact;
    struct books_told_account *accounts;
    struct books_told_transfer *transfers;
    size_t account_count, account_cap, transfer_count, transfer_cap;
    struct books_total totals[BOOKS_CURRENCIES][BOOKS_NAMES_MAX + 1]; /* by books_group_of */
};

struct books_call {
    struct books *books;
    struct sim_timer timer;
    struct ledger_request request;
    uint32_t subject; /* the account or the id that it names */
    const struct books_content *contents[BOOKS_IMPORTS_MAX];
    bool is_for_standby;
    /* Its answer is of a moment between these timestamps of the oracle. */
    uint64_t asked_ts, told_ts;
    struct books_answer answer;
    struct books_statement statement;
    struct books_report report;
};

/* What lives in a router's process. */
struct books_server {
    struct sim_router *router;
    uint64_t incarnation;
    struct ledger_memory *memory;
    struct clock clock;
};

struct books_expirer {
    struct site_job job;
    uint32_t node;
    struct ledger_expirer *expirer;
    struct books *books;
};

struct books {
    struct sim *sim;
    struct arena arena;
    struct slice names[BOOKS_ACCOUNTS];
    struct books_content *contents[BOOKS_CONTENTS_MAX];
    uint32_t content_count;
    struct books_call **calls;
    size_t call_count, call_cap;
    /* ---- of the present cluster ---- */
    uint64_t moved_ts;          /* up to which it has the history of the one before */
    size_t first_call;          /* that it has got */
    size_t repeated;            /* of the earlier calls */
    uint32_t open, for_standby; /* calls without an answer */
    uint32_t duplicates;        /* on their way */
    bool is_stopping, gives_up;
    struct sim_timer timer;
    struct books_server servers[SIM_ROUTERS], standby_servers[SIM_ROUTERS];
    bool tries_standby;
    struct books_expirer expirers[SIM_NODES_MAX];
    struct slice early_end;      /* the key of one that they have sent too soon; empty: none */
    struct archiving *archiving; /* NULL: nothing is archived */
    /* ---- what the next requests depend on ---- */
    uint32_t guest;
    const struct books_content *authorized; /* the pending transfer that was last told as done */
    uint64_t import_ms, told_version;
    struct history *history; /* as of the last judgement */
};

static inline bool books_call_writes(const struct books_call *call) {
    const enum ledger_op op = call->request.op;
    return op == LEDGER_OPEN_ACCOUNT || op == LEDGER_UPDATE_ACCOUNT || op == LEDGER_MAKE_TRANSFER ||
           op == LEDGER_VOID_TRANSFER || op == LEDGER_IMPORT || op == LEDGER_REDACT;
}

static inline bool books_call_reports(const struct books_call *call) {
    const enum ledger_op op = call->request.op;
    return op == LEDGER_LIST_ACCOUNTS || op == LEDGER_TRIAL_BALANCE ||
           op == LEDGER_LIST_TRANSFERS || op == LEDGER_LIST_PENDING;
}

/* ---- books.c ---- */
/* Sends a copy of what the call asks. */
void books_begin(struct books *books, const struct books_call *call);
/* The attempt may arrive once more, at once or late. Nobody hears that answer. */
void books_maybe_duplicate(const struct books_call *call);
uint64_t books_newest_ts(const struct books *books);
struct router_port books_port(struct sim_router *router);

/* ---- requests.c ---- */
struct slice books_numbered(struct arena *arena, const char *prefix, uint32_t number);
struct slice books_account_name(struct arena *arena, uint32_t account);
void books_open_accounts(struct books *books);
void books_seal_some_account(struct books *books);
void books_ask_something(struct books *books);

/* ---- replies.c ---- */
uint32_t books_account_of(const struct books *books, struct slice name); /* or BOOKS_ACCOUNTS */
/* Of an id, a content's data or an order's key: the digits that it ends with. */
uint32_t books_number_of(const struct books *books, struct slice text);
uint32_t books_content_of(const struct books *books, const struct ledger_record *record);
struct books_legs books_legs_of(const struct books *books, const struct ledger_record *record);
struct books_answer books_keep_reply(struct books *books, const struct ledger_request *request,
                                     const struct ledger_reply *reply);
void books_keep_page(struct books_call *call, const struct ledger_reply *page);
void books_forget_pages(struct books_call *call);
void books_ids_add(struct books_ids *ids, uint32_t id);
/* Which of a trial balance's prefixes the name counts under; BOOKS_NAMES_MAX: none. */
uint32_t books_group_of(const struct ledger_request *request, struct slice name);

#endif
