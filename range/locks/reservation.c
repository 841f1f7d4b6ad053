/* A command needs all of its keys free at one moment. While it waits for one, rivals may take the
 * next, and that might never end. So a command that keeps meeting locks *reserves* its keys: new
 * prewrites that would stand in its way are refused, until it is answered.
 *
 * Nothing waits for a reservation, so it closes no cycle. It ends when one holder has kept its
 * command waiting for RANGE_LOCK_PATIENCE_US, so a lock that lasts closes no other key. A range has
 * one at a time. The intervals of guards neither reserve nor are refused: writes have fences for
 * those. A clear reserves from its first wait on, since it needs very many keys. */
#include "range/locks/internal.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "range/metrics.h"
#include "range/requests/requests.h"

/* Guards share a key with guards, and escrows with escrows. */
enum use { USE_ALONE, USE_GUARD, USE_ESCROW, USES };

struct range_reservation {
    uint64_t age;            /* prewrites that are as old pass */
    struct slice start, end; /* around its clears, and behind `uses`; empty: it has none */
    uint32_t count;
    uint64_t uses[]; /* a hash of each key and its use, in order */
};

static enum use use_of(const struct txn_op *op) {
    return op->escrow ? USE_ESCROW : USE_ALONE;
}

static int compare_hashes(const void *a, const void *b) {
    const uint64_t left = *(const uint64_t *)a;
    const uint64_t right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static void bound_clears(const struct txn_command *command, struct slice *start,
                         struct slice *end) {
    for (uint32_t i = 0; i < command->op_count; i++) {
        const struct txn_op *op = &command->ops[i];
        if (op->kind != TXN_OP_CLEAR) continue;
        if (start->len == 0 || slice_compare(op->key, *start) < 0) *start = op->key;
        if (slice_compare(op->value, *end) > 0) *end = op->value;
    }
}

static struct range_reservation *reservation_new(const struct txn_command *command) {
    const size_t count = (size_t)command->op_count + command->guard_count;
    struct slice start = SLICE_EMPTY;
    struct slice end = SLICE_EMPTY;
    bound_clears(command, &start, &end);
    struct range_reservation *made =
        memory_zalloc(sizeof(*made) + count * sizeof(*made->uses) + start.len + end.len);
    if (end.len > 0) {
        uint8_t *bytes = (uint8_t *)&made->uses[count];
        made->start = slice_make(memcpy(bytes, start.data, start.len), start.len);
        made->end = slice_make(memcpy(bytes + start.len, end.data, end.len), end.len);
    }
    made->age = command->part ? command->part->age : 0;
    for (uint32_t i = 0; i < command->op_count; i++)
        made->uses[made->count++] = checksum64(command->ops[i].key) + use_of(&command->ops[i]);
    for (uint32_t i = 0; i < command->guard_count; i++)
        made->uses[made->count++] = checksum64(command->guards[i].key) + USE_GUARD;
    qsort(made->uses, made->count, sizeof(*made->uses), compare_hashes);
    return made;
}

void range_reservation_make(struct range_pending *pending) {
    if (range_pending_reservation(pending->replica)) return;
    struct arena arena = {0};
    struct txn_command command;
    enum status status = txn_command_decode(pending->bytes, &arena, &command);
    ASSERT(status == STATUS_OK); /* it was decoded when it was admitted */
    /* A group goes on without the members whose keys are locked. */
    bool is_group = command.part && txn_part_is_of_group(command.part);
    if (!is_group && (command.op_count + command.guard_count > 1 || pending->written.has_span))
        range_pending_reserve(pending, reservation_new(&command));
    arena_done(&arena);
}

static bool excludes(const struct range_reservation *reservation, struct slice key, enum use use) {
    const uint64_t hash = checksum64(key);
    if (slice_compare(reservation->start, key) <= 0 && slice_compare(key, reservation->end) < 0)
        return true;
    for (enum use other = USE_ALONE; other < USES; other++) {
        const uint64_t sought = hash + other;
        if ((other != use || use == USE_ALONE) &&
            bsearch(&sought, reservation->uses, reservation->count, sizeof(sought), compare_hashes))
            return true;
    }
    return false;
}

static struct slice find_excluded(const struct range_reservation *reservation,
                                  const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (excludes(reservation, command->ops[i].key, use_of(&command->ops[i])))
            return command->ops[i].key;
    for (uint32_t i = 0; i < command->guard_count; i++) {
        const struct txn_guard *guard = &command->guards[i];
        if (guard->end.len == 0 ? excludes(reservation, guard->key, USE_GUARD)
                                : slice_compare(guard->key, reservation->end) < 0 &&
                                      slice_compare(reservation->start, guard->end) < 0)
            return guard->key;
    }
    return SLICE_EMPTY;
}

/* The refusal names a lock for update without a holder. Routers of all releases give way to that,
 * and recover nobody. */
struct slice range_reservation_refusal(const struct range_replica *replica, struct slice key) {
    const struct txn_lock lock = {.key = key, .kind = TXN_LOCK_READ, .anchor = key, .part = key};
    struct buf detail = {0};
    txn_lock_encode(&detail, &lock);
    const struct slice kept = arena_copy(&replica->worker->arena, slice_from_buf(&detail));
    buf_done(&detail);
    metric_add(&metric_range_refused_locked_total, 1);
    return kept;
}

bool range_reservation_bars(const struct range_replica *replica, const struct txn_command *prewrite,
                            struct slice *ret_detail) {
    const struct range_reservation *reservation = range_pending_reservation(replica);
    if (!reservation || prewrite->part->age <= reservation->age) return false;
    const struct slice key = find_excluded(reservation, prewrite);
    if (key.len == 0) return false;
    *ret_detail = range_reservation_refusal(replica, key);
    return true;
}
