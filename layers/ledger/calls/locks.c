#include "layers/ledger/calls/locks.h"

#include <stdlib.h>

#include "base/numbers.h"
#include "layers/ledger/calls/memory.h"

#define HOME_BYTES 32U

_Static_assert(HOME_BYTES + LEDGER_REQUEST_ID_BYTES <= TXN_REQUEST_ID_BYTES_MAX, "the id fits");

struct ledger_locks {
    struct arena *arena;
    struct router_port port;
    struct range_claim claim;
    const struct slice *keys; /* ascending */
    uint32_t count, held;     /* the first ones are held */
    bool stays_in_line;       /* a leader has told it to give way, which its order makes needless */
    bool is_released;
    uint64_t as_of;             /* of a read under the locks */
    struct router_request read; /* that waits for them */
    router_done_fn *done;       /* of the request under way */
    void *ctx;
};

static int compare_keys(const void *a, const void *b) {
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

/* The id will be the write's anchor. A random key would add any range of the cluster to it. */
static struct slice draw_id(struct arena *arena, struct ledger_memory *memory, struct slice home) {
    struct buf id = buf_from_slice(slice_make(home.data, min_u64(home.len, HOME_BYTES)));
    buf_append(&id, ledger_memory_draw_id(memory, arena));
    const struct slice kept = arena_copy(arena, slice_from_buf(&id));
    buf_done(&id);
    return kept;
}

struct ledger_locks *ledger_locks_new(struct arena *arena, const struct ledger_env *env,
                                      struct slice home, struct slice *keys, uint32_t count) {
    struct ledger_locks *locks = arena_alloc(arena, sizeof(*locks));
    ASSERT(count > 0 && count <= RANGE_CLAIM_KEYS_MAX);
    qsort(keys, count, sizeof(*keys), compare_keys);
    *locks = (struct ledger_locks){.arena = arena, .port = env->port, .keys = keys, .count = count};
    locks->claim.age = env->port.now_us(env->port.ctx) + 1;
    locks->claim.request_id = draw_id(arena, env->memory, home);
    return locks;
}

/* For all keys. The private id tells the service that the claim is the ledger's own. */
static struct router_request claim_request(struct ledger_locks *locks,
                                           enum range_claim_action action) {
    locks->claim.action = action;
    locks->claim.holds_others = locks->held > 0 && !locks->stays_in_line;
    return (struct router_request){.op = ROUTER_GET,
                                   .deadline_us = locks->read.deadline_us,
                                   .is_admitted = true,
                                   .key_count = locks->count,
                                   .keys = locks->keys,
                                   .claim = &locks->claim,
                                   .has_private_id = true};
}

bool ledger_locks_are_active(const struct ledger_locks *locks) {
    return locks && !locks->is_released;
}

void ledger_locks_release(struct ledger_locks *locks) {
    if (!ledger_locks_are_active(locks)) return;
    locks->is_released = true;
    router_txn_notify(&locks->port, claim_request(locks, RANGE_CLAIM_RELEASE));
}

/* ---- before the read ---- */

static void on_drained(void *ctx, const struct router_reply *reply) {
    struct ledger_locks *locks = ctx;
    if (reply->code != ROUTER_OK) {
        locks->done(locks->ctx, reply);
        return;
    }
    locks->as_of = reply->as_of;
    locks->port.submit(locks->port.ctx, &locks->read, locks->done, locks->ctx);
}

/* Writes that began before the locks may commit above the next snapshot. A read waits for them all
 * the same, so the one after it sees them. */
static void drain(struct ledger_locks *locks) {
    locks->port.submit(locks->port.ctx, &locks->read, on_drained, locks);
}

static void acquire(struct ledger_locks *locks);

/* While it waits, it keeps its locks with UNBLOCKED. A RENEW would claim them again if the release
 * overtook it. */
static void on_acquired(void *ctx, const struct router_reply *reply) {
    struct ledger_locks *locks = ctx;
    uint32_t granted = 0;
    if (reply->code != ROUTER_OK) {
        locks->done(locks->ctx, reply);
        return;
    }
    while (granted < reply->row_count && reply->rows[granted].version == RANGE_CLAIM_HELD)
        granted++;
    if (granted < reply->row_count) {
        struct router_request renewal = claim_request(locks, RANGE_CLAIM_UNBLOCKED);
        renewal.key_count = locks->held + granted;
        locks->stays_in_line |= reply->rows[granted].version == RANGE_CLAIM_DEADLOCK;
        router_txn_notify(&locks->port, renewal);
    }
    locks->held += granted;
    if (locks->held < locks->count)
        acquire(locks);
    else
        drain(locks);
}

static void acquire(struct ledger_locks *locks) {
    struct router_request request = claim_request(locks, RANGE_CLAIM_ACQUIRE);
    request.keys += locks->held;
    request.key_count -= locks->held;
    locks->port.submit(locks->port.ctx, &request, on_acquired, locks);
}

/* ---- the write ---- */

/* The router releases only the keys that were written. The caller knows of no anchor guard. */
static void on_written(void *ctx, const struct router_reply *written) {
    struct ledger_locks *locks = ctx;
    struct router_reply reply = *written;
    struct txn_outcome outcome = {0};
    if (reply.code == ROUTER_OK) {
        outcome = *reply.outcome;
        reply.outcome = &outcome;
    }
    const bool is_of_guard =
        outcome.result == TXN_REFUSED_GUARD || outcome.result == TXN_REFUSED_TOO_OLD;
    if (is_of_guard && outcome.index > 0) outcome.index--;
    ledger_locks_release(locks);
    locks->done(locks->ctx, &reply);
}

/* Leaders know the holder's write by its anchor, so it has the form of an interactive transaction's
 * commit (txn/attempt.h). */
static void commit(struct ledger_locks *locks, struct router_request request) {
    struct txn_command command = *request.command;
    struct txn_guard *guards =
        ARENA_NEW_ARRAY(locks->arena, struct txn_guard, command.guard_count + 1);
    ASSERT_CMP(locks->held, ==, locks->count);
    guards[0] = (struct txn_guard){
        .kind = TXN_GUARD_ANCHOR, .key = locks->claim.request_id, .version = locks->as_of};
    for (uint32_t i = 0; i < command.guard_count; i++) {
        guards[i + 1] = command.guards[i];
        guards[i + 1].presumed = false;
    }
    command.guards = guards;
    command.guard_count++;
    command.request_id = locks->claim.request_id;
    request.command = &command;
    request.has_private_id = false;
    locks->port.submit(locks->port.ctx, &request, on_written, locks);
}

void ledger_locks_submit(struct ledger_locks *locks, const struct router_request *request,
                         router_done_fn *done, void *ctx) {
    struct router_request marked = *request;
    ASSERT(ledger_locks_are_active(locks));
    marked.claim_age = locks->claim.age;
    locks->done = done;
    locks->ctx = ctx;
    if (request->op == ROUTER_WRITE) {
        commit(locks, marked);
    } else if (locks->held < locks->count) {
        locks->read = marked;
        acquire(locks);
    } else {
        locks->port.submit(locks->port.ctx, &marked, done, ctx);
    }
}
