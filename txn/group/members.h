/* What a range does with the members of a group (group.h). Any status but OK is a failure of the
 * engine. Private to txn/. */
#ifndef FLOTILLA_TXN_GROUP_MEMBERS_H
#define FLOTILLA_TXN_GROUP_MEMBERS_H

#include "txn/evaluation.h"
#include "txn/group/group.h"
#include "txn/locks/member_writes.h"

struct group_write {
    struct txn_member_write write;
    struct group_write *next;
};

struct group_request {
    struct txn_member_request request;
    struct group_request *next;
};

/* A key of a prewrite, as the members so far leave it. */
struct group_key {
    struct txn_overlay_key *stored;
    bool exclusive;                 /* some operation on it is no escrow add */
    bool wide, journals;            /* some add to it is, and does */
    bool blocked;                   /* for operations, by another transaction's lock */
    bool has_guards, blocks_guards; /* some guard names it; another transaction may write it */
    bool guarded;                   /* a member that is accepted counts on its value */
    struct txn_adds others, own; /* unless exclusive: the adds of other transactions, and of this */
    struct group_write *first_write, *last_write;
    struct group_request *requests; /* that are anchored here */
};

/* It lies in the evaluation's arena. */
struct txn_group_keys {
    uint32_t count;
    struct group_key *keys;
    struct group_key **of_op, **of_guard;
};

/* Walks over the shares of a prewrite, each as a command. */
struct txn_share_walk {
    const struct txn_command *prewrite;
    struct decoder shares;
    struct txn_share share;
    struct txn_command command;
    uint32_t first_op, first_guard; /* of the share, in the prewrite */
};

static inline struct txn_share_walk txn_share_walk_make(const struct txn_command *prewrite) {
    return (struct txn_share_walk){.prewrite = prewrite,
                                   .shares = decoder_make(prewrite->part->shares)};
}

static inline bool txn_share_walk_next(struct txn_share_walk *walk) {
    const struct txn_command *prewrite = walk->prewrite;
    struct txn_command *command = &walk->command;
    walk->first_op += command->op_count;
    walk->first_guard += command->guard_count;
    if (!txn_share_next(&walk->shares, prewrite->part->members, &walk->share)) return false;
    *command = (struct txn_command){.request_id = walk->share.request_id,
                                    .commit_ts = prewrite->commit_ts,
                                    .guard_count = txn_share_guard_count(&walk->share),
                                    .op_count = txn_share_op_count(&walk->share)};
    if (command->guard_count > 0) command->guards = prewrite->guards + walk->first_guard;
    if (command->op_count > 0) command->ops = prewrite->ops + walk->first_op;
    return true;
}

/* Whether the share's range keeps the record of its request. */
static inline bool txn_share_is_anchored(const struct txn_command *share) {
    return txn_is_idempotent(share) && (share->op_count > 0 || txn_command_is_attempt(share));
}

/* ---- keys.c ---- */
/* The outcome becomes LOCKED if the part waits for one of them. */
struct txn_group_keys txn_group_find_keys(struct txn_evaluation *eval);
/* Takes the locks, each like `lock`. */
void txn_group_lock_keys(const struct txn_evaluation *eval, const struct txn_group_keys *keys,
                         struct txn_lock lock);

/* ---- judge.c ---- */
/* The verdicts become the detail of the outcome. */
enum status txn_group_judge(struct txn_evaluation *eval,
                            const struct txn_group_keys *keys) MUST_CHECK;

/* ---- commit.c ---- */
/* Reads eval->decision. One that is malformed counts as none. */
void txn_group_take_decision(struct txn_evaluation *eval, struct slice bytes, uint64_t commit_ts);
/* Whether eval->decision says what becomes of a lock that has members. */
bool txn_group_can_commit(const struct txn_evaluation *eval, const struct txn_lock *lock,
                          uint64_t commit_ts);
/* Replaces such a lock by the versions and the request record of those that it has decided. */
enum status txn_group_commit_lock(struct txn_evaluation *eval, const struct txn_lock *lock,
                                  uint64_t commit_ts) MUST_CHECK;

#endif
