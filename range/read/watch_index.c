/* The watches of a range that are asleep, by their keys.
 *
 * A watch falls asleep when it has seen everything up to the closed timestamp of its keys. It wakes
 * when one of those keys gets a version, or gains or loses a lock for writing. Waking takes it out
 * of the tree, so a round visits it once however many of its keys change, and a command visits no
 * watch of other keys.
 *
 * Invariant: the keys of a sleeper that is not behind a lock have no lock for writing, and no
 * version above pending->seen. So `seen` is brought up to date when it wakes, and not before. */
#include "range/read/internal.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "range/read/intervals.h"
#include "range/requests/requests.h"
#include "txn/journal/entry.h"

struct range_sleeper {
    struct range_interval keys; /* its bounds are in `bytes` */
    struct tree *index;         /* of replica->watches, which has `keys` */
    struct idmap_node by_call;  /* in replica->watches->by_call, unless another one has its id */
    struct range_pending *pending;
    bool behind_lock; /* a lock holds the closed timestamp of its keys back */
    bool closed_by_rounds;
    uint8_t bytes[];
};

static uint64_t id_of_call(const struct range_session *session, uint64_t call_id) {
    return (uint64_t)(uintptr_t)session * UINT64_C(0x9e3779b97f4a7c15) + call_id;
}

void range_watch_index_init(struct range_replica_watches *watches) {
    range_intervals_init(&watches->index);
    range_intervals_init(&watches->exporting);
    list_init(&watches->asleep);
}

void range_watch_sleep(struct range_pending *pending, const struct range_request *request,
                       bool behind_lock) {
    struct range_replica_watches *watches = pending->replica->watches;
    struct slice start = request->start, end = request->end;
    struct range_sleeper *sleeper = memory_alloc(sizeof(*sleeper) + start.len + end.len);
    *sleeper =
        (struct range_sleeper){.pending = pending,
                               .keys = {.start = slice_make(sleeper->bytes, start.len),
                                        .end = slice_make(sleeper->bytes + start.len, end.len),
                                        .number = watches->sleepers_total++},
                               .behind_lock = behind_lock};
    if (start.len > 0) memcpy(sleeper->bytes, start.data, start.len);
    if (end.len > 0) memcpy(sleeper->bytes + start.len, end.data, end.len);
    sleeper->index = request->watch->exports ? &watches->exporting : &watches->index;
    tree_insert(sleeper->index, &sleeper->keys.node);
    uint64_t id = id_of_call(pending->client->session, pending->call_id);
    if (!idmap_get(&watches->by_call, id)) idmap_put(&watches->by_call, &sleeper->by_call, id);
    pending->sleeper = sleeper;
    watches->behind_locks += behind_lock;
    if (behind_lock) range_delay_end(pending->replica); /* a release may be waiting */
    list_remove(&pending->link);
    list_push_back(&watches->asleep, &pending->link);
}

static void wake(struct range_sleeper *sleeper, uint64_t unchanged_ts) {
    struct range_pending *pending = sleeper->pending;
    struct range_replica_watches *watches = pending->replica->watches;
    if (!sleeper->behind_lock && pending->seen < unchanged_ts) pending->seen = unchanged_ts;
    watches->behind_locks -= sleeper->behind_lock;
    tree_remove(sleeper->index, &sleeper->keys.node);
    if (idmap_get(&watches->by_call, sleeper->by_call.id) == &sleeper->by_call)
        idmap_remove(&watches->by_call, sleeper->by_call.id);
    memory_free(sleeper);
    pending->sleeper = NULL;
    list_remove(&pending->link);
    list_push_back(&watches->due, &pending->link);
}

void range_watch_wake(struct range_pending *pending, uint64_t unchanged_ts) {
    wake(pending->sleeper, unchanged_ts);
}

struct range_pending *range_watch_find_asleep(const struct range_replica *replica,
                                              const struct range_session *session,
                                              uint64_t call_id) {
    struct idmap_node *node = idmap_get(&replica->watches->by_call, id_of_call(session, call_id));
    if (!node) return NULL;
    struct range_pending *pending = CONTAINER_OF(node, struct range_sleeper, by_call)->pending;
    return pending->client->session == session ? pending : NULL;
}

bool range_watch_is_behind_lock(const struct range_pending *pending) {
    return pending->sleeper->behind_lock;
}

bool range_watch_is_closed_by_rounds(const struct range_pending *pending) {
    return pending->sleeper->closed_by_rounds;
}

void range_watch_set_closed_by_rounds(struct range_pending *pending, bool closed) {
    pending->sleeper->closed_by_rounds = closed;
}

/* On keys without locks, the command at hand writes and locks at its own timestamp. That of a group
 * is the last of a block, which lies above the safe point as a whole. */
static uint64_t below_command(const struct range_replica *replica) {
    uint64_t last_ts = replica->apply.state.last_commit_ts;
    return max_u64(last_ts - min_u64(last_ts, TXN_GROUP_MEMBERS_MAX),
                   replica->range_state.safe_point);
}

static void wake_covering(struct range_replica *replica, struct tree *index, struct slice first,
                          struct slice last) {
    struct range_interval *keys;
    while ((keys = range_intervals_overlapping(index, first, last)) != NULL)
        wake(CONTAINER_OF(keys, struct range_sleeper, keys), below_command(replica));
}

void range_watch_wake_exporting(struct range_replica *replica, struct slice key) {
    wake_covering(replica, &replica->watches->exporting, key, key);
}

void range_watch_wake_key(struct range_replica *replica, struct slice key) {
    wake_covering(replica, &replica->watches->index, key, key);
    range_watch_wake_exporting(replica, key);
}

void range_watch_wake_span(struct range_replica *replica, struct slice first, struct slice last) {
    wake_covering(replica, &replica->watches->index, first, last);
    wake_covering(replica, &replica->watches->exporting, first, last);
}

void range_watch_wake_head(struct range_replica *replica, struct slice counter, uint64_t ts) {
    if (list_empty(&replica->watches->asleep)) return;
    struct arena arena = {.block_bytes = TXN_KEY_BYTES_MAX};
    struct slice last = txn_journal_key(&arena, counter, (struct txn_journal_name){.version = ts});
    range_watch_wake_span(replica, counter, last);
    arena_done(&arena);
}
