/* Before cluster version 11, a write takes one lease from the pool for each class of its ttls, and
 * then sends:
 *
 *   guards      its own ‖ one for each lease's marker
 *   operations  its own, with leases in place of ttls ‖ an attachment for each of those
 *
 * If one of the leases has ended meanwhile, nothing is recorded, and the write begins again.
 *
 * Any function that takes leases, sends or answers may free the write, so it is the last of its
 * step. */
#include "router/expiring/expiring.h"

#include "base/log.h"
#include "base/numbers.h"
#include "base/resources/account.h"
#include "router/coordinator/coordinator.h"
#include "router/core/calls.h"
#include "router/expiring/pool.h"
#include "router/expiring/rows.h"
#include "router/reply_text.h"
#include "txn/safeguards.h"

#define WRITE_BLOCK_BYTES 1024U

/* The keys of a write that share a lease. */
struct ttl_class {
    struct router_lease_use use;
    struct write *write;
    struct idmap_node by_lease_ttl;
    uint64_t ttl_ms; /* the longest of theirs */
};

struct write {
    struct router *router;
    router_done_fn *done;
    void *ctx;
    struct arena arena;
    size_t charged_bytes;          /* to the router */
    struct router_request request; /* without its command */
    struct txn_command own;
    uint32_t class_count;
    struct ttl_class *classes;
    struct ttl_class **class_of; /* of each operation; NULL: it has no ttl */
    uint32_t awaited;            /* grants */
    struct router_reply failure; /* of one of them; OK: none has failed */
};

static void take_leases(struct write *write);

static void finish(struct write *write, const struct router_reply *reply) {
    write->router->outstanding_bytes -= write->charged_bytes;
    write->done(write->ctx, reply);
    account_unref(write->request.account);
    arena_done(&write->arena);
    memory_free(write);
}

static struct router_lease_wish wish_of(const struct ttl_class *keys) {
    const struct router_request *request = &keys->write->request;
    return (struct router_lease_wish){request->user, keys->ttl_ms, request->deadline_us};
}

/* With less time, the core would refuse a grant at once. */
static bool has_time(const struct write *write) {
    const struct router *router = write->router;
    return router->now_us + ROUTER_SEND_TIME_LEFT_US_MIN <= write->request.deadline_us &&
           !router->closing;
}

/* ---- the command ---- */

static void begin_again(struct write *write, const struct ttl_class *ended) {
    const struct router_lease_wish wish = wish_of(ended);
    router_pool_forget(write->router, &wish, ended->use.id);
    if (has_time(write)) {
        take_leases(write);
        return;
    }
    finish(write, &(struct router_reply){.code = ROUTER_TIMEOUT,
                                         .text = SLICE_LITERAL("the write has waited for longer "
                                                               "than its ttl; nothing changed")});
}

/* Such an index counts the guards, and then the operations. */
static uint32_t own_index_of_work(const struct write *write, uint32_t index) {
    const struct txn_command *own = &write->own;
    if (index < own->guard_count) return index;
    const uint32_t op = index - (uint32_t)min_u64(index, own->guard_count + write->class_count);
    return own->guard_count + (uint32_t)min_u64(op, own->op_count - 1);
}

static void on_written(void *ctx, const struct router_reply *reply) {
    struct write *write = ctx;
    if (reply->code != ROUTER_OK) {
        finish(write, reply);
        return;
    }
    struct txn_outcome outcome = *reply->outcome;
    if (outcome.result == TXN_REFUSED_GUARD && !outcome.replayed &&
        outcome.index >= write->own.guard_count) {
        ASSERT_CMP(outcome.index - write->own.guard_count, <, write->class_count);
        if (reply->released) write->request.claim_age = 0;
        begin_again(write, &write->classes[outcome.index - write->own.guard_count]);
        return;
    }
    if (outcome.result == TXN_REFUSED_WORK) outcome.index = own_index_of_work(write, outcome.index);
    struct router_reply told = *reply;
    told.outcome = &outcome;
    finish(write, &told);
}

static struct txn_command with_leases(const struct write *write, struct arena *arena) {
    const struct txn_command *own = &write->own;
    struct txn_command command = *own;
    command.reserved = true;
    command.guards =
        ARENA_NEW_ARRAY(arena, struct txn_guard, (size_t)own->guard_count + write->class_count);
    command.ops = ARENA_NEW_ARRAY(arena, struct txn_op, 2 * (size_t)own->op_count);
    for (uint32_t i = 0; i < own->guard_count; i++)
        command.guards[i] = own->guards[i];
    for (uint32_t i = 0; i < write->class_count; i++)
        command.guards[command.guard_count++] =
            router_shared_guard(arena, write->classes[i].use.id);
    for (uint32_t i = 0; i < own->op_count; i++) {
        command.ops[i] = own->ops[i];
        if (!write->class_of[i]) continue;
        command.ops[command.op_count++] =
            router_shared_attach(arena, &command.ops[i], write->class_of[i]->use.id);
    }
    ASSERT(slice_equal(txn_command_anchor(&command), txn_command_anchor(own)));
    return command;
}

