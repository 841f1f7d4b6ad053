/* A treap (Seidel and Aragon, 1996) by `begin` and `ts`, which a change copies along one path. Each
 * node sums up its subtree, so that searches pass over those in which nothing matters.
 *
 * A function borrows the nodes that it is given, unless its name says `take`, and returns a
 * reference. Recursion is as deep as the tree. */
#include "storage/clears/set.h"

#include <stdatomic.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"

/* NOLINTBEGIN(misc-no-recursion) */

struct item {
    _Atomic uint32_t refs;
    uint64_t priority;
    struct storage_clear clear;
    uint8_t bytes[]; /* of the bounds */
};

struct storage_clears {
    _Atomic uint32_t refs;
    struct item *item;
    struct storage_clears *left, *right;
    struct slice reach, vacant_reach; /* the greatest end: of all, and of the vacant ones */
    uint64_t lowest_ts, highest_as_of;
};

/* ---- nodes ---- */

static struct item *item_new(const struct storage_clear *clear) {
    const size_t begin_len = clear->begin.len;
    struct item *item = memory_alloc(sizeof(*item) + begin_len + clear->end.len);
    *item = (struct item){.priority = checksum64_seeded(clear->begin, clear->ts), .clear = *clear};
    item->clear.begin.data = memcpy(item->bytes, clear->begin.data, begin_len);
    item->clear.end.data = memcpy(item->bytes + begin_len, clear->end.data, clear->end.len);
    return item;
}

static void sum_up(struct storage_clears *node, const struct storage_clears *child) {
    if (!child) return;
    if (slice_compare(child->reach, node->reach) > 0) node->reach = child->reach;
    if (slice_compare(child->vacant_reach, node->vacant_reach) > 0)
        node->vacant_reach = child->vacant_reach;
    node->lowest_ts = min_u64(node->lowest_ts, child->lowest_ts);
    node->highest_as_of = max_u64(node->highest_as_of, child->highest_as_of);
}

static struct storage_clears *node_take(struct storage_clears *left, struct item *item,
                                        struct storage_clears *right) {
    const struct storage_clear *clear = &item->clear;
    struct storage_clears *node = memory_alloc(sizeof(*node));
    *node = (struct storage_clears){.refs = 1,
                                    .item = item,
                                    .left = left,
                                    .right = right,
                                    .reach = clear->end,
                                    .vacant_reach = clear->is_vacant ? clear->end : SLICE_EMPTY,
                                    .lowest_ts = clear->ts,
                                    .highest_as_of = clear->as_of};
    atomic_fetch_add(&item->refs, 1);
    sum_up(node, left);
    sum_up(node, right);
    return node;
}

struct storage_clears *storage_clears_ref(struct storage_clears *set) {
    if (set) atomic_fetch_add(&set->refs, 1);
    return set;
}

void storage_clears_unref(struct storage_clears *set) {
    if (!set || atomic_fetch_sub(&set->refs, 1) > 1) return;
    storage_clears_unref(set->left);
    storage_clears_unref(set->right);
    if (atomic_fetch_sub(&set->item->refs, 1) == 1) memory_free(set->item);
    memory_free(set);
}

static struct storage_clears *take_left(const struct storage_clears *node,
                                        struct storage_clears *left) {
    return node_take(left, node->item, storage_clears_ref(node->right));
}

static struct storage_clears *take_right(const struct storage_clears *node,
                                         struct storage_clears *right) {
    return node_take(storage_clears_ref(node->left), node->item, right);
}

/* ---- changes ---- */

static int compare(const struct storage_clear *a, const struct storage_clear *b) {
    const int order = slice_compare(a->begin, b->begin);
    return order != 0 ? order : (a->ts > b->ts) - (a->ts < b->ts);
}

static struct storage_clears *before(const struct storage_clears *node,
                                     const struct storage_clear *place) {
    while (node && compare(&node->item->clear, place) >= 0)
        node = node->left;
    return node ? take_right(node, before(node->right, place)) : NULL;
}

