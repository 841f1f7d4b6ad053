/* The versions that were written of late: keys and commit timestamps, of all ranges of a worker, in
 * one ring that forgets the oldest. A watch hears from here what is new, a guard where its interval
 * was written, and the load of a range is judged by it. Values are read where they lie, at their
 * timestamps.
 *
 * Effects are noted in the order of writing, which is not that of time: a transaction's versions
 * are written when its locks are released, and an add when the escrows below it have ended. So each
 * record says how high the timestamps before it go, and a search sorts what it finds.
 *
 * The effects of a range are a chain from the newest to the oldest. It stays true when the range is
 * split: each half goes on with the chain, and passes over the other's keys. After anything else
 * that changes what the range holds (a snapshot, a merge) the chain begins anew.
 *
 * Once a backup follows the worker, request records are effects too, since a refusal changes no
 * key. */
#include "range/read/internal.h"

#include <stdlib.h>

#include "base/memory.h"
#include "base/numbers.h"
#include "range/deadlines.h"
#include "range/expiring/expiring.h"
#include "range/read/permit.h"
#include "range/renewals/renewals.h"
#include "txn/evaluate.h"

/* A backup that falls out of the ring has to scan whole ranges, so it gets a larger one. */
#define FOLLOWED_FACTOR 4U

/* A record lies in one piece; what is too short at the ring's end for one is passed over. */
struct record {
    uint64_t before; /* position of the range's effect before this one; 0: none */
    uint64_t commit_ts;
    uint64_t before_ts; /* no version that the range got earlier is above it */
    uint16_t key_len;   /* without the prefix of a reserved key, which would crowd others out */
    bool prefixed;
    uint32_t id_len; /* of a request record; its id follows the key */
};

_Static_assert(TXN_RESERVED_KEY_BYTES_MAX <= UINT16_MAX, "key_len takes any key");

static size_t record_bytes(size_t key_len) {
    return (sizeof(struct record) + key_len + 7u) & ~(size_t)7u;
}

static uint8_t *place(const struct range_worker_effects *effects, uint64_t position) {
    return effects->ring + position % effects->bytes;
}

/* NULL: forgotten, or never was. */
static const struct record *find(const struct range_worker_effects *effects, uint64_t position) {
    if (position == 0 || position < effects->first || position + effects->bytes < effects->end)
        return NULL;
    return (const struct record *)(const void *)place(effects, position);
}

static void make_ring(struct range_worker *worker) {
    struct range_worker_effects *effects = worker->effects;
    uint32_t configured = worker->store->config.effects_bytes;
    effects->bytes = range_limit(configured, RANGE_EFFECTS_BYTES) & ~(size_t)7u;
    effects->ring = memory_alloc(effects->bytes);
    effects->end = effects->bytes; /* position 0 is none */
}

/* Each part of the new ring is a copy of the old one, so every position keeps its record. */
void range_effects_follow(struct range_worker *worker) {
    struct range_worker_effects *effects = worker->effects;
    if (effects->followed) return;
    if (!effects->ring) make_ring(worker);
    uint8_t *ring = memory_alloc(FOLLOWED_FACTOR * effects->bytes);
    for (size_t i = 0; i < FOLLOWED_FACTOR; i++)
        memcpy(ring + i * effects->bytes, effects->ring, effects->bytes);
    memory_free(effects->ring);
    effects->ring = ring;
    effects->first = effects->end - effects->bytes;
    effects->bytes *= FOLLOWED_FACTOR;
    effects->followed = true;
}

/* Room for a record of so many bytes; all that begins a ring's length before the end is gone. */
static uint64_t make_room(struct range_worker_effects *effects, size_t bytes) {
    size_t left = effects->bytes - effects->end % effects->bytes;
    uint64_t position = left < bytes ? effects->end + left : effects->end;
    effects->end = position + bytes;
    return position;
}

static void note(struct range_replica *replica, struct slice whole_key, struct slice id,
                 uint64_t commit_ts) {
    struct range_worker_effects *all = replica->worker->effects;
    struct range_replica_effects *own = replica->effects;
    const struct txn_short_key shortened = txn_key_shorten(whole_key);
    const struct slice key = shortened.rest;
    struct record record = {own->newest,       commit_ts,          own->highest_ts,
                            (uint16_t)key.len, shortened.prefixed, (uint32_t)id.len};
    if (!all->ring) make_ring(replica->worker);
    own->highest_ts = max_u64(own->highest_ts, commit_ts);
    if (record_bytes(key.len + id.len) > all->bytes) { /* in a test */
        own->newest = 0;
        return;
    }
    own->newest = make_room(all, record_bytes(key.len + id.len));
    uint8_t *at = place(all, own->newest);
    memcpy(at, &record, sizeof(record));
    memcpy(at + sizeof(record), key.data, key.len);
    if (id.len > 0) memcpy(at + sizeof(record) + key.len, id.data, id.len);
}

