#include "rpc/node/blockers.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/codec.h"
#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "base/printable.h"
#include "rpc/activity/names.h"

#define END_COMMAND "flotilla admin activity end " RPC_ACTIVITY_ID_FORMAT
/* A longer chain is taken for a cycle, which the nodes are about to break. */
#define CHAIN_MAX 64U
/* A commit holds its locks for a moment, and is in the way only if it does not end. */
#define LASTING_WAIT_US 1000000U

struct rpc_blocked {
    struct idmap_node by_waiter, by_line, by_head;
    uint64_t waiter; /* 0: it is no transaction */
    uint64_t range_id;
    bool holder_waits;
    struct rpc_blocker holder; /* `waiting`: at this key */
    uint64_t head;             /* the id of the holder at the head of its chain */
    size_t blocker;            /* if it is in the map by head: that one's place */
};

void rpc_blockers_add(struct rpc_blockers *blockers, uint64_t node_id,
                      const struct range_contention *wait) {
    MEMORY_RESERVE(blockers->waits, blockers->wait_cap, blockers->wait_count + 1);
    blockers->waits[blockers->wait_count++] =
        (struct rpc_blocked){.waiter = rpc_activity_id_of_txn(wait->waiter),
                             .range_id = wait->range_id,
                             .holder_waits = wait->holder_waits,
                             .holder = {.id = rpc_activity_id_of_txn(wait->holder),
                                        .node_id = node_id,
                                        .key = arena_copy(&blockers->arena, wait->key),
                                        .client = wait->holder_client,
                                        .for_update = wait->for_update,
                                        .in_interval = wait->in_interval,
                                        .held_us = wait->held_us,
                                        .longest_wait_us = wait->waited_us,
                                        .waiting = wait->key_waiters}};
}

void rpc_blockers_done(struct rpc_blockers *blockers) {
    memory_free(blockers->items);
    memory_free(blockers->waits);
    arena_done(&blockers->arena);
    *blockers = (struct rpc_blockers){0};
}

/* ---- finding them ---- */

/* The wait for the head of its chain. A cycle is headed by its holder with the least id.
 * NULL: the chain goes on with a wait that no node has listed. */
static const struct rpc_blocked *follow(const struct idmap *by_waiter,
                                        const struct rpc_blocked *wait) {
    const struct rpc_blocked *least = NULL;
    for (uint32_t step = 0; step < 2 * CHAIN_MAX; step++) {
        struct idmap_node *next = idmap_get(by_waiter, wait->holder.id);
        if (!next) return wait->holder_waits ? NULL : wait;
        wait = CONTAINER_OF(next, struct rpc_blocked, by_waiter);
        if (step >= CHAIN_MAX && (!least || wait->holder.id < least->holder.id)) least = wait;
    }
    return least;
}

/* Each wait of a line tells that line's length, so only the first counts. Redacted keys look
 * alike; their lengths may still tell two lines apart. */
static uint64_t count_once(struct idmap *lines, struct rpc_blocked *wait) {
    const struct rpc_blocker *holder = &wait->holder;
    if (holder->waiting <= 1) return 1;
    const uint64_t words[] = {holder->id, wait->range_id, holder->waiting};
    const uint64_t id =
        checksum64_seeded(holder->key, checksum64(slice_make(words, sizeof(words))));
    if (idmap_get(lines, id)) return 0;
    idmap_put(lines, &wait->by_line, id);
    return holder->waiting;
}

static struct rpc_blocker *blocker_of(struct rpc_blockers *blockers, struct idmap *by_head,
                                      struct rpc_blocked *wait, const struct rpc_blocker *head) {
    struct idmap_node *known = idmap_get(by_head, head->id);
    if (known) return &blockers->items[CONTAINER_OF(known, struct rpc_blocked, by_head)->blocker];
    idmap_put(by_head, &wait->by_head, head->id);
    wait->blocker = blockers->count++;
    blockers->items[wait->blocker] = *head;
    blockers->items[wait->blocker].waiting = 0;
    return &blockers->items[wait->blocker];
}

static int worst_first(const void *left, const void *right) {
    const struct rpc_blocker *a = left;
    const struct rpc_blocker *b = right;
    if (a->waiting != b->waiting) return a->waiting < b->waiting ? 1 : -1;
    return (a->longest_wait_us < b->longest_wait_us) - (a->longest_wait_us > b->longest_wait_us);
}

static void drop_passing(struct rpc_blockers *blockers) {
    size_t kept = 0;
    for (size_t i = 0; i < blockers->count; i++)
        if (blockers->items[i].for_update || blockers->items[i].longest_wait_us >= LASTING_WAIT_US)
            blockers->items[kept++] = blockers->items[i];
    blockers->count = kept;
}

