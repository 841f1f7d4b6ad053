/* What commands have changed of late: keys and commit timestamps, of all ranges of a worker, in one
 * ring that forgets the oldest. Who watches a range hears from here what is new, and the load of a
 * range is judged by it. Values are read where they lie, at their timestamps.
 *
 * The effects of a range are a chain from the newest to the oldest. It stays true when the range is
 * split: each half goes on with the chain, and passes over the other's keys. After anything else
 * that changes what the range holds (a snapshot, a merge) the chain begins anew. */
#include "range/read/internal.h"

#include <stdlib.h>

#include "base/memory.h"

/* A record lies in one piece; what is too short at the ring's end for one is passed over. */
struct record {
    uint64_t before; /* position of the range's effect before this one; 0: none */
    uint64_t commit_ts;
    uint64_t before_ts; /* nothing of the range lies between this and commit_ts; the same as
                           commit_ts where the command has more keys */
    uint32_t key_len;
};

static size_t record_bytes(size_t key_len) {
    return (sizeof(struct record) + key_len + 7u) & ~(size_t)7u;
}

static uint8_t *place(const struct range_worker_effects *effects, uint64_t position) {
    return effects->ring + position % effects->bytes;
}

/* NULL: forgotten, or never was. */
static const struct record *find(const struct range_worker_effects *effects, uint64_t position) {
    if (position == 0 || position + effects->bytes < effects->end) return NULL;
    return (const struct record *)(const void *)place(effects, position);
}

static void make_ring(struct range_worker *worker) {
    struct range_worker_effects *effects = worker->effects;
    uint32_t configured = worker->store->config.effects_bytes;
    effects->bytes = range_limit(configured, RANGE_EFFECTS_BYTES) & ~(size_t)7u;
    effects->ring = memory_alloc(effects->bytes);
    effects->end = effects->bytes; /* position 0 is none */
}

/* Room for a record of so many bytes; all that begins a ring's length before the end is gone. */
static uint64_t make_room(struct range_worker_effects *effects, size_t bytes) {
    size_t left = effects->bytes - effects->end % effects->bytes;
    uint64_t position = left < bytes ? effects->end + left : effects->end;
    effects->end = position + bytes;
    return position;
}

static void note_key(struct range_replica *replica, struct slice key, uint64_t commit_ts,
                     uint64_t before_ts) {
    struct range_worker_effects *effects = replica->worker->effects;
    if (!effects->ring) make_ring(replica->worker);
    if (record_bytes(key.len) > effects->bytes) { /* in a test */
        range_effects_forget(replica);
        return;
    }
    uint64_t position = make_room(effects, record_bytes(key.len));
    uint8_t *at = place(effects, position);
    struct record record = {replica->effects->newest, commit_ts, before_ts, (uint32_t)key.len};
    memcpy(at, &record, sizeof(record));
    memcpy(at + sizeof(record), key.data, key.len);
    replica->effects->newest = position;
}

void range_effects_note(struct range_replica *replica, const struct txn_command *command,
                        uint64_t before_ts) {
    for (uint32_t i = 0; i < command->op_count; i++)
        note_key(replica, command->ops[i].key, command->commit_ts,
                 i == 0 ? before_ts : command->commit_ts);
}

void range_effects_forget(struct range_replica *replica) {
    replica->effects->newest = 0;
}

static struct range_effect effect_of(const struct record *record) {
    return (struct range_effect){
        .key = slice_make((const uint8_t *)record + sizeof(*record), record->key_len),
        .commit_ts = record->commit_ts};
}

uint32_t range_effects_newest(const struct range_replica *replica, struct range_effect *effects,
                              uint32_t most) {
    const struct range_worker_effects *all = replica->worker->effects;
    const struct record *record = find(all, replica->effects->newest);
    uint32_t count = 0;
    for (; record && count < most; record = find(all, record->before))
        effects[count++] = effect_of(record);
    return count;
}

static int compare(const void *a, const void *b) {
    const struct range_effect *left = a, *right = b;
    if (left->commit_ts != right->commit_ts) return left->commit_ts < right->commit_ts ? -1 : 1;
    return slice_compare(left->key, right->key);
}

static uint32_t drop_repeated(struct range_effect *effects, uint32_t count) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < count; i++)
        if (kept == 0 || compare(&effects[kept - 1], &effects[i]) != 0)
            effects[kept++] = effects[i];
    return kept;
}

bool range_effects_since(const struct range_replica *replica, uint64_t after, struct slice start,
                         struct slice end, uint32_t most, struct arena *arena,
                         struct range_effect **ret_effects, uint32_t *ret_count) {
    const struct range_worker_effects *all = replica->worker->effects;
    uint64_t position = replica->effects->newest, before_ts = replica->applied.last_commit_ts;
    uint32_t count = 0, cap = 0, looked_at = 0;
    struct range_effect *effects = NULL;
    while (before_ts > after) {
        const struct record *record = find(all, position);
        if (!record || looked_at++ == most) return false;
        if (record->commit_ts <= after) break; /* what came behind it had no effect */
        struct range_effect effect = effect_of(record);
        if (slice_compare(effect.key, start) >= 0 &&
            (end.len == 0 || slice_compare(effect.key, end) < 0)) {
            if (count == cap) {
                cap = cap ? cap * 2 : 16;
                struct range_effect *grown = ARENA_NEW_ARRAY(arena, struct range_effect, cap);
                if (count > 0) memcpy(grown, effects, count * sizeof(*grown));
                effects = grown;
            }
            effects[count++] = effect;
        }
        before_ts = record->before_ts;
        position = record->before;
    }
    if (count > 1) qsort(effects, count, sizeof(*effects), compare);
    *ret_effects = effects;
    *ret_count = drop_repeated(effects, count);
    return true;
}

void range_effects_done(struct range_worker *worker) {
    memory_free(worker->effects->ring);
}
