/* One run of `ledger import`, and its steps in their order. Folder-private.
 *
 * 1. Nothing is written before every row has passed here, and every transfer the ledger's rules.
 *    An account takes no entry before its newest, so a refused row could not be added later.
 * 2. What is written comes from the sorted copy that was judged, never from the file again.
 * 3. An account's transfers are written in their order, and never by two calls at once. So wherever
 *    a run ends, each account has the oldest of them, and another run adds the rest. Its trace
 *    (trace.c) keeps seals and other imports out until then. A load
 *    (load.c) keeps the ledger paused instead, until it has all rows.
 * 4. An id that is made up depends only on what the row says, and on how many equal rows are older.
 *    Later releases must make the same ids.
 *
 * A step returns an exit code, and unless that is CMD_OK it has said why. A refused row does not
 * end a step, so that one run names them all. */
#ifndef FLOTILLA_CMD_LEDGER_IMPORT_JOB_H
#define FLOTILLA_CMD_LEDGER_IMPORT_JOB_H

#include "base/containers/hashmap.h"
#include "cmd/ledger/import/sorter.h"
#include "cmd/ledger/session.h"
#include "layers/ledger/files/date.h"
#include "layers/ledger/files/number.h"
#include "layers/ledger/files/reader.h"

/* For "%.*s". */
#define IMPORT_TEXT(slice) (int)(slice).len, (slice).len > 0 ? (const char *)(slice).data : ""

#define IMPORT_ACCOUNTS_SHOWN_MAX 10U

struct import_transfer;

struct import_account {
    struct bytesmap_node node; /* its key is the id */
    uint32_t number;           /* its place in the job's list */
    bool exists;
    bool had_money;            /* at its look-up */
    bool is_busy;              /* a write under way names it */
    uint64_t passed_over_in;   /* the last choice of a batch that left one of its transfers out */
    struct ledger_terms terms; /* its own, or those that it would be opened with */
    txn_amount posted;         /* with the new transfers that have been judged */
    txn_amount turnover;       /* the sum of the same amounts, without their signs */
    txn_amount money_in, money_out; /* by all rows, also those that the ledger has already */
};

struct import_fees {
    struct import_account *account; /* it receives them; NULL: none are booked */
    enum { IMPORT_PAYER_UNKNOWN, IMPORT_SENDER_PAYS, IMPORT_RECIPIENT_PAYS } payer;
    bool are_included;
    int sign; /* of a fee that is charged; 0: it is not known */
};

/* How the file is to be read. The flags begin it, and the survey settles the rest. */
struct import_forms {
    unsigned marks, date_formats;
    enum { IMPORT_UNITS_UNKNOWN, IMPORT_UNITS_MAJOR, IMPORT_UNITS_MINOR } units;
    enum { IMPORT_ORDER_UNKNOWN, IMPORT_OLDEST_FIRST, IMPORT_NEWEST_FIRST } order;
    bool debits_have_minus;
    struct import_zone zone;
    enum { IMPORT_UNMARKED_UNKNOWN, IMPORT_UNMARKED_DEBIT, IMPORT_UNMARKED_CREDIT } unmarked;
    bool balances_mark_credits; /* so `unmarked` holds for them too */
    bool negates, negates_balances;
    bool has_minus;       /* in the column of the amounts */
    bool doubts_unmarked; /* the balances must prove that amounts without a mark are credits */
    bool has_refund_rows, has_full_numbers;
    struct slice counterparty_column;
    const char *kept_lines; /* their numbers, with commas */
    struct import_fees fees;
    struct slice
        unbooked_fees; /* their column; the balances must prove that amounts include them */
};

/* The first value of a column that casts doubt on the reading. */
struct import_clue {
    size_t column;
    uint64_t line; /* 0: there is none */
    struct slice value;
};

struct import_job {
    struct ledger_session *session;
    const char *name; /* of the input */
    struct slice id_prefix, currency, opening_balance, closing_balance;
    int decimals;                                     /* of new accounts; -1: the usual ones */
    struct import_account *account, *counter_account; /* of a statement; NULL: not given */
    struct import_forms forms;
    struct import_reader reader;
    struct import_job **files; /* owned; not NULL: it reads nothing, but joins these (join.c) */
    size_t file_count;
    bool is_one_of_several; /* it is among the `files` of another job */

