#include "clients/c/leased_commit.h"

#include "range/leases/write.h"

static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct library_leased_commit *commit = ctx;
    struct library_client *client = commit->db->client;
    struct library_route *route = library_client_route(client);
    if (request->op == ROUTER_WRITE && txn_command_uses_meta(request->command) && route &&
        !library_route_router(route)) {
        commit->request = *request;
        commit->done = done;
        commit->ctx = done_ctx;
        *commit->wake = true;
        return;
    }
    struct arena arena = {0};
    const struct router_request attached = lease_attach_request(request, &arena);
    const struct router_port port = library_client_port(client);
    port.submit(port.ctx, &attached, done, done_ctx);
    arena_done(&arena);
}

static uint64_t now_us(void *ctx) {
    const struct library_leased_commit *commit = ctx;
    return library_client_now_us(commit->db->client);
}

struct router_port library_leased_commit_port(struct library_leased_commit *commit) {
    return (struct router_port){.ctx = commit, .submit = submit, .now_us = now_us};
}

/* 0: the command names several. */
static int64_t only_lease(const struct txn_command *command) {
    int64_t lease = 0;
    for (uint32_t i = 0; i < command->op_count; i++) {
        if (!command->ops[i].tracked) continue;
        if (lease != 0 && lease != command->ops[i].lease) return 0;
        lease = command->ops[i].lease;
    }
    return lease;
}

/* WriteWithLease attaches every put, so one without the lease goes as a delete and an insert.
 * `origins` gets the index that each new operation had. Both lie in the arena. */
static struct txn_command without_plain_puts(struct txn_command command, struct arena *arena,
                                             uint32_t **ret_origins) {
    struct txn_op *ops = ARENA_NEW_ARRAY(arena, struct txn_op, 2 * (size_t)command.op_count);
    uint32_t *origins = ARENA_NEW_ARRAY(arena, uint32_t, 2 * (size_t)command.op_count);
    uint32_t count = 0;
    for (uint32_t i = 0; i < command.op_count; i++) {
        struct txn_op op = command.ops[i];
        if (op.kind == TXN_OP_PUT && !op.tracked) {
            origins[count] = i;
            ops[count++] = (struct txn_op){.kind = TXN_OP_DELETE, .key = op.key};
            op.kind = TXN_OP_INSERT;
        }
        origins[count] = i;
        ops[count++] = op;
    }
    command.ops = ops;
    command.op_count = count;
    *ret_origins = origins;
    return command;
}

static bool names_an_operation(enum txn_result result) {
    return result == TXN_REFUSED_EXISTS || result == TXN_REFUSED_NOT_A_NUMBER ||
           result == TXN_REFUSED_OVERFLOW || result == TXN_REFUSED_BOUND;
}

/* The reply borrows from the arena and the caller. */
static struct router_reply write_with_lease(struct library_lease_caller *caller,
                                            const struct router_request *request, int64_t lease,
                                            struct arena *arena) {
    uint32_t *origins = NULL;
    const struct txn_command command = without_plain_puts(*request->command, arena, &origins);
    uint64_t at_us = library_client_now_us(caller->client);
    const struct library_lease_call call = {
        .request = {.op = LEASE_WRITE, .id = lease, .command = &command, .once = request->once},
        .timeout_us = request->deadline_us > at_us ? request->deadline_us - at_us : 1};
    enum router_code code = library_lease_call(caller, &call);
    if (code == ROUTER_INVALID)
        buf_printf(&caller->text, " (a lease in a transaction needs servers newer than 0.2.0)");
    if (code != ROUTER_OK)
        return (struct router_reply){.code = caller->in_doubt ? ROUTER_UNKNOWN : code,
                                     .text = slice_from_buf(&caller->text)};
    if (!caller->answer->outcome)
        return (struct router_reply){.code = ROUTER_UNKNOWN,
                                     .text = SLICE_LITERAL("the server's answer has no outcome")};
    struct txn_outcome *outcome = ARENA_NEW_ARRAY(arena, struct txn_outcome, 1);
    *outcome = *caller->answer->outcome;
    if (names_an_operation(outcome->result) && outcome->index < command.op_count)
        outcome->index = origins[outcome->index];
    return (struct router_reply){.outcome = outcome, .once = &caller->answer->once};
}

void library_leased_commit_send(struct library_leased_commit *commit) {
    while (commit->done) { /* an answer may make the transaction submit again */
        router_done_fn *done = commit->done;
        commit->done = NULL;
        struct arena arena = {0};
        struct router_reply reply = {
            .code = ROUTER_INVALID,
            .text = SLICE_LITERAL("a transaction names one lease at most, unless the connection "
                                  "has a router of its own; use one lease, or set placement")};
        int64_t lease = only_lease(commit->request.command);
        if (lease != 0)
            reply = write_with_lease(&commit->db->leases, &commit->request, lease, &arena);
        done(commit->ctx, &reply);
        arena_done(&arena);
    }
}
