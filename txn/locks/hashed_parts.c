/* The parts whose locks are hashed (lock_table.h). */
#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "txn/journal/entry.h"
#include "txn/locks/lock_table.h"

#define CHAIN_LOCKS_MAX 16U

/* ---- the trees of parts ---- */

static struct txn_open_part *by_key_of(const struct tree_node *node) {
    return CONTAINER_OF(node, struct txn_open_part, hashed.by_key);
}

static struct txn_open_part *by_holder_of(const struct tree_node *node) {
    return CONTAINER_OF(node, struct txn_open_part, hashed.by_holder);
}

static int order_by_key(const struct tree_node *a, const struct tree_node *b) {
    const struct txn_open_part *left = by_key_of(a), *right = by_key_of(b);
    int order = txn_short_key_compare(left->hashed.first, right->hashed.first);
    return order != 0 ? order : slice_compare(left->by_name.key, right->by_name.key);
}

static int order_by_holder(const struct tree_node *a, const struct tree_node *b) {
    const struct txn_open_part *left = by_holder_of(a), *right = by_holder_of(b);
    int order = memcmp(&left->id, &right->id, sizeof(left->id));
    return order != 0 ? order : txn_short_key_compare(left->hashed.last, right->hashed.last);
}

static void include_subtree(struct txn_hashed_part *own, const struct tree_node *child) {
    if (!child) return;
    const struct txn_hashed_part *other = &by_key_of(child)->hashed;
    own->lowest_ts = min_u64(own->lowest_ts, other->lowest_ts);
    if (txn_short_key_compare(other->reach, own->reach) > 0) own->reach = other->reach;
}

static bool summarize(struct tree_node *node) {
    struct txn_hashed_part *own = &by_key_of(node)->hashed;
    own->lowest_ts = own->ts;
    own->reach = own->last;
    include_subtree(own, node->left);
    include_subtree(own, node->right);
    return true;
}

void txn_hashed_init(struct txn_locks *locks) {
    locks->parts_by_key = (struct tree){.compare = order_by_key, .summarize = summarize};
    locks->parts_by_holder = (struct tree){.compare = order_by_holder};
}

static bool may_overlap(const struct tree_node *subtree, struct slice start, uint64_t ts) {
    return subtree && by_key_of(subtree)->hashed.lowest_ts <= ts &&
           compare_key(by_key_of(subtree)->hashed.reach, start) >= 0;
}

/* In the order of the parts' first keys, past the subtrees that cannot have one. */
struct txn_open_part *txn_hashed_overlapping(const struct txn_locks *locks, struct slice start,
                                             struct slice end, uint64_t ts) {
    const struct tree_node *ancestors[TREE_HEIGHT_MAX], *node = locks->parts_by_key.root;
    for (size_t depth = 0;; node = node->right) {
        for (; may_overlap(node, start, ts); node = node->left)
            ancestors[depth++] = node;
        if (depth == 0) return NULL;
        node = ancestors[--depth];
        const struct txn_hashed_part *hashed = &by_key_of(node)->hashed;
        if (end.len > 0 && compare_key(hashed->first, end) >= 0) return NULL;
        if (hashed->ts <= ts && compare_key(hashed->last, start) >= 0) return by_key_of(node);
    }
}

struct txn_open_part *txn_hashed_of_holder(const struct txn_locks *locks, const struct txn_id *id,
                                           struct txn_short_key key) {
    const struct txn_open_part probe = {.id = *id, .hashed.last = key};
    const struct tree_node *node =
        tree_lower_bound(&locks->parts_by_holder, &probe.hashed.by_holder);
    return node ? by_holder_of(node) : NULL;
}

struct txn_open_part *txn_hashed_next_by_holder(const struct txn_open_part *part) {
    const struct tree_node *node = tree_next(&part->hashed.by_holder);
    return node ? by_holder_of(node) : NULL;
}

/* ---- the hash ---- */

static struct lock_entry *chain_of(const struct txn_locks *locks, uint64_t hash) {
    struct idmap_node *node = idmap_get(&locks->by_hash, hash);
    return node ? CONTAINER_OF(node, struct lock_entry, by_hash) : NULL;
}

static struct lock_entry *first_on(struct lock_entry *chain, struct txn_short_key key) {
    while (chain && txn_short_key_compare(key_of(&chain->lock), key) != 0)
        chain = chain->next_of_hash;
    return chain;
}

struct lock_entry *txn_hashed_on(const struct txn_locks *locks, struct txn_short_key key,
                                 uint64_t hash) {
    return first_on(chain_of(locks, hash), key);
}

struct lock_entry *txn_hashed_next(const struct lock_entry *entry) {
    return first_on(entry->next_of_hash, key_of(&entry->lock));
}