static void on_version(void *ctx, struct slice key, const struct mvcc_version *version) {
    const struct range_replica *replica = ctx;
    const uint64_t commit_ts = version->commit_ts;
    if (replica->reads->permit) range_keep_write(replica->reads->permit, key, version);
    if (replica->leads)
        range_deadlines_note(replica->worker->store->deadlines, range_replica_id(replica), key,
                             commit_ts);
    range_watch_wake_key(ctx, key);
    range_renewals_key_changed(ctx, key);
    range_expiring_written(ctx, key, version);
    note(ctx, key, SLICE_EMPTY, commit_ts);
}

static void on_spared(void *ctx, struct slice key, const struct mvcc_version *newest) {
    range_expiring_spared(ctx, key, newest);
}

static void on_request_record(void *ctx, struct slice key, struct slice id, uint64_t ts) {
    struct range_replica *replica = ctx;
    range_watch_wake_exporting(replica, key);
    if (replica->worker->effects->followed)
        note(replica, key, id, ts);
    else
        replica->effects->unnoted_ts = max_u64(replica->effects->unnoted_ts, ts);
}

static void on_read_lock(void *ctx, struct slice key) {
    range_watch_wake_exporting(ctx, key);
}

static void on_lock(void *ctx, struct slice key) {
    range_renewals_key_changed(ctx, key);
    range_watch_wake_key(ctx, key);
}

static void on_head(void *ctx, struct slice counter, uint64_t ts) {
    range_watch_wake_head(ctx, counter, ts);
}

/* The chain ends here, so whoever asks about an earlier time has to read the engine. */
static void on_span(void *ctx, struct slice start, struct slice end, uint64_t ts) {
    struct range_replica *replica = ctx;
    range_watch_wake_span(replica, start, end);
    if (ts == 0) return;
    replica->effects->newest = 0;
    replica->effects->highest_ts = max_u64(replica->effects->highest_ts, ts);
    replica->apply.generation = 0;
    range_permit_end(replica);
}

static struct slice first_written(void *ctx, const struct txn_guard *guard, uint64_t *recalled);

void range_effects_observe(struct range_replica *replica, struct txn_span *span) {
    static const struct txn_observer observer = {.wrote = on_version,
                                                 .spared = on_spared,
                                                 .lock_changed = on_lock,
                                                 .head_changed = on_head,
                                                 .span_changed = on_span,
                                                 .recorded = on_request_record,
                                                 .read_lock_changed = on_read_lock,
                                                 .first_written = first_written};
    struct range_replica_effects *own = replica->effects;
    if (!own->observed) own->highest_ts = replica->apply.state.last_commit_ts;
    own->observed = true;
    span->observer = &observer;
    span->observer_ctx = replica;
}

void range_effects_forget(struct range_replica *replica) {
    *replica->effects = (struct range_replica_effects){0};
    range_permit_end(replica);
}

static struct range_effect effect_of(const struct record *record) {
    const uint8_t *key = (const uint8_t *)record + sizeof(*record);
    return (struct range_effect){.key = {slice_make(key, record->key_len), record->prefixed},
                                 .record_id = slice_make(key + record->key_len, record->id_len),
                                 .commit_ts = record->commit_ts};
}

uint32_t range_effects_newest(const struct range_replica *replica, struct range_effect *effects,
                              uint32_t most) {
    const struct range_worker_effects *all = replica->worker->effects;
    const struct record *record = find(all, replica->effects->newest);
    uint32_t count = 0;
    for (; record && count < most; record = find(all, record->before))
        if (record->id_len == 0) effects[count++] = effect_of(record);
    return count;
}

/* A walk along a range's chain, from its newest effect. */
struct walk {
    const struct range_replica *replica;
    uint64_t position;   /* of the next effect */
    uint64_t highest_ts; /* neither that effect nor an older one is above it */
};

static struct walk walk_begin(const struct range_replica *replica) {
    const struct range_replica_effects *own = replica->effects;
    return (struct walk){replica, own->newest,
                         own->observed ? own->highest_ts : replica->applied.last_commit_ts};
}

/* False: the next effect is forgotten. The range notes that, so that no other walk comes as far in
 * vain. */
static bool walk_back(struct walk *walk, struct range_effect *ret_effect) {
    struct range_replica_effects *own = walk->replica->effects;
    const struct record *record = find(walk->replica->worker->effects, walk->position);
    if (!record) {
        if (own->observed) own->lost_ts = walk->highest_ts;
        return false;
    }
    walk->highest_ts = record->before_ts;
    walk->position = record->before;
    *ret_effect = effect_of(record);
    return true;
}

static int compare(const void *a, const void *b) {
    const struct range_effect *left = a, *right = b;
    if (left->commit_ts != right->commit_ts) return left->commit_ts < right->commit_ts ? -1 : 1;
    return txn_short_key_compare(left->key, right->key);
}

