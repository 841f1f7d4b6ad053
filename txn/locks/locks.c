/* How locks enter and leave the table. */
#include "txn/locks/locks.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/mutex.h"
#include "base/numbers.h"
#include "txn/locks/lock_table.h"
#include "txn/locks/member_writes.h"
#include "txn/locks/part_rows.h"
#include "txn/number.h"

#define ENTRY_NUMBERS_BYTES_MAX 40U /* two amounts, and the length of a note */

/* ---- keys without their prefix ---- */

static void strip(struct slice *key, bool *prefixed) {
    if (*prefixed) return;
    struct txn_short_key stripped = txn_key_shorten(*key);
    *key = stripped.rest;
    *prefixed = stripped.prefixed;
}

/* A lock, or a place among locks, as the table has it. */
static inline struct txn_lock shorten(struct txn_lock lock) {
    strip(&lock.key, &lock.key_prefixed);
    strip(&lock.anchor, &lock.anchor_prefixed);
    strip(&lock.part, &lock.part_prefixed);
    return lock;
}

/* ---- orders ---- */

static int compare_u64(uint64_t a, uint64_t b) {
    return (a > b) - (a < b);
}

int txn_lock_compare(const struct txn_lock *a, const struct txn_lock *b) {
    int order = txn_short_key_compare(key_of(a), key_of(b));
    if (order != 0) return order;
    if (a->ts != b->ts) return compare_u64(a->ts, b->ts);
    if (a->kind != b->kind) return compare_u64(a->kind, b->kind);
    return compare_u64(a->locked_ts, b->locked_ts);
}

static int order_by_key(const struct tree_node *a, const struct tree_node *b) {
    return txn_lock_compare(lock_of(a), lock_of(b));
}

static int order_by_holder(const struct tree_node *a, const struct tree_node *b) {
    int order = memcmp(&lock_of(a)->id, &lock_of(b)->id, sizeof(struct txn_id));
    return order != 0 ? order : order_by_key(a, b);
}

static int order_by_request(const struct tree_node *a, const struct tree_node *b) {
    int order = compare_u64(lock_of(a)->request, lock_of(b)->request);
    return order != 0 ? order : order_by_key(a, b);
}

/* ---- summaries ---- */

static void extend_reach(struct lock_entry *entry, const struct tree_node *child) {
    if (child && slice_compare(entry_of(lock_of(child))->reach, entry->reach) > 0)
        entry->reach = entry_of(lock_of(child))->reach;
}

static bool summarize_intervals(struct tree_node *node) {
    struct lock_entry *entry = entry_of(lock_of(node));
    txn_lock_node_summarize(node);
    entry->reach = entry->lock.end;
    extend_reach(entry, node->left);
    extend_reach(entry, node->right);
    return true;
}

struct txn_adds txn_adds_of_open(txn_amount delta, txn_amount minimum, txn_amount maximum) {
    struct txn_adds sums = {.count = 1, .weight = 1, .up = delta > 0 ? delta : 0};
    sums.down = delta - sums.up;
    if (__builtin_sub_overflow(maximum, sums.down, &sums.ceiling)) sums.ceiling = TXN_AMOUNT_MAX;
    if (__builtin_sub_overflow(minimum, sums.up, &sums.floor)) sums.floor = TXN_AMOUNT_MIN;
    return sums;
}

/* A group's lock that only names a request must not keep a wide add within 64 bits. */
static bool adds_nothing(const struct txn_lock *lock) {
    return lock->delta == 0 && lock->down == 0 && lock->minimum == INT64_MIN &&
           lock->maximum == INT64_MAX;
}

struct txn_adds txn_lock_adds(const struct txn_lock *lock) {
    struct txn_adds sums = TXN_NO_ADDS;
    if (lock->kind == TXN_LOCK_ADDED)
        sums.committed = lock->delta;
    else if (lock->members.len == 0)
        sums = txn_adds_of_open(lock->delta, lock->minimum, lock->maximum);
    else if (!adds_nothing(lock))
        sums = (struct txn_adds){.up = lock->delta,
                                 .down = lock->down,
                                 .ceiling = lock->maximum,
                                 .floor = lock->minimum};
    sums.count = entry_of(lock)->add_count;
    sums.weight = 1 + lock->members.len / TXN_ESCROW_MEMBER_BYTES;
    return sums;
}