/* False: the chain is too long now. A search walks all of it, so such a key needs the trees. */
static bool hash(struct txn_locks *locks, struct lock_entry *entry) {
    entry->by_hash.id = hash_of_key(key_of(&entry->lock));
    entry->next_of_hash = NULL;
    entry->is_hashed = true;
    struct lock_entry *last = chain_of(locks, entry->by_hash.id);
    if (!last) {
        idmap_put(&locks->by_hash, &entry->by_hash, entry->by_hash.id);
        return true;
    }
    uint32_t length = 2;
    for (; last->next_of_hash; last = last->next_of_hash)
        length++;
    last->next_of_hash = entry;
    return length <= CHAIN_LOCKS_MAX;
}

static void unhash(struct txn_locks *locks, struct lock_entry *entry) {
    uint64_t hash = entry->by_hash.id;
    struct lock_entry *at = chain_of(locks, hash);
    entry->is_hashed = false;
    if (at == entry) {
        ASSERT(idmap_remove(&locks->by_hash, hash));
        if (entry->next_of_hash) idmap_put(&locks->by_hash, &entry->next_of_hash->by_hash, hash);
        return;
    }
    while (at->next_of_hash != entry)
        at = at->next_of_hash;
    at->next_of_hash = entry->next_of_hash;
}

/* ---- coming and going ---- */

static int compare_locks(const void *a, const void *b) {
    return txn_lock_compare(*(struct txn_lock *const *)a, *(struct txn_lock *const *)b);
}

/* heads.c looks for such a lock in the trees alone. */
static bool may_lie_in_journal(const struct txn_lock *lock) {
    return memmem(lock->key.data, lock->key.len, TXN_JOURNAL_MARK, TXN_JOURNAL_MARK_BYTES) != NULL;
}

/* Its locks for reading have no members. */
static bool is_of_one_group(const struct txn_open_part *part) {
    bool has_members = false;
    for (size_t i = 0; i < part->lock_count; i++) {
        const struct txn_lock *lock = part->locks[i];
        if ((lock->members.len == 0 && lock->kind != TXN_LOCK_READ) ||
            lock->ts != part->locks[0]->ts || may_lie_in_journal(lock))
            return false;
        has_members |= lock->members.len > 0;
    }
    return has_members;
}

static bool overlaps_own_holder(const struct txn_locks *locks, const struct txn_open_part *part) {
    const struct txn_open_part *next = txn_hashed_of_holder(locks, &part->id, part->hashed.first);
    return next && txn_id_equal(&next->id, &part->id) &&
           txn_short_key_compare(next->hashed.first, part->hashed.last) <= 0;
}

/* Chains the part's locks in the order of their keys, and notes its bounds. */
static void put_in_order(struct txn_open_part *part) {
    struct txn_hashed_part *hashed = &part->hashed;
    size_t bytes = part->lock_count * sizeof(struct txn_lock *);
    struct txn_lock **sorted = memcpy(memory_alloc(bytes), part->locks, bytes);
    qsort(sorted, part->lock_count, sizeof(struct txn_lock *), compare_locks);
    hashed->writers = 0;
    for (size_t i = part->lock_count; i-- > 0;) {
        hashed->writers += sorted[i]->kind != TXN_LOCK_READ;
        entry_of(sorted[i])->next_of_part = hashed->locks;
        hashed->locks = entry_of(sorted[i]);
    }
    buf_assign(&hashed->first_bytes, sorted[0]->key);
    hashed->first.rest = slice_from_buf(&hashed->first_bytes);
    hashed->first.prefixed = sorted[0]->key_prefixed;
    hashed->last = key_of(sorted[part->lock_count - 1]);
    hashed->ts = sorted[0]->ts;
    memory_free(sorted);
}

/* False: none is hashed, because a chain would be too long. */
static bool hash_all(struct txn_locks *locks, const struct txn_open_part *part) {
    size_t count = 0;
    bool fits = true;
    while (fits && count < part->lock_count)
        fits = hash(locks, entry_of(part->locks[count++]));
    while (!fits && count > 0)
        unhash(locks, entry_of(part->locks[--count]));
    return fits;
}

bool txn_hashed_add(struct txn_locks *locks, struct txn_open_part *part) {
    if (!is_of_one_group(part)) return false;
    put_in_order(part);
    if (overlaps_own_holder(locks, part) || !hash_all(locks, part)) {
        part->hashed.locks = NULL;
        return false;
    }
    tree_insert(&locks->parts_by_key, &part->hashed.by_key);
    tree_insert(&locks->parts_by_holder, &part->hashed.by_holder);
    return true;
}

void txn_hashed_remove_first(struct txn_locks *locks, struct txn_open_part *part) {
    struct lock_entry *entry = part->hashed.locks;
    unhash(locks, entry);
    part->hashed.locks = entry->next_of_part;
    part->hashed.writers -= entry->lock.kind != TXN_LOCK_READ;
    if (part->hashed.locks) return;
    tree_remove(&locks->parts_by_key, &part->hashed.by_key);
    tree_remove(&locks->parts_by_holder, &part->hashed.by_holder);
}
