/* What the files behind flotilla.h share. Threads: the connection's. */
#ifndef FLOTILLA_RPC_LIBRARY_INTERNAL_H
#define FLOTILLA_RPC_LIBRARY_INTERNAL_H

#include "base/prng.h"
#include "clients/c/client.h"
#include "clients/c/flotilla.h"
#include "clients/c/lease_caller.h"
#include "clients/c/question_caller.h"
#include "router/watch.h"

/* A report is made in the arena that the former one does not use: a call's arguments may lie there.
 */
struct library_reports {
    enum flotilla_code code;
    struct flotilla_report last;
    struct arena arenas[2];
    unsigned used; /* index of the last one's arena */
    /* Of the transaction whose request id the last one names, or NULL. It is set when the program
     * looks, since that may store the id. */
    bool *id_is_fixed;
};

struct flotilla {
    struct buf addresses, standby_addresses; /* as configured, with a zero byte */
    struct kv_standby *standby;              /* NULL: there is none */
    struct rpc_task move;                    /* follows a switch */
    struct watch_client *watch;              /* at a router; NULL: none is under way */
    struct library_route_config route;
    struct rpc_loop *loop;
    struct library_client *client;
    struct library_renewer *renewer;
    struct library_lease_caller leases;
    struct library_question_caller questions;
    struct ledger_client *ledgers;
    struct library_reports reports;
    struct prng prng;
};

static inline struct slice library_slice(struct flotilla_bytes bytes) {
    return slice_make(bytes.data, bytes.len);
}

static inline struct flotilla_bytes library_bytes(struct slice slice) {
    return (struct flotilla_bytes){slice.data, slice.len};
}

/* ---- arguments.c ---- */
/* Copies a struct that begins with its size, from a program that may be older or newer than the
 * library, into `own`, which is zeroed. `given` may be NULL. Returns what is wrong, or NULL. */
const char *library_copy_sized(void *own, size_t own_size, const void *given);
/* Of a plain call; 0 is the default. */
uint64_t library_timeout_us(uint32_t timeout_ms);
/* The end of a prefix is put into `storage`. */
struct router_interval library_interval(const struct flotilla_interval *interval,
                                        struct buf *storage);
/* It may borrow from `storage`. Without an end that the flags allow, it is invalid. */
struct txn_op library_clear_op(const struct flotilla_interval *interval, unsigned flags,
                               struct buf *storage);
struct txn_op library_add_op(struct flotilla_bytes key, int64_t delta,
                             const struct flotilla_bounds *bounds);
/* A `ttl_ms` of 0 would keep the key, so it becomes one that the checks refuse. */
struct txn_op library_op_with_ttl(enum txn_op_kind kind, struct flotilla_bytes key,
                                  struct flotilla_bytes value, uint64_t ttl_ms);
/* `expiry` may be NULL. */
struct txn_op library_op_with_expiry(struct txn_op op, const struct flotilla_expiry *expiry);
/* These two fill in their last argument, which borrows. They return what is wrong, or NULL. */
const char *library_add_op_with(struct flotilla_bytes key, const char *delta,
                                const struct flotilla_add_options *options, struct txn_op *op);
const char *library_confirmation(int64_t hold, const char *keep_amount,
                                 struct router_hold_end *end);

/* ---- report.c: each of the first three replaces the last report, and returns its code ---- */
enum flotilla_code library_report(struct flotilla *db, const struct router_txn_view *view);
enum flotilla_code library_report_text(struct flotilla *db, enum flotilla_code code,
                                       struct slice text);
enum flotilla_code library_report_invalid(struct flotilla *db, const char *text);
enum flotilla_code library_report_inexact(struct flotilla *db);
/* No further attempt follows one that has failed with `code` and has changed nothing. Where an
 * interruption is the reason, the last report says so, and the code is INTERRUPTED. */
enum flotilla_code library_report_given_up(struct flotilla *db, enum flotilla_code code);
/* Adds to the last report whether a server has ended the call, if that is INVALID for `reason`. */
void library_report_ending(struct flotilla *db, enum reason reason);
/* What the code of a plain request means. */
enum flotilla_code library_code(enum router_code code);
enum flotilla_refusal library_refusal(enum txn_result result);
struct arena *library_report_arena(struct flotilla *db); /* of the last report */
struct flotilla_bytes library_copy_terminated(struct arena *arena, struct slice bytes);
const char *library_amount_text(struct arena *arena, txn_amount amount);

/* ---- read.c ---- */
void library_set_row_deadline(struct flotilla_row *row, uint64_t deadline_ms);
/* Hands the rows of a page to a program. False: it wants no more. */
bool library_deliver_rows(const struct router_reply *page, flotilla_row_fn *each, void *ctx);

/* ---- tuple.c ---- */
/* Whether this is the end of the empty tuple's `prefix`. */
bool library_is_behind_all_tuples(struct flotilla_bytes end);

/* ---- write.c ---- */
bool library_check_command(struct flotilla *db, const struct txn_command *command); /* or reports */
/* Gives the command its request id, which is `fresh` by default, or else fills in `ret_once`, whose
 * key is empty otherwise. Both borrow. False: the command or the options are wrong, as reported. */
bool library_identify_write(struct flotilla *db, const struct flotilla_write_options *options,
                            const char *fresh, struct txn_command *command,
                            struct router_once *ret_once);
/* Lets the operations consent in a copy, `ops`, since the program may use its command again. */
void library_consent(struct txn_command *command, struct buf *ops);
enum flotilla_code library_report_write(struct flotilla *db, const struct txn_command *command,
                                        const struct router_reply *reply);

/* ---- leases.c ---- */
/* Reports the last call of `db->leases`. */
enum flotilla_code library_report_lease(struct flotilla *db, const struct lease_request *request,
                                        enum router_code code);

/* ---- command.c ---- */
/* Borrows from the command, until that changes. NULL is an empty command. `ret_ends` gets the holds
 * that it ends, or NULL; without `ret_ends` it must end none. False: it is wrong, as reported. */
bool library_command_view(struct flotilla *db, const struct flotilla_command *command,
                          struct txn_command *ret_view, const struct router_hold_ends **ret_ends);

#endif