static void send_command(struct write *write) {
    struct arena arena = {0};
    const struct txn_command command = with_leases(write, &arena);
    struct router_request request = write->request;
    request.command = &command;
    router_coordinator_submit(write->router->coordinator, &request, on_written, write);
    arena_done(&arena);
}

/* ---- its leases ---- */

static void count_answer(struct write *write) {
    if (--write->awaited > 0) return;
    if (write->failure.code == ROUTER_OK)
        send_command(write);
    else if (write->failure.code == ROUTER_TIMEOUT && has_time(write))
        take_leases(write);
    else
        finish(write, &write->failure);
}

/* Whatever has become of the grant, the write was not sent. */
static void keep_failure(struct write *write, const struct router_reply *failure) {
    struct buf text = {0};
    buf_printf(&text, "the lease for a key with a ttl was not granted, so nothing changed: ");
    buf_append(&text, router_failure_cause(failure));
    write->failure = (struct router_reply){
        .code = failure->code == ROUTER_UNKNOWN ? ROUTER_TIMEOUT : failure->code,
        .reason = failure->reason,
        .retry_after_us = failure->retry_after_us,
        .text = arena_copy(&write->arena, slice_from_buf(&text))};
    buf_done(&text);
}

static void on_granted(struct router_lease_use *use, const struct router_reply *failure) {
    struct write *write = CONTAINER_OF(use, struct ttl_class, use)->write;
    if (failure && write->failure.code == ROUTER_OK) keep_failure(write, failure);
    count_answer(write);
}

static void take_leases(struct write *write) {
    write->failure = (struct router_reply){.code = ROUTER_OK};
    write->awaited = write->class_count + 1; /* a lease may be there at once */
    for (uint32_t i = 0; i < write->class_count; i++) {
        const struct router_lease_wish wish = wish_of(&write->classes[i]);
        router_pool_take(write->router, &wish, &write->classes[i].use);
    }
    count_answer(write);
}

/* ---- the beginning ---- */

static void sort_into_classes(struct write *write) {
    const struct txn_command *own = &write->own;
    struct idmap known = {0};
    write->classes = ARENA_NEW_ARRAY(&write->arena, struct ttl_class, own->op_count);
    write->class_of = ARENA_NEW_ARRAY(&write->arena, struct ttl_class *, own->op_count);
    for (uint32_t i = 0; i < own->op_count; i++) {
        write->class_of[i] = NULL;
        if (own->ops[i].ttl_ms == 0) continue;
        const uint64_t lease_ttl_ms = router_pool_lease_ttl_ms(own->ops[i].ttl_ms);
        struct idmap_node *node = idmap_get(&known, lease_ttl_ms);
        if (!node) {
            struct ttl_class *added = &write->classes[write->class_count++];
            *added = (struct ttl_class){.use.granted = on_granted, .write = write};
            node = &added->by_lease_ttl;
            idmap_put(&known, node, lease_ttl_ms);
        }
        struct ttl_class *keys = CONTAINER_OF(node, struct ttl_class, by_lease_ttl);
        keys->ttl_ms = max_u64(keys->ttl_ms, own->ops[i].ttl_ms);
        write->class_of[i] = keys;
    }
    idmap_done(&known);
}

static uint64_t fingerprint_of(const struct router_request *request) {
    const struct txn_command *command = request->command;
    const bool is_lone_put =
        command->guard_count == 0 && command->op_count == 1 && command->ops->kind == TXN_OP_PUT;
    if (command->fingerprint != 0) return command->fingerprint;
    struct arena arena = {0};
    const struct txn_command asked = txn_command_without_consent(*command, &arena);
    const uint64_t fingerprint =
        request->fallback_lease != 0 && is_lone_put
            ? router_leased_put_fingerprint(&arena, &asked, request->fallback_lease)
            : txn_command_fingerprint_of(&asked);
    arena_done(&arena);
    return fingerprint;
}

