/* The clients of one ledger, and the judge of what they leave and are told. They drive the
 * product's ledger/, and outlive a cluster. */
#ifndef FLOTILLA_TESTS_SIM_LEDGER_BOOKS_H
#define FLOTILLA_TESTS_SIM_LEDGER_BOOKS_H

#include "tests/sim/backup/site.h"

struct books;

struct books *books_new(void);
void books_free(struct books *books);

/* Starts clients, and an expirer for each node. */
void books_start(struct books *books, struct site *site);
/* Some calls go to this standby first. NULL: no further call does. */
void books_try_standby(struct books *books, struct site *standby);
bool books_await_standby(const struct books *books); /* a call to it is under way */
/* No new call begins. Unless the clients give up, they repeat theirs until they are answered. */
void books_stop(struct books *books, bool gives_up);
bool books_are_idle(const struct books *books);
/* Makes a pending transfer that nobody posts or voids. */
void books_leave_pending(struct books *books, uint64_t timeout_ms);
/* Asks for every account's whole statement, and for the reports of the whole ledger. */
void books_read_all(struct books *books);
/* The cluster must be at rest. Replays its history, and judges all that it has answered. */
void books_judge(struct books *books);
/* Whether that history has ended all pending transfers whose deadline is at most `moment_ms`. */
bool books_have_expired(const struct books *books, uint64_t moment_ms);
/* Goes on in another cluster, which has what the judged one had at `at_ts`. Every call that writes
 * is repeated there, among new ones. */
void books_move(struct books *books, struct site *site, uint64_t at_ts);

void books_count(const struct books *books, struct sim_life *life); /* of the judged history */
uint64_t books_call_count(const struct books *books);
uint64_t books_history_bytes(const struct books *books);

/* A key to split or merge at: any of a ledger's rows, or an entry. */
void books_cut(struct sim *sim, struct buf *key);

#endif