    struct bytesmap accounts_by_id;
    struct import_account **accounts;
    size_t account_count, account_cap;
    struct import_sorter *movements; /* by id */
    struct import_sorter *transfers; /* oldest first */
    uint8_t *is_there;               /* a bit for each of those: the ledger has it already */

    struct import_load *load;   /* NULL: the transfers go by calls */
    struct import_trace *trace; /* of a run that goes by calls, from its trial on */
    uint64_t draft;             /* that its calls name; 0: none */
    uint64_t stopped_load; /* the version of the marker that a load has left; 0: there is none */
    uint64_t as_of;        /* the cluster's time at the last look at the marker */
    bool is_overtaken;     /* another command may have opened accounts since their look-up */
    bool forces_seal;      /* also of accounts that end beyond a bound */

    uint64_t refused, empty_rows, transfer_count, new_count, written, opened, sealed;
    uint64_t refused_as_live;  /* those of `refused` whose account is not importing */
    uint64_t refused_by_draft; /* those that conflict with an import which is not sealed */
    uint64_t unsealed;         /* the ledger's accounts that are importing after --seal */
    struct slice unsealed_ids[IMPORT_ACCOUNTS_SHOWN_MAX]; /* the first of those */
    uint64_t first_ms, last_ms;
    uint64_t unselected_rows;
    struct import_choice *choices; /* which the user must make (choices.h); NULL: none */
    bool has_opening;              /* among its transfers */
    bool has_closing;
    txn_amount closing; /* what the balance column implies for the time after the last row */
};

/* ---- job.c ---- */