void txn_adds_merge(struct txn_adds *sums, const struct txn_adds *more) {
    sums->count += more->count;
    sums->weight += more->weight;
    sums->committed += more->committed;
    sums->up += more->up;
    sums->down += more->down;
    if (more->ceiling < sums->ceiling) sums->ceiling = more->ceiling;
    if (more->floor > sums->floor) sums->floor = more->floor;
}

static bool summarize_adds(struct tree_node *node) {
    struct txn_adds *sums = entry_of(lock_of(node))->sums;
    txn_lock_node_summarize(node);
    *sums = txn_lock_adds(lock_of(node));
    if (node->left) txn_adds_merge(sums, entry_of(lock_of(node->left))->sums);
    if (node->right) txn_adds_merge(sums, entry_of(lock_of(node->right))->sums);
    return true;
}

/* ---- changing ---- */

static size_t head_bytes(enum txn_lock_kind kind) {
    return sizeof(struct lock_entry) + (category_of(kind) == ADDS ? sizeof(struct txn_adds) : 0);
}

static size_t entry_bytes(const struct txn_lock *lock) {
    return head_bytes(lock->kind) + lock->key.len + lock->anchor.len + lock->part.len +
           lock->end.len + lock->members.len + lock->value.len + lock->entries.len;
}

static void keep(uint8_t **next, struct slice *bytes) {
    if (bytes->len > 0) memcpy(*next, bytes->data, bytes->len);
    bytes->data = *next;
    *next += bytes->len;
}

static void count_in(struct txn_locks *locks, const struct txn_lock *lock) {
    if (lock->journals) atomic_fetch_add(&locks->journals_by_len[len_slot_of(lock)], 1);
    atomic_fetch_add(&locks->count, 1);
    atomic_fetch_add(&locks->bytes, entry_bytes(lock));
}

static void count_out(struct txn_locks *locks, const struct txn_lock *lock) {
    atomic_fetch_sub(&locks->count, 1);
    atomic_fetch_sub(&locks->bytes, entry_bytes(lock));
    if (lock->journals) atomic_fetch_sub(&locks->journals_by_len[len_slot_of(lock)], 1);
}

/* A lock that only names a request counts as one. */
static uint16_t count_adds(const struct txn_lock *lock) {
    struct txn_member_request request;
    struct txn_member_write write;
    uint16_t count = 0;
    if (category_of(lock->kind) != ADDS || lock->members.len == 0) return 1;
    struct decoder writes = txn_member_writes_open(lock, &request);
    while (txn_member_write_next(&writes, &write))
        count++;
    return count > 0 ? count : 1;
}

struct lock_entry *txn_lock_entry_new(struct txn_locks *locks, const struct txn_lock *lock,
                                      struct txn_open_part *part) {
    struct txn_lock own = shorten(*lock);
    if (!part) own.value = SLICE_EMPTY;
    struct lock_entry *entry = memory_alloc(entry_bytes(&own));
    uint8_t *next = (uint8_t *)entry + head_bytes(own.kind);
    keep(&next, &own.key);
    keep(&next, &own.anchor);
    keep(&next, &own.part);
    keep(&next, &own.end);
    keep(&next, &own.members);
    keep(&next, &own.value);
    keep(&next, &own.entries);
    entry->lock = own;
    entry->part = part;
    entry->is_hashed = false;
    entry->add_count = count_adds(&own);
    count_in(locks, &own);
    return entry;
}

void txn_lock_entry_sort(struct txn_locks *locks, struct lock_entry *entry) {
    const struct txn_lock *lock = &entry->lock;
    entry->by_key = entry->by_holder = entry->by_request = (struct txn_lock_node){.lock = lock};
    locks->sorted_by_hash[hash_of_key(key_of(lock)) % SORTED_COUNTERS]++;
    tree_insert(&locks->by_key[category_of(lock->kind)], &entry->by_key.node);
    if (lock->kind != TXN_LOCK_ADDED) tree_insert(&locks->by_holder, &entry->by_holder.node);
    if (is_indexed_by_request(lock)) tree_insert(&locks->by_request, &entry->by_request.node);
}

void txn_locks_sort_part(struct txn_locks *locks, struct txn_open_part *part) {
    for (struct lock_entry *entry; (entry = part->hashed.locks);) {
        txn_hashed_remove_first(locks, part);
        txn_lock_entry_sort(locks, entry);
    }
}

void txn_locks_sort_span(struct txn_locks *locks, struct slice start, struct slice end,
                         uint64_t ts) {
    for (struct txn_open_part *part; (part = txn_hashed_overlapping(locks, start, end, ts));)
        txn_locks_sort_part(locks, part);
}

