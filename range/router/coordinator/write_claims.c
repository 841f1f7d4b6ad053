/* A write that a lock for update has refused claims its keys too (range/locks/update_locks.h).
 * Otherwise it would need all of them free at one moment, which steady holders never allow.
 *
 * It acquires them as an interactive transaction does, so deadlocks are broken in the same way. Its
 * attempts go on meanwhile. Once it has all claims it does not renew them: a write that is stuck
 * for another reason holds nobody up for longer than their time to live. */
#include "range/router/interactive/lock_set.h"
#include "range/router/internal.h"

#define ARENA_BLOCK_BYTES 1024u

struct router_write_claims {
    struct router_call *call; /* NULL: they were dropped, and the answer to ACQUIRE frees them */
    struct router_port port;
    struct router_lock_set set;
    struct arena arena;
    uint64_t id[2];
    bool acquiring;     /* a request is under way; else all are held */
    bool cover_attempt; /* all were held when the write's newest attempt began */
};

static void port_submit(void *ctx, const struct router_request *request, router_done_fn *done,
                        void *done_ctx) {
    router_submit_after(ctx, request, 0, done, done_ctx);
}

static uint64_t port_now_us(void *ctx) {
    return ((const struct router *)ctx)->now_us;
}

static struct router_part *part_of(const struct router_call *call) {
    return CONTAINER_OF(call->parts.next, struct router_part, in_call);
}

static void release_and_free(struct router_write_claims *claims) {
    router_lock_set_release(&claims->set, &claims->port);
    arena_done(&claims->arena);
    memory_free(claims);
}

/* A release may overtake the ACQUIRE that is under way, so another follows that one's answer. */
void router_write_claims_drop(struct router_call *call) {
    struct router_write_claims *claims = call->write_claims;
    call->write_claims = NULL;
    claims->call = NULL;
    if (claims->acquiring)
        router_txn_notify(&claims->port,
                          router_lock_set_request(&claims->set, RANGE_CLAIM_RELEASE));
    else
        release_and_free(claims);
}

/* Others wait for the write now. One of a single range pauses only briefly as it is. */
static void end_backoff(struct router_part *part) {
    if (part->fits) return;
    part->pauses = 0;
    if (part->state == PART_PAUSED) router_part_pause(part, 0);
}

/* The ages of claims are read from the clocks of their machines, by which this write may be the
 * younger one for ever. So from now on it counts as the oldest of its priority. */
static void give_way(struct router_call *call) {
    call->gave_way = true;
    router_write_claims_drop(call);
}

static void acquire(struct router_write_claims *claims);

static void on_acquired(void *ctx, const struct router_reply *reply) {
    struct router_write_claims *claims = ctx;
    claims->acquiring = false;
    if (!claims->call)
        release_and_free(claims);
    else if (reply->code != ROUTER_OK)
        router_write_claims_drop(claims->call); /* its next refusal begins anew */
    else if (!router_lock_set_take(&claims->set, &claims->port, reply))
        give_way(claims->call);
    else if (claims->set.held < claims->set.count)
        acquire(claims);
    else
        end_backoff(part_of(claims->call));
}

static void acquire(struct router_write_claims *claims) {
    const struct router_request request =
        router_lock_set_request(&claims->set, RANGE_CLAIM_ACQUIRE);
    claims->acquiring = true;
    port_submit(claims->port.ctx, &request, on_acquired, claims);
}

/* 1 is high, 0 normal, -1 low. A write of one range gets its turn at any priority. */
static int32_t priority_of(const struct router_call *call) {
    return part_of(call)->fits ? 1 : 1 - (int32_t)(call->age >> TXN_AGE_TS_BITS);
}

static void begin(struct router_call *call, const struct txn_command *command) {
    struct router *router = call->router;
    struct router_write_claims *claims = MEMORY_NEW(struct router_write_claims);
    claims->call = call;
    claims->port = (struct router_port){router, port_submit, port_now_us};
    claims->id[0] = prng_next(&router->prng);
    claims->id[1] = prng_next(&router->prng);
    claims->set.claim =
        (struct range_claim){.for_write = true,
                             .priority = priority_of(call),
                             .age = call->gave_way ? 0 : call->begun_us,
                             .request_id = slice_make(claims->id, sizeof(claims->id))};
    arena_init(&claims->arena, ARENA_BLOCK_BYTES);
    for (uint32_t i = 0; i < command->op_count; i++)
        if (!router_lock_set_want(&claims->set, &claims->arena, command->ops[i].key)) break;
    call->write_claims = claims;
    if (call->key_queue) router_key_queue_leave(call);
    acquire(claims);
}

void router_write_claims_on_refusal(struct router_call *call) {
    /* Refused in spite of its claims: they have expired, or went with a leader. */
    if (call->write_claims && call->write_claims->cover_attempt) router_write_claims_drop(call);
    if (call->write_claims) return;
    struct arena arena = {0};
    struct txn_command command;
    enum status status = txn_command_decode(call->command, &arena, &command);
    ASSERT_CMP(status, ==, STATUS_OK); /* it was encoded here */
    /* A command of one key waits at the leader, and passes between two holders. */
    if (!part_of(call)->fits || command.op_count > 1) begin(call, &command);
    arena_done(&arena);
}

void router_write_claims_on_attempt(struct router_call *call) {
    call->write_claims->cover_attempt = !call->write_claims->acquiring;
}
