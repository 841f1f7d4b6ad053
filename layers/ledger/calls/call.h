/* One call of ledger.h, and the steps that all kinds share. Folder-private. A call has one request
 * under way, or one round of reports/journals.h. Any function that sends or answers may free the
 * call, so it is the last of its step.
 */
#ifndef FLOTILLA_LEDGER_CALLS_CALL_H
#define FLOTILLA_LEDGER_CALLS_CALL_H

#include "layers/ledger/calls/memory.h"
#include "router/statement.h"

typedef void ledger_step_fn(struct ledger_call *call);
typedef void ledger_reply_fn(struct ledger_call *call, const struct router_reply *reply);

struct ledger_call {
    struct ledger_env env;
    const struct ledger_request *request;
    ledger_done_fn *done;
    void *ctx;
    struct arena arena;
    void *state; /* of its kind, in the arena */
    struct ledger_reply reply;
    uint64_t as_of;     /* of the last read */
    uint64_t asked_us;  /* when the request under way was sent */
    uint32_t key_count; /* of that request */
    uint32_t writes;    /* so far */
    bool is_admitted;
    bool only_reads;
    /* It goes on during an operator's pause. Each get then leaves the marker's row in `pause`,
     * whose version is 0 otherwise. The call itself guards that version in its writes. */
    bool passes_pause;
    struct range_row pause;
    bool is_waiting;      /* for the reply to a request */
    bool has_met_primary; /* one of its writes was done or refused */
    /* A standby serves reads from the past. A call that is meant to write sets this if its answer
     * may rest on rows that have changed since. Unless it has met a primary, it then first makes
     * sure that the cluster takes writes, and reads again with this step. */
    ledger_step_fn *read_again;
    ledger_reply_fn *then, *after_get, *after_scan, *after_write;
    uint32_t marker_guard; /* its index in the write under way, if call.c has added it */
    /* Not NULL: it gets the next reply if that is DENIED or INVALID, as a standby's refusal is. */
    ledger_reply_fn *if_rejected;
    struct router_request *scan;   /* to be sent once the marker has been read; NULL: none */
    struct router_statement *page; /* of a journal; NULL: none has been begun */
    ledger_step_fn *after_page, *after_pause;
    struct ledger_locks *locks;   /* its requests go through them while they are active; or NULL */
    struct ledger_report *report; /* reports/report.h */
    struct ledger_records *records; /* reports/records.h */
};

/* Its answer frees it. */
struct ledger_call *ledger_call_new(const struct ledger_env *env,
                                    const struct ledger_request *request, ledger_done_fn *done,
                                    void *ctx);

/* A zeroed `state` of that type. */
#define LEDGER_CALL_STATE(call, type) \
    ((type *)((call)->state = memset(arena_alloc(&(call)->arena, sizeof(type)), 0, sizeof(type))))
/* For "%.*s". */
#define LEDGER_TEXT(slice) (int)(slice).len, (const char *)(slice).data

/* ---- answers ---- */

void ledger_call_answer(struct ledger_call *call, enum ledger_result result);
void ledger_call_refuse(struct ledger_call *call, enum ledger_result result, const char *format,
                        ...) __attribute__((format(printf, 3, 4)));
void ledger_call_fail(struct ledger_call *call, const struct router_reply *failure);
void ledger_call_decline(struct ledger_call *call, struct ledger_decline decline);
void ledger_call_lacks_account(struct ledger_call *call); /* the one of the request's `id` */
void ledger_call_paused(struct ledger_call *call);        /* the ledger has a marker (marker.h) */
void ledger_call_damaged(struct ledger_call *call, const char *what, struct slice id);
/* Puts one into the reply. The history is valid as long as the call. */
struct ledger_history *ledger_call_tell_record(struct ledger_call *call,
                                               const struct ledger_record *record);
struct ledger_account *ledger_call_tell_account(struct ledger_call *call,
                                                const struct ledger_terms *terms,
                                                struct slice data);
struct slice ledger_decline_text(struct arena *arena, const struct ledger_decline *decline);

/* ---- keys, in the call's arena ---- */

struct slice ledger_call_key(struct ledger_call *call, struct ledger_key key);
struct slice ledger_account_key(struct ledger_call *call, enum ledger_row row,
                                struct slice account);
struct slice ledger_transfer_key(struct ledger_call *call, enum ledger_row row, struct slice hash);

/* ---- requests. `then` gets a reply that is OK. Any other ends the call, and so does a pause.
 * But a call that only reads goes on while the books are whole. ---- */

#define LEDGER_NEW_SNAPSHOT RANGE_AT_NOW

/* The reply has a row for each key. `at` is LEDGER_NEW_SNAPSHOT, or an earlier `as_of`. */
void ledger_call_get(struct ledger_call *call, uint64_t at, const struct slice *keys,
                     uint32_t count, ledger_reply_fn *then);
/* For a guess: it takes no snapshot, and does not look for a pause. */
void ledger_call_peek(struct ledger_call *call, const struct slice *keys, uint32_t count,
                      ledger_reply_fn *then);
void ledger_call_scan(struct ledger_call *call, uint64_t at, struct ledger_span span,
                      uint32_t row_limit, ledger_reply_fn *then);
/* Asserts invariants.h. The call fails instead if too many of its writes have been overtaken. */
void ledger_call_write(struct ledger_call *call, struct txn_command command, ledger_reply_fn *then);
/* `then` finds it in `call->page`. */
void ledger_call_read_journal(struct ledger_call *call, const struct router_statement_request *page,
                              ledger_step_fn *then);

/* These decode a row that exists, into the call's arena. False: the call is answered. */
bool ledger_call_take_terms(struct ledger_call *call, const struct range_row *row,
                            struct slice account, struct ledger_terms *ret_terms);
bool ledger_call_take_record(struct ledger_call *call, const struct range_row *row, struct slice id,
                             struct ledger_record *ret_record);
/* Likewise, but the row may be absent: an end is then NULL, and a counter 0. */
bool ledger_call_take_end(struct ledger_call *call, const struct range_row *row, struct slice id,
                          const struct ledger_end **ret_end);
bool ledger_call_take_counter(struct ledger_call *call, const struct range_row *row,
                              struct slice id, txn_amount *ret_amount);

/* ---- the first steps ---- */

void ledger_open_begin(struct ledger_call *call);         /* accounts.c */
void ledger_update_begin(struct ledger_call *call);       /* accounts.c */
void ledger_get_account_begin(struct ledger_call *call);  /* balances.c */
void ledger_redact_begin(struct ledger_call *call);       /* redact.c */
void ledger_transfer_begin(struct ledger_call *call);     /* transfer.c */
void ledger_void_begin(struct ledger_call *call);         /* void.c */
void ledger_get_transfer_begin(struct ledger_call *call); /* history.c */
void ledger_statement_begin(struct ledger_call *call);    /* statement.c */
void ledger_import_begin(struct ledger_call *call);       /* import.c */
void ledger_archive_begin(struct ledger_call *call);      /* archive.c */
/* reports/: */
void ledger_list_accounts_begin(struct ledger_call *call); /* also of a trial balance */
void ledger_list_changes_begin(struct ledger_call *call);
void ledger_list_pending_begin(struct ledger_call *call);
void ledger_list_transfers_begin(struct ledger_call *call);

#endif
