/* A batch is a transaction for several writes, its members (txn/group/group.h). It passes through
 * the same states as any other, and has no `client`. Private to router/coordinator/.
 *
 * A member that the decision leaves out, or whose batch is rolled back, waits for another batch or
 * commits unbatched. Only an unbatched write waits for locks of every kind, and hears of
 * failures. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_BATCH_H
#define FLOTILLA_ROUTER_COORDINATOR_BATCH_H

#include "router/coordinator/internal.h"
#include "txn/group/group.h"

/* It lies in the arena of its transaction. */
struct router_batch {
    uint32_t members;
    struct slice decision; /* empty: it is not known to be committed */
    /* ---- of an owner ---- */
    struct coordinator_client **clients; /* by member; NULL: that one is gone */
    uint32_t client_count;
    void (*on_empty)(struct router_transaction *transaction); /* its last client has left */
    struct txn_decision outcomes;                             /* decoded; no members: it was not */
    uint64_t deadline_us;                                     /* of its prewrites */
};

/* ---- cut.c ---- */
/* Makes the batch queue's first writes the members of a new transaction, and makes its
 * participants. False: none was fit, and they commit unbatched. The batch queue may be gone
 * afterwards. */
bool coordinator_batch_cut(struct router_transaction *transaction,
                           struct router_batch_queue *queue);

/* ---- batch.c ---- */
/* The write, which is not COMMITTING, leaves its queue and its batch, if it has any. */
void coordinator_member_leave(struct coordinator_client *client);
/* For one attempt. */
void coordinator_member_unbatch(struct coordinator_client *client,
                                enum router_unbatched_cause cause);
/* Adds what a request has because it is a batch's. */
void coordinator_batch_fill(const struct participant *participant, struct txn_part *header);
/* Whether the participant waits for a lock on the key. */
bool coordinator_batch_waits_for(const struct participant *participant, struct slice key);
/* Takes the shares that name the key out of the participant; empty: all of them. False: there is
 * none. */
bool coordinator_batch_withdraw(struct participant *participant, struct slice key);
/* The prewrite has not got that key. From now on it leaves out the members whose keys are locked.
 * False, and nothing changes: all members need the key. */
bool coordinator_batch_stop_waiting(struct participant *participant, struct slice key);
/* A lock for update has refused the participant. The members that write its key will park. */
void coordinator_batch_note_claim(const struct participant *participant,
                                  const struct txn_lock *lock);
/* The batch rolls back for a lock on a key that all members need. They will park. */
void coordinator_batch_give_way(const struct router_transaction *transaction,
                                const struct txn_lock *lock);
/* Likewise for a batch that may wait at the leader. False: it waits on. */
bool coordinator_batch_give_up_place(struct participant *participant, const struct txn_lock *lock);
/* A range has said that the transaction is a batch of so many, or has told its decision. With 0 and
 * an empty one, nothing happens. */
void coordinator_batch_learn(struct router_transaction *transaction, uint32_t members,
                             struct slice decision);
/* When all participants are locked. False: their votes are malformed. */
bool coordinator_batch_decide(struct router_transaction *transaction);
/* Tells the members what is decided, if anything is. */
void coordinator_batch_answer(struct router_transaction *transaction);
/* The outcome is final, and what the members that are left have locked is being released. */
void coordinator_batch_give_back(struct router_transaction *transaction);
/* The transaction ends early. Members that it has left out commit unbatched, and the others hear
 * UNKNOWN at their deadlines. */
void coordinator_batch_abandon(struct router_transaction *transaction);

#endif