/* Of a search; an empty end is none. */
struct bounds {
    struct txn_short_key start, end;
};

static bool is_sought(const struct range_effects_search *search, const struct bounds *bounds,
                      const struct range_effect *effect) {
    if (effect->record_id.len > 0 && !search->records) return false;
    return effect->commit_ts > search->after && effect->commit_ts <= search->until &&
           txn_short_key_compare(effect->key, bounds->start) >= 0 &&
           (search->end.len == 0 || txn_short_key_compare(effect->key, bounds->end) < 0);
}

bool range_effects_find(const struct range_replica *replica, struct arena *arena,
                        struct range_effects_search *search) {
    if (search->after < replica->effects->lost_ts) return false;
    if (search->records && search->after < replica->effects->unnoted_ts) return false;
    struct walk walk = walk_begin(replica);
    const struct bounds bounds = {txn_key_shorten(search->start), txn_key_shorten(search->end)};
    uint32_t cap = 0;
    while (walk.highest_ts > search->after) {
        struct range_effect effect;
        if (!walk_back(&walk, &effect)) return false;
        search->passed++;
        if (!is_sought(search, &bounds, &effect)) continue;
        if (search->count == search->most) return false;
        if (search->count == cap) {
            cap = cap ? cap * 2 : 16;
            struct range_effect *grown = ARENA_NEW_ARRAY(arena, struct range_effect, cap);
            if (search->count > 0) memcpy(grown, search->found, search->count * sizeof(*grown));
            search->found = grown;
        }
        search->found[search->count++] = effect;
    }
    if (search->count > 1 && !search->unsorted)
        qsort(search->found, search->count, sizeof(*search->found), compare);
    return true;
}

/* Each key that is found becomes the end of the search. */
static struct slice first_written(void *ctx, const struct txn_guard *guard, uint64_t *recalled) {
    const struct range_replica *replica = ctx;
    const struct range_effects_search search = {
        .end = guard->end, .after = guard->version, .until = MVCC_TS_MAX};
    struct bounds bounds = {txn_key_shorten(guard->key), txn_key_shorten(guard->end)};
    bool is_found = false;
    if (guard->version < replica->effects->lost_ts) return guard->key;
    for (struct walk walk = walk_begin(replica); walk.highest_ts > guard->version; (*recalled)++) {
        struct range_effect effect;
        if (!walk_back(&walk, &effect)) return guard->key;
        if (!is_sought(&search, &bounds, &effect)) continue;
        bounds.end = effect.key;
        is_found = true;
    }
    if (!is_found) return guard->end;
    struct buf whole = {0};
    const struct slice key = arena_copy(&replica->worker->arena, txn_key_whole(bounds.end, &whole));
    buf_done(&whole);
    return key;
}

static int compare_suspects(const void *a, const void *b) {
    const struct range_effects_suspect *left = *(struct range_effects_suspect *const *)a;
    const struct range_effects_suspect *right = *(struct range_effects_suspect *const *)b;
    return (left->after < right->after) - (left->after > right->after);
}

/* Those that cover the key leave the tree, and stay suspected. */
static void suspect_covering(struct tree *open, struct slice key) {
    struct range_interval *keys;
    while ((keys = range_intervals_find(open, key)) != NULL) {
        tree_remove(open, &keys->node);
        CONTAINER_OF(keys, struct range_effects_suspect, keys)->suspected = true;
    }
}

/* The latest timestamp comes first. Its question is settled when the walk has passed it, or has met
 * one of its keys. */
uint64_t range_effects_sift(const struct range_replica *replica,
                            struct range_effects_suspect **suspects, uint32_t count) {
    struct tree open;
    range_intervals_init(&open);
    qsort((void *)suspects, count, sizeof(struct range_effects_suspect *), compare_suspects);
    for (uint32_t i = 0; i < count; i++) {
        suspects[i]->keys.number = i;
        suspects[i]->suspected = false;
        tree_insert(&open, &suspects[i]->keys.node);
    }
    struct walk walk = walk_begin(replica);
    struct buf whole = {0};
    uint64_t passed = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct range_effects_suspect *next = suspects[i];
        struct range_effect effect;
        while (!next->suspected && walk.highest_ts > next->after &&
               next->after >= replica->effects->lost_ts && walk_back(&walk, &effect)) {
            if (effect.record_id.len == 0)
                suspect_covering(&open, txn_key_whole(effect.key, &whole));
            passed++;
        }
        if (next->suspected) continue;
        tree_remove(&open, &next->keys.node);
        next->suspected = walk.highest_ts > next->after;
    }
    buf_done(&whole);
    return passed;
}

void range_effects_done(struct range_worker *worker) {
    memory_free(worker->effects->ring);
}
