/* Guards and operations, as a program puts them together. */
#include "base/memory.h"
#include "clients/c/internal.h"

#define ARENA_BLOCK_BYTES 1024u

struct flotilla_command {
    struct arena arena;            /* of keys and values */
    struct buf guards;             /* an array of struct txn_guard */
    struct buf ops;                /* an array of struct txn_op */
    struct router_hold_ends *ends; /* NULL: none */
    const char *problem;           /* of a part that it could not take; NULL: none */
};

struct flotilla_command *flotilla_command_new(void) {
    struct flotilla_command *command = MEMORY_NEW(struct flotilla_command);
    arena_init(&command->arena, ARENA_BLOCK_BYTES);
    return command;
}

void flotilla_command_free(struct flotilla_command *command) {
    if (!command) return;
    arena_done(&command->arena);
    buf_done(&command->guards);
    buf_done(&command->ops);
    memory_free(command);
}

bool library_command_view(struct flotilla *db, const struct flotilla_command *command,
                          struct txn_command *ret_view, const struct router_hold_ends **ret_ends) {
    static const struct flotilla_command empty;
    if (!command) command = &empty;
    const char *problem = command->problem;
    if (command->ends && !ret_ends)
        problem = "only flotilla_write takes a command that confirms or releases holds";
    if (problem) {
        library_report_invalid(db, problem);
        return false;
    }
    if (ret_ends) *ret_ends = command->ends;
    *ret_view = (struct txn_command){
        .guard_count = (uint32_t)(command->guards.len / sizeof(struct txn_guard)),
        .op_count = (uint32_t)(command->ops.len / sizeof(struct txn_op)),
        .guards = (void *)command->guards.data,
        .ops = (void *)command->ops.data};
    return true;
}

/* ---- guards ---- */

static void add_guard(struct flotilla_command *command, struct flotilla_bytes key,
                      struct txn_guard guard) {
    guard.key = arena_copy(&command->arena, library_slice(key));
    guard.end = arena_copy(&command->arena, guard.end);
    guard.value = arena_copy(&command->arena, guard.value);
    buf_append(&command->guards, slice_make(&guard, sizeof(guard)));
}

void flotilla_command_if_exists(struct flotilla_command *command, struct flotilla_bytes key) {
    add_guard(command, key, (struct txn_guard){.kind = TXN_GUARD_EXISTS});
}

void flotilla_command_if_absent(struct flotilla_command *command, struct flotilla_bytes key) {
    add_guard(command, key, (struct txn_guard){.kind = TXN_GUARD_ABSENT});
}

void flotilla_command_if_equals(struct flotilla_command *command, struct flotilla_bytes key,
                                struct flotilla_bytes value) {
    add_guard(command, key,
              (struct txn_guard){.kind = TXN_GUARD_EQUALS, .value = library_slice(value)});
}

void flotilla_command_if_version(struct flotilla_command *command, struct flotilla_bytes key,
                                 uint64_t version) {
    add_guard(command, key, (struct txn_guard){.kind = TXN_GUARD_VERSION, .version = version});
}

void flotilla_command_if_unchanged(struct flotilla_command *command, struct flotilla_bytes start,
                                   struct flotilla_bytes end, uint64_t version) {
    add_guard(command, start,
              (struct txn_guard){
                  .kind = TXN_GUARD_UNCHANGED, .end = library_slice(end), .version = version});
}

void flotilla_command_if_span_unchanged(struct flotilla_command *command,
                                        const struct flotilla_interval *interval,
                                        uint64_t version) {
    struct buf end = {0};
    const struct router_interval keys = library_interval(interval, &end);
    if (keys.end.len == 0)
        command->problem = "a span that is guarded needs an end";
    else
        flotilla_command_if_unchanged(command, interval->start, library_bytes(keys.end), version);
    buf_done(&end);
}

/* ---- operations ---- */

static void add_op(struct flotilla_command *command, struct flotilla_bytes key, struct txn_op op) {
    op.key = arena_copy(&command->arena, library_slice(key));
    op.value = arena_copy(&command->arena, op.value);
    buf_append(&command->ops, slice_make(&op, sizeof(op)));
}

void flotilla_command_put(struct flotilla_command *command, struct flotilla_bytes key,
                          struct flotilla_bytes value) {
    add_op(command, key, (struct txn_op){.kind = TXN_OP_PUT, .value = library_slice(value)});
}

void flotilla_command_insert(struct flotilla_command *command, struct flotilla_bytes key,
                             struct flotilla_bytes value) {
    add_op(command, key, (struct txn_op){.kind = TXN_OP_INSERT, .value = library_slice(value)});
}

