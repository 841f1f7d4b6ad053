#include "txn/locks/lock_index.h"

#include "base/numbers.h"

enum direction { BACKWARD, FORWARD };

static uint64_t lowest_ts(const struct tree_node *node) {
    return node ? txn_lock_node_of(node)->lowest_ts : UINT64_MAX;
}

bool txn_lock_node_summarize(struct tree_node *node) {
    struct txn_lock_node *own = txn_lock_node_of(node);
    uint64_t before = own->lowest_ts;
    own->lowest_ts = min_u64(own->lock->ts, min_u64(lowest_ts(node->left), lowest_ts(node->right)));
    return own->lowest_ts != before;
}

static bool is_since(const struct txn_lock_node *node, bool subtree, const void *ctx) {
    return (subtree ? node->lowest_ts : node->lock->ts) <= *(const uint64_t *)ctx;
}

struct txn_lock_test txn_lock_test_since(const uint64_t *ts) {
    return (struct txn_lock_test){.passes = is_since, .ctx = ts};
}

/* `place` NULL: the end of the index. */
static bool is_before(const struct tree *index, const struct tree_node *node,
                      const struct txn_lock *place) {
    const struct txn_lock_node probe = {.lock = place};
    return !place || index->compare(node, &probe.node) < 0;
}

/* ---- searching ---- */

static bool passes(struct txn_lock_test test, const struct tree_node *node, bool subtree) {
    return node && test.passes(txn_lock_node_of(node), subtree, test.ctx);
}

static const struct tree_node *near_child(const struct tree_node *node, enum direction direction) {
    return direction == FORWARD ? node->left : node->right;
}

static const struct tree_node *far_child(const struct tree_node *node, enum direction direction) {
    return direction == FORWARD ? node->right : node->left;
}

/* On the way down to `place` it notes the nearest node beyond it that passes, or whose far subtree
 * does. In the second case a second descent finds the lock. */
static const struct txn_lock *search(const struct tree *index, const struct txn_lock *place,
                                     enum direction direction, struct txn_lock_test test) {
    const struct tree_node *node = index->root, *nearest = NULL;
    while (passes(test, node, true)) {
        bool beyond = is_before(index, node, place) == (direction == BACKWARD);
        if (beyond && (passes(test, node, false) || passes(test, far_child(node, direction), true)))
            nearest = node;
        node = beyond ? near_child(node, direction) : far_child(node, direction);
    }
    while (nearest && !passes(test, nearest, false)) {
        nearest = far_child(nearest, direction);
        while (nearest && passes(test, near_child(nearest, direction), true))
            nearest = near_child(nearest, direction);
    }
    return nearest ? txn_lock_node_of(nearest)->lock : NULL;
}

const struct txn_lock *txn_lock_index_from(const struct tree *index, const struct txn_lock *from) {
    const struct txn_lock_node probe = {.lock = from};
    const struct tree_node *node = tree_lower_bound(index, &probe.node);
    return node ? txn_lock_node_of(node)->lock : NULL;
}

const struct txn_lock *txn_lock_index_first(const struct tree *index, const struct txn_lock *from,
                                            struct txn_lock_test test) {
    return search(index, from, FORWARD, test);
}

const struct txn_lock *txn_lock_index_last(const struct tree *index, const struct txn_lock *behind,
                                           struct txn_lock_test test) {
    return search(index, behind, BACKWARD, test);
}

/* ---- folding ---- */

/* Visits all of the subtree that lies beyond `place`. */
static void fold_beyond(const struct tree *index, const struct tree_node *node,
                        const struct txn_lock *place, enum direction direction,
                        txn_lock_fold_fn *visit, void *ctx) {
    while (node) {
        const struct tree_node *far = far_child(node, direction);
        bool beyond = is_before(index, node, place) == (direction == BACKWARD);
        if (beyond) visit(ctx, txn_lock_node_of(node), false);
        if (beyond && far) visit(ctx, txn_lock_node_of(far), true);
        node = beyond ? near_child(node, direction) : far;
    }
}

void txn_lock_index_fold(const struct tree *index, const struct txn_lock *from,
                         const struct txn_lock *behind, txn_lock_fold_fn *visit, void *ctx) {
    const struct tree_node *top = index->root;
    while (top) {
        if (is_before(index, top, from))
            top = top->right;
        else if (!is_before(index, top, behind))
            top = top->left;
        else
            break;
    }
    if (!top) return;
    visit(ctx, txn_lock_node_of(top), false);
    fold_beyond(index, top->left, from, FORWARD, visit, ctx);
    fold_beyond(index, top->right, behind, BACKWARD, visit, ctx);
}
