/* Which worker of a store owns a range: a table, since the right half of a split starts where its
 * parent is, and replicas go from one worker to another (migration.c). A range that the table does
 * not name belongs to the worker that its id says; so a message for a range that nobody here has
 * yet finds its way, too.
 *
 * Messages follow the owner a little later: as long as some of a range wait in the mailbox of its
 * former owner, all others go there as well, and that one passes them on. So they arrive in the
 * order in which they came.
 *
 * Any thread may look; entries are made by the owner, before anything of the range can arrive. */
#include "range/node/internal.h"

#include "base/assert.h"
#include "base/containers/list.h"
#include "base/memory.h"

struct owner {
    struct idmap_node by_range;
    uint32_t worker;
    uint32_t route; /* worker whose mailbox gets the range's messages */
    uint64_t gone;  /* highest id of a replica that was removed here; 0: none */
};

void range_owners_init(struct range_owners *owners, uint32_t worker_count) {
    *owners = (struct range_owners){.worker_count = worker_count};
    ASSERT(pthread_rwlock_init(&owners->lock, NULL) == 0);
}

void range_owners_done(struct range_owners *owners) {
    struct idmap_node *node;
    while ((node = idmap_next(&owners->by_range, NULL)) != NULL) {
        idmap_remove(&owners->by_range, node->id);
        memory_free(CONTAINER_OF(node, struct owner, by_range));
    }
    idmap_done(&owners->by_range);
    ASSERT(pthread_rwlock_destroy(&owners->lock) == 0);
}

static void lock_for_writing(struct range_owners *owners) {
    ASSERT(pthread_rwlock_wrlock(&owners->lock) == 0);
}

static void unlock(struct range_owners *owners) {
    ASSERT(pthread_rwlock_unlock(&owners->lock) == 0);
}

void range_owners_hold(struct range_owners *owners) {
    if (owners->worker_count > 1) ASSERT(pthread_rwlock_rdlock(&owners->lock) == 0);
}

void range_owners_release(struct range_owners *owners) {
    if (owners->worker_count > 1) unlock(owners);
}

/* Locked. */
static const struct owner *find(const struct range_owners *owners, uint64_t range_id) {
    const struct idmap_node *node = idmap_get(&owners->by_range, range_id);
    return node ? CONTAINER_OF(node, struct owner, by_range) : NULL;
}

static uint32_t by_id(const struct range_owners *owners, uint64_t range_id) {
    return (uint32_t)(range_id % owners->worker_count);
}

uint32_t range_owners_get(struct range_owners *owners, uint64_t range_id) {
    if (owners->worker_count == 1) return 0;
    range_owners_hold(owners);
    const struct owner *owner = find(owners, range_id);
    uint32_t worker = owner ? owner->worker : by_id(owners, range_id);
    range_owners_release(owners);
    return worker;
}

uint32_t range_owners_route(const struct range_owners *owners, uint64_t range_id) {
    if (owners->worker_count == 1) return 0;
    const struct owner *owner = find(owners, range_id);
    return owner ? owner->route : by_id(owners, range_id);
}

/* Made when it is missing, with what the id says. Locked for writing. */
static struct owner *owner_of(struct range_owners *owners, uint64_t range_id) {
    struct idmap_node *node = idmap_get(&owners->by_range, range_id);
    if (node) return CONTAINER_OF(node, struct owner, by_range);
    struct owner *owner = MEMORY_NEW(struct owner);
    owner->worker = owner->route = by_id(owners, range_id);
    idmap_put(&owners->by_range, &owner->by_range, range_id);
    return owner;
}

void range_owners_set(struct range_owners *owners, uint64_t range_id, uint32_t worker) {
    ASSERT_CMP(worker, <, owners->worker_count);
    if (owners->worker_count == 1) return;
    lock_for_writing(owners);
    struct owner *owner = owner_of(owners, range_id);
    owner->worker = owner->route = worker;
    unlock(owners);
}

void range_owners_move(struct range_owners *owners, uint64_t range_id, uint32_t worker) {
    ASSERT_CMP(worker, <, owners->worker_count);
    lock_for_writing(owners);
    struct owner *owner = owner_of(owners, range_id);
    ASSERT_CMP(owner->route, ==, owner->worker);
    owner->worker = worker;
    unlock(owners);
}

bool range_owners_settled(struct range_owners *owners, uint64_t range_id) {
    range_owners_hold(owners);
    const struct owner *owner = find(owners, range_id);
    bool settled = !owner || owner->route == owner->worker;
    range_owners_release(owners);
    return settled;
}

bool range_owners_move_messages(struct range_owners *owners, uint64_t range_id,
                                const _Atomic uint64_t *queued) {
    lock_for_writing(owners);
    bool moves = atomic_load(queued) == 0;
    struct owner *owner = owner_of(owners, range_id);
    if (moves) owner->route = owner->worker;
    unlock(owners);
    return moves;
}

void range_owners_note_gone(struct range_owners *owners, uint64_t range_id, uint64_t replica_id) {
    if (owners->worker_count == 1) return;
    lock_for_writing(owners);
    struct owner *owner = owner_of(owners, range_id);
    if (owner->gone < replica_id) owner->gone = replica_id;
    unlock(owners);
}

uint64_t range_owners_gone(struct range_owners *owners, uint64_t range_id) {
    if (owners->worker_count == 1) return 0;
    range_owners_hold(owners);
    const struct owner *owner = find(owners, range_id);
    uint64_t gone = owner ? owner->gone : 0;
    range_owners_release(owners);
    return gone;
}

void range_owners_forget(struct range_owners *owners, uint64_t range_id) {
    lock_for_writing(owners);
    struct idmap_node *node = idmap_remove(&owners->by_range, range_id);
    unlock(owners);
    if (node) memory_free(CONTAINER_OF(node, struct owner, by_range));
}