static struct storage_clears *behind(const struct storage_clears *node,
                                     const struct storage_clear *place) {
    while (node && compare(&node->item->clear, place) <= 0)
        node = node->right;
    return node ? take_left(node, behind(node->left, place)) : NULL;
}

static struct storage_clears *insert(const struct storage_clears *node, struct item *item) {
    if (!node || item->priority >= node->item->priority)
        return node_take(before(node, &item->clear), item, behind(node, &item->clear));
    if (compare(&item->clear, &node->item->clear) < 0)
        return take_left(node, insert(node->left, item));
    return take_right(node, insert(node->right, item));
}

struct storage_clears *storage_clears_with(struct storage_clears *set,
                                           const struct storage_clear *clear) {
    ASSERT(clear->begin.len > 0 && slice_compare(clear->begin, clear->end) < 0);
    ASSERT_CMP(clear->as_of, <, clear->ts);
    return insert(set, item_new(clear));
}

static struct storage_clears *join(struct storage_clears *left, struct storage_clears *right) {
    if (!left || !right) return storage_clears_ref(left ? left : right);
    if (left->item->priority > right->item->priority)
        return take_right(left, join(left->right, right));
    return take_left(right, join(left, right->left));
}

struct storage_clears *storage_clears_without(struct storage_clears *set,
                                              const struct storage_clear *clear) {
    ASSERT(set != NULL);
    const int order = compare(clear, &set->item->clear);
    if (order < 0) return take_left(set, storage_clears_without(set->left, clear));
    if (order > 0) return take_right(set, storage_clears_without(set->right, clear));
    return join(set->left, set->right);
}

/* ---- searches ---- */

uint64_t storage_clears_deletion(const struct storage_clears *set, struct slice key,
                                 uint64_t version, uint64_t below) {
    uint64_t found = 0;
    for (; set && set->highest_as_of >= version && set->lowest_ts < below &&
           slice_compare(key, set->reach) < 0;
         set = set->right) {
        const struct storage_clear *clear = &set->item->clear;
        const uint64_t left_ts = storage_clears_deletion(set->left, key, version, below);
        if (left_ts > 0) found = below = left_ts;
        if (slice_compare(key, clear->begin) < 0) break;
        if (version <= clear->as_of && clear->ts < below && slice_compare(key, clear->end) < 0)
            found = below = clear->ts;
    }
    return found;
}

/* Only one that reaches beyond `least_end`. */
static const struct storage_clear *find_vacant(const struct storage_clears *set, struct slice key,
                                               uint64_t ts, struct slice least_end) {
    const struct storage_clear *found = NULL;
    for (; set && set->lowest_ts <= ts && slice_compare(least_end, set->vacant_reach) < 0;
         set = set->left) {
        const struct storage_clear *clear = &set->item->clear;
        if (slice_compare(key, clear->begin) < 0) continue;
        const struct storage_clear *right = find_vacant(set->right, key, ts, least_end);
        if (right) found = right;
        if (right) least_end = right->end;
        if (!clear->is_vacant || clear->ts > ts || slice_compare(clear->end, least_end) <= 0)
            continue;
        found = clear;
        least_end = clear->end;
    }
    return found;
}

const struct storage_clear *storage_clears_vacant(const struct storage_clears *set,
                                                  struct slice key, uint64_t ts) {
    return find_vacant(set, key, ts, key);
}

const struct storage_clear *storage_clears_first(const struct storage_clears *set,
                                                 struct slice begin, struct slice end,
                                                 uint64_t ts) {
    for (; set && set->lowest_ts <= ts && slice_compare(begin, set->reach) < 0; set = set->right) {
        const struct storage_clear *clear = &set->item->clear;
        const struct storage_clear *left = storage_clears_first(set->left, begin, end, ts);
        if (left) return left;
        if (end.len > 0 && slice_compare(clear->begin, end) >= 0) break;
        if (clear->ts <= ts && slice_compare(begin, clear->end) < 0) return clear;
    }
    return NULL;
}

/* NOLINTEND(misc-no-recursion) */