void flotilla_command_put_with_ttl(struct flotilla_command *command, struct flotilla_bytes key,
                                   struct flotilla_bytes value, uint64_t ttl_ms) {
    add_op(command, key, library_op_with_ttl(TXN_OP_PUT, key, value, ttl_ms));
}

void flotilla_command_insert_with_ttl(struct flotilla_command *command, struct flotilla_bytes key,
                                      struct flotilla_bytes value, uint64_t ttl_ms) {
    add_op(command, key, library_op_with_ttl(TXN_OP_INSERT, key, value, ttl_ms));
}

void flotilla_command_delete(struct flotilla_command *command, struct flotilla_bytes key) {
    add_op(command, key, (struct txn_op){.kind = TXN_OP_DELETE});
}

void flotilla_command_clear(struct flotilla_command *command,
                            const struct flotilla_interval *interval, unsigned flags) {
    struct buf end = {0};
    const struct txn_op op = library_clear_op(interval, flags, &end);
    add_op(command, (struct flotilla_bytes){op.key.data, op.key.len}, op);
    buf_done(&end);
}

void flotilla_command_add(struct flotilla_command *command, struct flotilla_bytes key,
                          int64_t delta, const struct flotilla_bounds *bounds) {
    add_op(command, key, library_add_op(key, delta, bounds));
}

void flotilla_command_add_escrow(struct flotilla_command *command, struct flotilla_bytes key,
                                 int64_t delta, const struct flotilla_bounds *bounds) {
    struct txn_op op = library_add_op(key, delta, bounds);
    op.escrow = true;
    add_op(command, key, op);
}

void flotilla_command_add_with(struct flotilla_command *command, struct flotilla_bytes key,
                               const char *delta, const struct flotilla_add_options *options) {
    struct txn_op op;
    if (!command->problem) command->problem = library_add_op_with(key, delta, options, &op);
    if (!command->problem) add_op(command, key, op);
}

void flotilla_command_max(struct flotilla_command *command, struct flotilla_bytes key,
                          int64_t number) {
    add_op(command, key, (struct txn_op){.kind = TXN_OP_MAX, .number = number});
}

void flotilla_command_min(struct flotilla_command *command, struct flotilla_bytes key,
                          int64_t number) {
    add_op(command, key, (struct txn_op){.kind = TXN_OP_MIN, .number = number});
}

void flotilla_command_put_with_expiry(struct flotilla_command *command, struct flotilla_bytes key,
                                      struct flotilla_bytes value,
                                      const struct flotilla_expiry *expiry) {
    const struct txn_op op = {.kind = TXN_OP_PUT, .value = library_slice(value)};
    add_op(command, key, library_op_with_expiry(op, expiry));
}

void flotilla_command_insert_with_expiry(struct flotilla_command *command,
                                         struct flotilla_bytes key, struct flotilla_bytes value,
                                         const struct flotilla_expiry *expiry) {
    const struct txn_op op = {.kind = TXN_OP_INSERT, .value = library_slice(value)};
    add_op(command, key, library_op_with_expiry(op, expiry));
}

void flotilla_command_max_with_expiry(struct flotilla_command *command, struct flotilla_bytes key,
                                      int64_t number, const struct flotilla_expiry *expiry) {
    const struct txn_op op = {.kind = TXN_OP_MAX, .number = number};
    add_op(command, key, library_op_with_expiry(op, expiry));
}

void flotilla_command_min_with_expiry(struct flotilla_command *command, struct flotilla_bytes key,
                                      int64_t number, const struct flotilla_expiry *expiry) {
    const struct txn_op op = {.kind = TXN_OP_MIN, .number = number};
    add_op(command, key, library_op_with_expiry(op, expiry));
}

/* ---- holds ---- */

static void end_hold(struct flotilla_command *command, struct router_hold_end end) {
    if (!command->ends) {
        command->ends = arena_alloc(&command->arena, sizeof(*command->ends));
        *command->ends = (struct router_hold_ends){0};
    }
    if (command->ends->count == ROUTER_HOLD_ENDS_MAX)
        command->problem = "a write can end at most 16 holds";
    else
        command->ends->items[command->ends->count++] = end;
}

void flotilla_command_confirm(struct flotilla_command *command, int64_t hold,
                              const char *keep_amount) {
    struct router_hold_end end;
    if (!command->problem) command->problem = library_confirmation(hold, keep_amount, &end);
    if (!command->problem) end_hold(command, end);
}

void flotilla_command_release(struct flotilla_command *command, int64_t hold) {
    end_hold(command, (struct router_hold_end){.id = hold, .release = true});
}