static struct write *write_new(struct router *router, const struct router_request *request) {
    struct write *write = MEMORY_NEW(struct write);
    struct buf encoded = {0};
    write->router = router;
    arena_init(&write->arena, WRITE_BLOCK_BYTES);
    txn_command_encode(&encoded, request->command);
    const struct slice kept = arena_copy(&write->arena, slice_from_buf(&encoded));
    buf_done(&encoded);
    ASSERT(txn_command_decode(kept, &write->arena, &write->own) == STATUS_OK); /* encoded here */
    write->own.fingerprint = fingerprint_of(request);
    write->request = (struct router_request){
        .op = ROUTER_WRITE,
        .user = arena_copy(&write->arena, request->user),
        .deadline_us = request->deadline_us > 0
                           ? request->deadline_us
                           : router->now_us + router->config.default_timeout_us,
        .account = account_ref(request->account),
        .is_admitted = request->is_admitted,
        .priority = request->priority,
        .has_private_id = request->has_private_id,
        .claim_age = request->claim_age};
    sort_into_classes(write);
    write->charged_bytes = sizeof(*write) + write->arena.used_bytes;
    router->outstanding_bytes += write->charged_bytes;
    return write;
}

static bool check_version(const struct router *router, const struct txn_command *command,
                          struct buf *error) {
    for (uint32_t i = 0; i < command->op_count; i++)
        if (txn_op_needs_deadlines(&command->ops[i]))
            return feature_check(FEATURE_DEADLINES, router_cluster_version(router), error) ==
                   STATUS_OK;
    return true;
}

/* A user's keys are checked here, because the command that is sent may name any row. */
static bool admit(const struct router_request *request, struct buf *error) {
    struct txn_command command = *request->command;
    if (!request->narrowed) command.reserved = true;
    return txn_command_check(&command, error) == STATUS_OK;
}

/* Says so before any lease is granted. */
static bool fits_with_leases(const struct write *write, struct buf *error) {
    if (write->own.op_count == 1) return true;
    struct arena arena = {0};
    const struct txn_command command = with_leases(write, &arena);
    buf_printf(error, "until the upgrade is finalized, each key with a ttl adds an operation of 4 "
                      "KiB, so write fewer at a time: ");
    const bool fits = txn_command_check(&command, error) == STATUS_OK;
    arena_done(&arena);
    return fits;
}

static void on_answer(void *ctx, const struct router_reply *reply) {
    finish(ctx, reply);
}

static void begin(struct write *write) {
    struct buf error = {0};
    if (router_has(write->router, FEATURE_DEADLINES)) {
        struct router_request request = write->request;
        request.command = &write->own;
        router_coordinator_submit(write->router->coordinator, &request, on_answer, write);
    } else if (!check_version(write->router, &write->own, &error) ||
               !fits_with_leases(write, &error)) {
        finish(write,
               &(struct router_reply){.code = ROUTER_INVALID, .text = slice_from_buf(&error)});
    } else {
        take_leases(write);
    }
    buf_done(&error);
}

static void on_version(void *ctx, const struct router_reply *reply) {
    struct write *write = ctx;
    if (reply->code == ROUTER_OK ||
        router_cluster_version(write->router) != CLUSTER_VERSION_UNKNOWN)
        begin(write);
    else
        finish(write, reply);
}

/* The map that any read needs brings the cluster's version. */
static void learn_version(struct write *write) {
    struct slice anchor = txn_command_anchor(&write->own);
    const struct router_request request = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_STALE,
                                           .key_count = 1,
                                           .keys = &anchor,
                                           .deadline_us = write->request.deadline_us,
                                           .is_admitted = true};
    router_coordinator_submit(write->router->coordinator, &request, on_version, write);
}

/* A retry of a lone put from before cluster version 10 must match that put's record. */
static void submit_with_deadlines(struct router *router, struct router_request request,
                                  router_done_fn *done, void *ctx) {
    struct txn_command command = *request.command;
    if (request.fallback_lease != 0) command.fingerprint = fingerprint_of(&request);
    request.command = &command;
    router_coordinator_submit(router->coordinator, &request, done, ctx);
}

void router_expiring_submit(struct router *router, const struct router_request *request,
                            router_done_fn *done, void *ctx) {
    const bool has_ttl = request->op == ROUTER_WRITE &&
                         txn_ops_have_ttl(request->command->ops, request->command->op_count);
    if (has_ttl && router_has(router, FEATURE_DEADLINES)) {
        submit_with_deadlines(router, *request, done, ctx);
        return;
    }
    /* The core refuses what a full router has no place for, so that waits for no grant. */
    if (!has_ttl || router_place_for(router, request, CALL_CLIENT) == PLACE_NONE) {
        router_coordinator_submit(router->coordinator, request, done, ctx);
        return;
    }
    struct buf error = {0};
    if (!admit(request, &error)) {
        done(ctx, &(struct router_reply){.code = ROUTER_INVALID, .text = slice_from_buf(&error)});
        buf_done(&error);
        return;
    }
    struct write *write = write_new(router, request);
    write->done = done;
    write->ctx = ctx;
    if (router_cluster_version(router) == CLUSTER_VERSION_UNKNOWN)
        learn_version(write);
    else
        begin(write);
}
