/* An ordered set of locks, each of whose subtrees knows its lowest timestamp. The table (locks.c)
 * keeps every lock in up to three of them. Every search is logarithmic. Folder-private. */
#ifndef FLOTILLA_TXN_LOCK_INDEX_H
#define FLOTILLA_TXN_LOCK_INDEX_H

#include "base/containers/list.h"
#include "base/containers/tree.h"
#include "txn/locks/locks.h"

/* A lock's place in one index. */
struct txn_lock_node {
    struct tree_node node;
    const struct txn_lock *lock;
    uint64_t lowest_ts; /* of its subtree */
};

static inline struct txn_lock_node *txn_lock_node_of(const struct tree_node *node) {
    return CONTAINER_OF(node, struct txn_lock_node, node);
}

/* The `summarize` of an index, or a part of it. */
bool txn_lock_node_summarize(struct tree_node *node);

/* What a search looks for. With `subtree` it says whether any lock at or below the node is wanted,
 * by the node's summary; otherwise whether the node's own lock is. */
struct txn_lock_test {
    bool (*passes)(const struct txn_lock_node *node, bool subtree, const void *ctx);
    const void *ctx;
};

/* Locks with a timestamp of at most *ts, which is borrowed. */
struct txn_lock_test txn_lock_test_since(const uint64_t *ts);

/* The first lock from the place of `from` on. NULL: there is none. */
const struct txn_lock *txn_lock_index_from(const struct tree *index, const struct txn_lock *from);
/* The first lock that passes, from the place of `from` on. NULL: there is none. */
const struct txn_lock *txn_lock_index_first(const struct tree *index, const struct txn_lock *from,
                                            struct txn_lock_test test);
/* The last one before the place of `behind`; NULL stands for the end of the index. */
const struct txn_lock *txn_lock_index_last(const struct tree *index, const struct txn_lock *behind,
                                           struct txn_lock_test test);

/* Visits single nodes and whole subtrees, which together hold each lock of [from, behind) once. */
typedef void txn_lock_fold_fn(void *ctx, const struct txn_lock_node *node, bool subtree);
void txn_lock_index_fold(const struct tree *index, const struct txn_lock *from,
                         const struct txn_lock *behind, txn_lock_fold_fn *visit, void *ctx);

#endif