void txn_locks_add(struct txn_locks *locks, const struct txn_lock *added) {
    struct lock_entry *entry = txn_lock_entry_new(locks, added, NULL);
    mutex_lock(&locks->mutex);
    txn_lock_entry_sort(locks, entry);
    mutex_unlock(&locks->mutex);
}

/* A release takes the locks of a part in the order of their keys. Any other order needs the trees.
 */
static void unlink_entry(struct txn_locks *locks, struct lock_entry *entry) {
    const struct txn_lock *lock = &entry->lock;
    if (entry->is_hashed && entry == entry->part->hashed.locks) {
        txn_hashed_remove_first(locks, entry->part);
        return;
    }
    if (entry->is_hashed) txn_locks_sort_part(locks, entry->part);
    locks->sorted_by_hash[hash_of_key(key_of(lock)) % SORTED_COUNTERS]--;
    tree_remove(&locks->by_key[category_of(lock->kind)], &entry->by_key.node);
    if (lock->kind != TXN_LOCK_ADDED) tree_remove(&locks->by_holder, &entry->by_holder.node);
    if (is_indexed_by_request(lock)) tree_remove(&locks->by_request, &entry->by_request.node);
}

/* The last lock of a part takes the free slot. Replicas compare their rows, so all must do that. */
void txn_lock_entry_free(struct txn_locks *locks, struct lock_entry *entry) {
    struct txn_open_part *part = entry->part;
    unlink_entry(locks, entry);
    if (part) {
        part->locks[entry->slot] = part->locks[--part->lock_count];
        entry_of(part->locks[entry->slot])->slot = entry->slot;
    }
    count_out(locks, &entry->lock);
    memory_free(entry);
}

struct lock_entry *txn_lock_entry_find(const struct txn_locks *locks, const struct txn_lock *lock) {
    struct txn_lock place = *lock;
    strip(&place.key, &place.key_prefixed);
    struct lock_entry *at = txn_hashed_on(locks, key_of(&place), hash_of_key(key_of(&place)));
    for (; at; at = txn_hashed_next(at))
        if (txn_lock_compare(&at->lock, &place) == 0) return at;
    const struct txn_lock *found =
        txn_lock_index_from(&locks->by_key[category_of(lock->kind)], &place);
    ASSERT(found && txn_lock_compare(found, &place) == 0);
    return entry_of(found);
}

struct txn_open_part *txn_locks_remove(struct txn_locks *locks, const struct txn_lock *lock) {
    mutex_lock(&locks->mutex);
    struct lock_entry *entry = txn_lock_entry_find(locks, lock);
    struct txn_open_part *part = entry->part;
    txn_lock_entry_free(locks, entry);
    mutex_unlock(&locks->mutex);
    return part;
}

static void clear_parts(struct txn_locks *locks, struct slice start, struct slice end) {
    struct buf list = {0};
    txn_open_parts_list(locks, start, end, &list);
    struct txn_open_part **parts = (struct txn_open_part **)list.data;
    for (size_t i = 0; i < list.len / sizeof(struct txn_open_part *); i++)
        txn_open_part_free(locks, parts[i]);
    buf_done(&list);
}

void txn_locks_clear(struct txn_locks *locks, struct slice start, struct slice end) {
    const struct txn_lock from = place_of(start);
    clear_parts(locks, start, end);
    for (int category = 0; category < CATEGORIES;) {
        mutex_lock(&locks->mutex);
        txn_locks_sort_span(locks, start, end, UINT64_MAX);
        const struct txn_lock *lock = txn_lock_index_from(&locks->by_key[category], &from);
        if (is_below(lock, end))
            txn_lock_entry_free(locks, entry_of(lock));
        else
            category++;
        mutex_unlock(&locks->mutex);
    }
}

/* ---- from one table to another ---- */

/* Returns the locks of the span, chained by `next_of_hash`. They stay in their parts. */
static struct lock_entry *take_entries(struct txn_locks *locks, struct slice start,
                                       struct slice end) {
    const struct txn_lock from = place_of(start);
    struct lock_entry *taken = NULL;
    txn_locks_sort_span(locks, start, end, UINT64_MAX);
    for (int category = 0; category < CATEGORIES; category++) {
        const struct tree *index = &locks->by_key[category];
        for (const struct txn_lock *lock;
             is_below(lock = txn_lock_index_from(index, &from), end);) {
            struct lock_entry *entry = entry_of(lock);
            unlink_entry(locks, entry);
            count_out(locks, lock);
            entry->next_of_hash = taken;
            taken = entry;
        }
    }
    return taken;
}

