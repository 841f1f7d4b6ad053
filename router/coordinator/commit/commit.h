/* Two-phase commit, for one write or for a batch, and the recovery of other routers' transactions.
 * state.h has the life of a transaction. Private to router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_COMMIT_H
#define FLOTILLA_ROUTER_COORDINATOR_COMMIT_H

#include "router/coordinator/internal.h"

/* ---- transaction.c; a function that moves a transaction on may free it ---- */
struct router_transaction *coordinator_new(struct router_coordinator *coordinator,
                                           const struct txn_id *id, enum coordinator_role role);
void coordinator_end(struct router_transaction *transaction); /* frees it; no question is open */
void coordinator_prewrite(struct router_transaction *transaction, enum coordinator_state state);
void coordinator_give_up(struct router_transaction *transaction); /* withdraws its questions */
void coordinator_decide(struct router_transaction *transaction);  /* by the answers so far */
void coordinator_resume(struct router_transaction *transaction);  /* from a state that lingers */
void coordinator_keep_numbers(struct participant *participant, const struct txn_outcome *outcome);
void coordinator_set_committed(struct router_transaction *transaction, uint64_t commit_ts);
/* An estimate of the oracle's time; 0: there is none yet. */
uint64_t coordinator_oracle_ts(const struct router_coordinator *coordinator);

/* ---- recovery.c ---- */
/* A lock has stood in the way for long: its transaction is finished, unless that is alive. */
void coordinator_recover(struct router_coordinator *coordinator, const struct txn_lock *lock);
void coordinator_on_checked(struct participant *participant, const struct router_reply *reply);

/* ---- linger.c ---- */
void coordinator_linger(struct router_transaction *transaction); /* resumes it now or soon */
void coordinator_linger_alarm(struct router_alarm *alarm);
void coordinator_linger_suspend(struct router_coordinator *coordinator); /* a lock is waited for */

/* ---- stall.c ---- */
/* Before the prewrites. True: a range is known to be stalled, so the attempt is given up from the
 * start, and all participants but the anchor's are HOLD_NEVER. */
bool coordinator_watch_for_stalls(struct router_transaction *transaction);

/* ---- heartbeat.c ---- */
/* Keeps the transaction's locks alive until it is stopped, which may be done more than once. */
void coordinator_heartbeat_start(struct router_transaction *transaction);
void coordinator_heartbeat_stop(struct router_transaction *transaction);

/* ---- intervals.c, transaction_cut.c ---- */
/* Whether the command stays within TXN_COMMAND_PARTS_MAX when it is cut. */
bool router_intervals_fit(const struct route_cache *cache, const struct txn_command *command);
/* Replaces the guards of one that fits by their pieces. Returns the guard that each came from. */
const uint32_t *router_intervals_cut(const struct route_cache *cache, struct arena *arena,
                                     struct txn_command *command);
/* The same for its clears and operations. NULL: it has no clear. */
const uint32_t *router_clears_cut(const struct route_cache *cache, struct arena *arena,
                                  struct txn_command *command);
/* Copies the encoded command and makes the participants. False: no range is known for
 * `ret_missing`, which lies in the transaction's arena. */
bool coordinator_cut(struct router_transaction *transaction, struct slice command,
                     const struct coordinator_large *large, struct slice *ret_missing);
/* Links the participants that share a range, and may have locks there. */
void coordinator_form_lines(struct router_transaction *transaction);

/* ---- answer.c ---- */
/* A prewrite is over: the clients that it was for give back their permits of its range. */
void coordinator_client_prewritten(const struct participant *participant,
                                   const struct router_call *prewrite,
                                   const struct router_reply *reply);
/* For a write that is COMMITTING. The caller gives it its next state. */
void coordinator_client_detach(struct coordinator_client *client);

/* The next three do nothing when the client is gone. */
/* The transaction ends without an outcome for the client, which hears UNKNOWN at its deadline. */
void coordinator_client_abandon(struct router_transaction *transaction);
/* Tells the outcome. Without one, of a commit, the client stays if its retry can find that. */
void coordinator_client_answer(struct router_transaction *transaction);
/* The client hears what stood in the way, or its write is tried again. */
void coordinator_client_give_back(struct router_transaction *transaction);

#endif
