#include "router/expiring/rows.h"

#include "txn/reserved.h"

#define SHARED SLICE_LITERAL("s") /* ends the marker's key, and is its value */

enum row { ATTACHMENT = 'a', MARKER = 'o', TIMER = 't' };

static struct slice keep_take(struct arena *arena, struct buf *bytes) {
    struct slice kept = arena_copy(arena, slice_from_buf(bytes));
    buf_done(bytes);
    return kept;
}

static struct slice row_key(struct arena *arena, enum row row, int64_t id, struct slice suffix) {
    struct buf name = {0};
    encode_u8(&name, (uint8_t)row);
    encode_u8(&name, 'l');
    encode_u64_be(&name, (uint64_t)id);
    buf_append(&name, suffix);
    struct slice key = txn_reserved_key(arena, slice_from_buf(&name));
    buf_done(&name);
    return key;
}

struct slice router_shared_marker_key(struct arena *arena, int64_t id) {
    return row_key(arena, MARKER, id, SHARED);
}

static struct slice encode_timer(struct arena *arena, const struct router_shared_lease *lease) {
    struct buf out = {0};
    encode_u8(&out, ROUTER_SHARED_TIMER_FORMAT);
    encode_u8(&out, 0); /* it is open */
    encode_u8(&out, TXN_DONE);
    encode_varint(&out, lease->ttl_ms);
    encode_bytes(&out, lease->owner);
    encode_varint(&out, 0); /* it has no adds */
    encode_varint(&out, 0); /* nor an end yet */
    return keep_take(arena, &out);
}

struct txn_command router_shared_grant(struct arena *arena,
                                       const struct router_shared_lease *lease) {
    const struct slice timer_key = row_key(arena, TIMER, lease->id, SLICE_EMPTY);
    struct txn_guard *guard = ARENA_NEW_ARRAY(arena, struct txn_guard, 1);
    struct txn_op *ops = ARENA_NEW_ARRAY(arena, struct txn_op, 2);
    *guard = (struct txn_guard){.kind = TXN_GUARD_VERSION, .key = timer_key};
    ops[0] =
        (struct txn_op){.kind = TXN_OP_PUT, .key = timer_key, .value = encode_timer(arena, lease)};
    ops[1] = (struct txn_op){
        .kind = TXN_OP_PUT, .key = router_shared_marker_key(arena, lease->id), .value = SHARED};
    return (struct txn_command){.guard_count = 1, .guards = guard, .op_count = 2, .ops = ops};
}

struct txn_guard router_shared_guard(struct arena *arena, int64_t id) {
    return (struct txn_guard){.kind = TXN_GUARD_EQUALS,
                              .presumed = true,
                              .key = router_shared_marker_key(arena, id),
                              .value = SHARED};
}

struct txn_op router_shared_attach(struct arena *arena, struct txn_op *op, int64_t id) {
    struct buf ttl = {0};
    encode_varint(&ttl, op->ttl_ms);
    op->ttl_ms = 0;
    op->tracked = true;
    op->lease = id;
    return (struct txn_op){.kind = TXN_OP_PUT,
                           .key = row_key(arena, ATTACHMENT, id, op->key),
                           .value = keep_take(arena, &ttl)};
}

uint64_t router_leased_put_fingerprint(struct arena *arena, const struct txn_command *put,
                                       int64_t id) {
    const struct txn_op *own = put->ops;
    struct txn_guard guard = {.kind = TXN_GUARD_EXISTS,
                              .key = row_key(arena, MARKER, id, SLICE_EMPTY)};
    struct txn_op ops[] = {
        {.kind = TXN_OP_PUT, .tracked = true, .key = own->key, .value = own->value, .lease = id},
        {.kind = TXN_OP_PUT, .key = row_key(arena, ATTACHMENT, id, own->key)}};
    const struct txn_command leased = {.request_id = put->request_id,
                                       .guard_count = 1,
                                       .guards = &guard,
                                       .op_count = 2,
                                       .ops = ops};
    return txn_command_fingerprint_of(&leased);
}