static void put_entries(struct txn_locks *locks, struct lock_entry *taken) {
    while (taken) {
        struct lock_entry *entry = taken;
        taken = entry->next_of_hash;
        count_in(locks, &entry->lock);
        txn_lock_entry_sort(locks, entry);
    }
}

/* A part lies in one range with all its locks, so the span has the whole of it or nothing. */
void txn_locks_move(struct txn_locks *from, struct slice start, struct slice end,
                    struct txn_locks *to) {
    struct buf list = {0};
    txn_open_parts_list(from, start, end, &list);
    struct txn_open_part **parts = (struct txn_open_part **)list.data;
    size_t part_count = list.len / sizeof(struct txn_open_part *);

    mutex_lock(&from->mutex);
    struct lock_entry *entries = take_entries(from, start, end);
    for (size_t i = 0; i < part_count; i++) {
        ASSERT(!parts[i]->changed && !parts[i]->hashed.locks);
        ASSERT(bytesmap_remove(&from->parts, parts[i]->by_name.key));
    }
    mutex_unlock(&from->mutex);

    mutex_lock(&to->mutex);
    for (size_t i = 0; i < part_count; i++)
        bytesmap_put(&to->parts, &parts[i]->by_name, parts[i]->by_name.key);
    put_entries(to, entries);
    mutex_unlock(&to->mutex);
    buf_done(&list);
}

/* ---- the table ---- */

struct txn_locks *txn_locks_new(void) {
    struct txn_locks *locks = MEMORY_NEW(struct txn_locks);
    const struct tree by_key = {.compare = order_by_key, .summarize = txn_lock_node_summarize};
    for (int category = 0; category < CATEGORIES; category++)
        locks->by_key[category] = by_key;
    locks->by_key[ADDS].summarize = summarize_adds;
    locks->by_key[INTERVALS].summarize = summarize_intervals;
    locks->by_holder =
        (struct tree){.compare = order_by_holder, .summarize = txn_lock_node_summarize};
    locks->by_request = (struct tree){.compare = order_by_request};
    txn_hashed_init(locks);
    ASSERT(pthread_mutex_init(&locks->mutex, NULL) == 0);
    return locks;
}

void txn_locks_free(struct txn_locks *locks) {
    if (!locks) return;
    txn_locks_clear(locks, SLICE_EMPTY, SLICE_EMPTY);
    bytesmap_done(&locks->parts);
    idmap_done(&locks->by_hash);
    ASSERT(pthread_mutex_destroy(&locks->mutex) == 0);
    memory_free(locks);
}

uint64_t txn_locks_count(const struct txn_locks *locks) {
    return atomic_load_explicit(&locks->count, memory_order_relaxed);
}

uint64_t txn_locks_bytes(const struct txn_locks *locks) {
    return atomic_load_explicit(&locks->bytes, memory_order_relaxed);
}

/* An anchor that begins an interval has a lock of its own. Only a small part has its values here.
 */
uint64_t txn_locks_bytes_of_prewrite(const struct txn_command *command) {
    struct txn_lock lock = shorten((struct txn_lock){.key = command->part->anchor,
                                                     .kind = TXN_LOCK_READ,
                                                     .anchor = command->part->anchor,
                                                     .part = command->part->key});
    uint64_t bytes = entry_bytes(&lock) + command->part->shares.len, values = 0;
    for (uint32_t i = 0; i < command->guard_count; i++) {
        lock.key = txn_key_shorten(command->guards[i].key).rest;
        bytes += entry_bytes(&lock) + command->guards[i].end.len;
    }
    for (uint32_t i = 0; i < command->op_count; i++) {
        lock.key = txn_key_shorten(command->ops[i].key).rest;
        lock.kind = command->ops[i].escrow ? TXN_LOCK_ESCROW : TXN_LOCK_PUT;
        bytes += entry_bytes(&lock);
        values += max_u64(command->ops[i].value.len, TXN_NUMBER_TEXT_BYTES_MAX);
        if (command->ops[i].wide) values += TXN_AMOUNT_TEXT_BYTES_MAX;
        if (command->ops[i].journal) bytes += command->ops[i].value.len + ENTRY_NUMBERS_BYTES_MAX;
        if (command->part->members == 0) continue;
        lock.kind = TXN_LOCK_ESCROW; /* a request may take one of its own */
        bytes += entry_bytes(&lock) + command->ops[i].value.len;
    }
    return bytes + min_u64(values, TXN_PART_ROW_SHORT_COMMAND_BYTES_MAX);
}