void rpc_blockers_find(struct rpc_blockers *blockers) {
    struct idmap by_waiter = {0};
    struct idmap lines = {0};
    struct idmap by_head = {0};
    if (blockers->wait_count == 0) return;
    blockers->items = memory_alloc(blockers->wait_count * sizeof(*blockers->items));
    for (size_t i = 0; i < blockers->wait_count; i++) {
        struct rpc_blocked *wait = &blockers->waits[i];
        if (wait->waiter != 0 && !idmap_get(&by_waiter, wait->waiter))
            idmap_put(&by_waiter, &wait->by_waiter, wait->waiter);
    }
    for (size_t i = 0; i < blockers->wait_count; i++) {
        struct rpc_blocked *wait = &blockers->waits[i];
        const struct rpc_blocked *last = follow(&by_waiter, wait);
        if (!last) continue;
        const struct rpc_blocker *head = &last->holder;
        struct rpc_blocker *blocker = blocker_of(blockers, &by_head, wait, head);
        wait->head = head->id;
        blocker->waiting += count_once(&lines, wait);
        blocker->held_us = max_u64(blocker->held_us, head->held_us);
        if (head->longest_wait_us <= blocker->longest_wait_us) continue;
        blocker->longest_wait_us = head->longest_wait_us;
        blocker->node_id = head->node_id;
        blocker->key = head->key;
        blocker->in_interval = head->in_interval;
    }
    drop_passing(blockers);
    qsort(blockers->items, blockers->count, sizeof(*blockers->items), worst_first);
    idmap_done(&by_waiter);
    idmap_done(&lines);
    idmap_done(&by_head);
}

/* ---- showing them ---- */

static void print_holder(const struct rpc_blocker *blocker, struct buf *out) {
    buf_printf(out, "transaction " RPC_ACTIVITY_ID_FORMAT, blocker->id);
    rpc_caller_append_of(&blocker->client, out);
}

static void print_waiting(const struct rpc_blocker *blocker, struct buf *out) {
    buf_printf(out, "%" PRIu64 " %s behind it", blocker->waiting,
               blocker->waiting == 1 ? "request waits" : "requests wait");
}

static bool blocks_node(const struct rpc_blockers *blockers, const struct rpc_blocker *blocker,
                        uint64_t node_id) {
    for (size_t i = 0; i < blockers->wait_count; i++)
        if (blockers->waits[i].head == blocker->id && blockers->waits[i].holder.node_id == node_id)
            return true;
    return false;
}

/* The status speaks of a lock that lasts, so it is the oldest that counts, not the longest line. */
const char *rpc_blockers_advise(struct rpc_blockers *blockers, uint64_t node_id) {
    const struct rpc_blocker *oldest = NULL;
    for (size_t i = 0; i < blockers->count; i++) {
        const struct rpc_blocker *blocker = &blockers->items[i];
        if (blocker->for_update && (!oldest || blocker->held_us > oldest->held_us) &&
            blocks_node(blockers, blocker, node_id))
            oldest = blocker;
    }
    if (!oldest) return NULL;
    struct buf text = {0};
    print_holder(oldest, &text);
    for (size_t i = 0; i < text.len; i++) /* a client's name must not pass for a command */
        if (text.data[i] == '`') text.data[i] = '?';
    buf_printf(&text, " has held a lock for %.0f s, and ", (double)oldest->held_us / 1e6);
    print_waiting(oldest, &text);
    buf_printf(&text, "; `" END_COMMAND "` ends it", oldest->id);
    const char *advice = arena_copy_text(&blockers->arena, slice_from_buf(&text));
    buf_done(&text);
    return advice;
}

void rpc_blockers_print(const struct rpc_blockers *blockers, struct buf *out) {
    for (size_t i = 0; i < blockers->count; i++) {
        const struct rpc_blocker *blocker = &blockers->items[i];
        buf_printf(out, "IN THE WAY: ");
        print_holder(blocker, out);
        buf_printf(out, "\n  it %s %s ", blocker->for_update ? "has held" : "holds",
                   blocker->in_interval ? "an interval with the key" : "key");
        printable_append(out, blocker->key);
        if (blocker->for_update) buf_printf(out, " for %.1f s", (double)blocker->held_us / 1e6);
        buf_printf(out, ", and ");
        print_waiting(blocker, out);
        buf_append_byte(out, '\n');
        if (blocker->for_update) buf_printf(out, "  to end it: " END_COMMAND "\n", blocker->id);
    }
}

static void add_blocker(const struct rpc_blocker *blocker, cJSON *object) {
    struct buf command = {0};
    buf_printf(&command, END_COMMAND, blocker->id);
    rpc_activity_id_add_json(object, "id", blocker->id);
    rpc_caller_add_json(object, "client", &blocker->client);
    json_add_u64(object, "node", blocker->node_id);
    json_add_escaped(object, "key", blocker->key);
    json_add_bool(object, "in_interval", blocker->in_interval);
    json_add_known(object, "held_ms", blocker->for_update ? blocker->held_us / 1000 : UINT64_MAX);
    json_add_u64(object, "waiting", blocker->waiting);
    json_add_u64(object, "longest_wait_ms", blocker->longest_wait_us / 1000);
    json_add_text(object, "end_command", blocker->for_update ? buf_text(&command) : NULL);
    buf_done(&command);
}

void rpc_blockers_add_json(const struct rpc_blockers *blockers, size_t count_max, cJSON *object) {
    cJSON *list = json_add_array(object, "blockers");
    for (size_t i = 0; i < blockers->count && i < count_max; i++)
        add_blocker(&blockers->items[i], json_add_object(list, NULL));
}
