/* A transaction that has several clients, its members (txn/group/group.h). It passes through the
 * same states as any other, and has no `client`. Private to router/coordinator/.
 *
 * A member that the decision leaves out, or whose group is rolled back, waits for another group or
 * goes alone. Only a lone write waits for locks of every kind, and hears of failures. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_GROUP_H
#define FLOTILLA_ROUTER_COORDINATOR_GROUP_H

#include "router/coordinator/transaction.h"
#include "txn/group/group.h"

/* It lies in the arena of its transaction. */
struct router_group {
    uint32_t members;
    struct slice decision; /* empty: it is not known to be committed */
    /* ---- of an owner ---- */
    struct coordinator_client **clients; /* by member; NULL: that one is gone */
    uint32_t client_count;
    void (*on_empty)(struct router_transaction *transaction); /* its last client has left */
    struct txn_decision fates;                                /* decoded; no members: it was not */
    uint64_t deadline_us;                                     /* of its prewrites */
};

/* ---- group_cut.c ---- */
/* Makes the lane's first writes the members of a new transaction, and makes its participants.
 * False: none was fit, and they go alone. The lane may be gone afterwards. */
bool coordinator_group_cut(struct router_transaction *transaction, struct router_lane *lane);

/* ---- group.c ---- */
/* The write leaves its lane and its group, if it has any. It has no transaction of its own. */
void coordinator_member_leave(struct coordinator_client *client);
/* For one attempt. */
void coordinator_member_go_alone(struct coordinator_client *client, enum router_alone_cause cause);
/* Adds what a question has because it is a group's. */
void coordinator_group_fill(const struct participant *participant, struct txn_part *header);
/* Whether the part waits for a lock on the key. */
bool coordinator_group_waits_for(const struct participant *participant, struct slice key);
/* Takes the shares that name the key out of the part; empty: all of them. False: there is none. */
bool coordinator_group_withdraw(struct participant *participant, struct slice key);
/* The prewrite has not got that key. From now on it leaves out the members whose keys are locked.
 * False, and nothing changes: all members need the key. */
bool coordinator_group_stop_waiting(struct participant *participant, struct slice key);
/* A lock for update has refused the part. The members that write its key will sleep. */
void coordinator_group_note_claim(const struct participant *participant,
                                  const struct txn_lock *lock);
/* The group rolls back for a lock on a key that all members need. They will sleep. */
void coordinator_group_give_way(const struct router_transaction *transaction,
                                const struct txn_lock *lock);
/* Likewise for a group that may wait at the leader. False: it waits on. */
bool coordinator_group_give_up_place(struct participant *participant, const struct txn_lock *lock);
/* A range has said that the transaction is a group of so many, or has told its decision. With 0 and
 * an empty one, nothing happens. */
void coordinator_group_learn(struct router_transaction *transaction, uint32_t members,
                             struct slice decision);
/* When all parts are locked. False: their verdicts are malformed. */
bool coordinator_group_decide(struct router_transaction *transaction);
/* Tells the members what is decided, if anything is. */
void coordinator_group_answer(struct router_transaction *transaction);
/* The outcome is final, and what the members that are left have locked is being released. */
void coordinator_group_give_back(struct router_transaction *transaction);
/* The transaction ends early. Members that it has left out go alone, and the others hear UNKNOWN
 * at their deadlines. */
void coordinator_group_abandon(struct router_transaction *transaction);

#endif