/* It is added if it is new. NULL: no account can have that id. */
struct import_account *import_job_account(struct import_job *job, struct slice id);
/* Says what is wrong with a row, and counts it. Line 0 is the opening balance. */
void import_job_refuse(struct import_job *job, uint64_t line, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Says why the input cannot be read, and frees the sentence. Returns the exit code. */
int import_job_fail_take(const struct import_job *job, struct buf *error);
/* CMD_OK, unless a signal has come. */
int import_job_check_signals(const struct import_job *job);
/* Until *done. After a signal, all calls are answered FAILED. */
void import_job_wait(const struct import_job *job, const bool *done);
void import_job_submit(const struct import_job *job, struct ledger_request request,
                       ledger_done_fn *done, void *ctx);
/* Says why a call has failed, unless `*exit_code` tells of an earlier one, and sets that. */
void import_job_note_failure(const struct import_job *job, const struct ledger_reply *reply,
                             int *exit_code);
/* Calls `take` for each row of a pass, until it returns something other than CMD_OK. */
typedef int import_row_fn(void *ctx, const struct import_row *row, struct slice wrong);
int import_job_read_rows(struct import_job *job, const char *verb, import_row_fn *take, void *ctx);
/* Likewise for the transfers, oldest first. They are numbered from 0. */
typedef int import_transfer_fn(void *ctx, const struct import_transfer *transfer, uint64_t number);
int import_job_each_transfer(const struct import_job *job, import_transfer_fn *take, void *ctx);
bool import_job_is_there(const struct import_job *job, uint64_t number); /* after the trial */
void import_job_done(struct import_job *job);

/* A line of a joint job names a file too, and sorts as that file's rows do. */
struct import_origin {
    const struct import_job *file;
    size_t index; /* of the file */
    uint64_t line;
};

uint64_t import_job_joint_line(const struct import_job *job, uint64_t line); /* of its last file */
struct import_origin import_job_origin(const struct import_job *job, uint64_t line); /* any job */

/* ---- the steps ---- */

int import_survey(struct import_job *job);                     /* survey.c */
int import_find_accounts(struct import_job *job);              /* load.c */
int import_read_movements(struct import_job *job);             /* movements.c */
int import_make_transfers(struct import_job *job);             /* transfers.c */
int import_check_balances(struct import_job *job);             /* transfers.c */
int import_judge_transfers(struct import_job *job);            /* load.c */
int import_check_openings(struct import_job *job);             /* summaries.c */
int import_book_transfers(struct import_job *job);             /* load.c */
int import_seal_accounts(struct import_job *job, bool forced); /* accounts.c */
void import_forget_load(struct import_job *job);               /* load.c */

/* ---- accounts.c and batches.c, for load.c ---- */

int import_look_up_accounts(struct import_job *job);
/* Forgets what the transfers have added. It fails if an account now has another currency. */
int import_look_up_accounts_again(struct import_job *job);
int import_try_transfers(struct import_job *job);
int import_count_as_new(struct import_job *job); /* in place of the trial */
int import_open_accounts(struct import_job *job);
int import_write_transfers(struct import_job *job);

/* ---- trace.c, for load.c and restated.c ---- */

/* The trial. It waits for unfinished imports of the same accounts, and fails if one stays. */
int import_try_in_turn(struct import_job *job);
/* After the trial: whether an unfinished run had set out to write this transfer. */
bool import_is_resumed(const struct import_job *job, uint64_t number);
int import_begin_trace(struct import_job *job); /* before the first account is opened */
int import_end_trace(struct import_job *job);   /* once the ledger has all transfers */

/* ---- join.c and restated.c ---- */

int import_join_file(struct import_job *job);       /* its last one, whose balances are checked */
int import_join_transfers(struct import_job *job);  /* after all files */
int import_check_closings(struct import_job *job);  /* of any job, after the trial */
int import_check_restating(struct import_job *job); /* likewise */

/* ---- closing.c: of one file, after the trial ---- */

/* Whether its account ends as its last row and --closing-balance say. */
int import_check_closing(const struct import_job *file);
/* After the writes, of all its files: another import may have booked since the look-up. */
int import_confirm_closings(struct import_job *job);
bool import_has_checked_balances(const struct import_job *job); /* of all its files */

/* ---- report.c ---- */

void import_report_layout(const struct import_job *job);
void import_append_shell_word(struct buf *out, struct slice word); /* after a blank */
/* Before anything is written: refuses to seal an account that would end beyond a bound. */
int import_check_bounds(const struct import_job *job);
void import_report_result(const struct import_job *job, bool is_dry_run);

/* ---- records.c: what the sorters hold ---- */

/* What one row says. */
struct import_movement {
    struct slice id; /* if it is made up, it lacks the number among equal rows */
    bool is_id_made_up, has_balance;
    uint64_t line, time_ms;
    struct import_account *account; /* it gets the amount */
    struct import_account *other;   /* it pays the amount; NULL: the row is a leg */
    txn_amount amount, balance;
    struct slice data;
    txn_amount fee;        /* `other` pays it too, to the account of the fees */
    uint64_t day_start_ms; /* 0: the row has a time */
    bool is_opening;       /* the amount is the balance with which `account` begins */
};

struct import_transfer {
    uint64_t line; /* of its first row */
    bool has_balance;
    txn_amount balance; /* of its first leg's account, after it */
    struct ledger_transfer content;
    struct import_account *const *accounts; /* of its legs */
    uint64_t day_start_ms;                  /* 0: its row has a time */
    bool is_opening;                        /* of its first leg's account */
};

/* These two replace what `out` holds. */
void import_movement_encode(const struct import_job *job, const struct import_movement *movement,
                            struct buf *out);
void import_transfer_encode(const struct import_job *job, const struct import_transfer *transfer,
                            struct buf *out);
/* It borrows from the record. */
struct import_movement import_movement_decode(const struct import_job *job, struct slice record);
/* One block with a copy of everything, for memory_free. */
struct import_transfer *import_transfer_decode(const struct import_job *job, struct slice record);

/* ---- totals.c ---- */

/* Each transfer of the job that reports, once, except for opening balances. */
void import_totals_count(struct import_job *job, const struct import_transfer *transfer);
void import_totals_append(const struct import_job *job, struct buf *out);
void import_totals_add_json(const struct import_job *job, cJSON *object);

/* ---- survey.c ---- */

/* False: the field is no amount. A number of JSON has a decimal point, whatever the file has. */
bool import_row_number(const struct import_row *row, enum import_role role,
                       struct import_number *ret_number);
bool import_row_is_json_number(const struct import_row *row, enum import_role role);
/* What the column `direction` says: -1 for a debit, 1 for a credit, and otherwise 0. */
int import_row_direction(const struct import_row *row);
int import_direction_of(struct slice word);

#endif
