#include "router/coordinator/key_wait.h"

#include "base/assert.h"
#include "base/memory.h"
#include "range/protocol/client_name.h"

#define ARENA_BLOCK_BYTES 1024u

/* ---- turns within the router ---- */

static void wake(struct router_key_waits *waits, struct txn_waiter *holder) {
    if (holder) waits->wake(CONTAINER_OF(holder, struct router_key_wait, waiter));
}

/* Escrows share their key, so they need no turn. */
void router_key_wait_join(struct router_key_waits *waits, struct router_key_wait *wait,
                          uint64_t age, const struct txn_command *command, struct slice key) {
    for (uint32_t i = 0; i < command->op_count && !wait->waiter.queue && !wait->claims; i++)
        if (!command->ops[i].escrow && slice_equal(command->ops[i].key, key))
            txn_wait_join(&waits->table, &wait->waiter, key, age);
}

void router_key_wait_join_any(struct router_key_waits *waits, struct router_key_wait *wait,
                              uint64_t age, const struct txn_command *command) {
    for (uint32_t i = 0; i < command->op_count && !wait->waiter.queue && !wait->claims; i++)
        if (!command->ops[i].escrow && txn_wait_find(&waits->table, command->ops[i].key))
            txn_wait_join(&waits->table, &wait->waiter, command->ops[i].key, age);
}

bool router_key_wait_take_turn(struct router_key_waits *waits, struct router_key_wait *wait,
                               uint64_t age, const struct txn_command *command) {
    if (waits->table.queues.count == 0 || command->guard_count > txn_command_is_attempt(command))
        return true;
    router_key_wait_join_any(waits, wait, age, command);
    /* A lower priority may starve, and a higher one must not starve behind it. */
    uint64_t oldest_of_priority = age >> TXN_AGE_TS_BITS << TXN_AGE_TS_BITS;
    if (txn_waiter_holds(&wait->waiter))
        wake(waits, txn_wait_yield(&wait->waiter, oldest_of_priority));
    return !wait->waiter.queue || txn_waiter_holds(&wait->waiter);
}

void router_key_wait_leave(struct router_key_waits *waits, struct router_key_wait *wait) {
    if (wait->waiter.queue) wake(waits, txn_wait_leave(&waits->table, &wait->waiter));
}

/* ---- claims at the leaders ---- */

/* A write acquires them as an interactive transaction does, so deadlocks are broken in the same
 * way. Once it has all claims it does not renew them: a write that is stuck for another reason
 * holds nobody up for longer than their time to live. */
struct router_write_claims {
    struct router_key_waits *waits;
    struct router_key_wait *wait; /* NULL: they were dropped; the answer to ACQUIRE frees them */
    struct router_lock_set set;
    struct arena arena;
    uint64_t id[2];
    bool acquiring;     /* a request is under way; else all are held */
    bool cover_attempt; /* all were held when the write's newest attempt began */
};

static void release_and_free(struct router_write_claims *claims) {
    router_lock_set_release(&claims->set, &claims->waits->port);
    arena_done(&claims->arena);
    memory_free(claims);
}

/* A release may overtake the ACQUIRE that is under way, so another follows that one's answer. */
void router_key_wait_drop_claims(struct router_key_wait *wait) {
    struct router_write_claims *claims = wait->claims;
    wait->claims = NULL;
    claims->wait = NULL;
    if (claims->acquiring)
        router_txn_notify(&claims->waits->port,
                          router_lock_set_request(&claims->set, RANGE_CLAIM_RELEASE));
    else
        release_and_free(claims);
}

static void acquire(struct router_write_claims *claims);

static void on_acquired(void *ctx, const struct router_reply *reply) {
    struct router_write_claims *claims = ctx;
    struct router_key_wait *wait = claims->wait;
    claims->acquiring = false;
    if (!wait) {
        release_and_free(claims);
    } else if (reply->code != ROUTER_OK) {
        router_key_wait_drop_claims(wait); /* its next refusal begins anew */
    } else if (!router_lock_set_take(&claims->set, &claims->waits->port, reply)) {
        wait->gave_way = true;
        router_key_wait_drop_claims(wait);
    } else if (claims->set.held < claims->set.count) {
        acquire(claims);
    } else {
        claims->waits->wake(wait);
    }
}

static void acquire(struct router_write_claims *claims) {
    const struct router_port *port = &claims->waits->port;
    const struct router_request request =
        router_lock_set_request(&claims->set, RANGE_CLAIM_ACQUIRE);
    claims->acquiring = true;
    port->submit(port->ctx, &request, on_acquired, claims);
}

static void begin_claims(struct router_key_waits *waits, struct router_key_wait *wait,
                         const struct router_refused_write *write,
                         const struct txn_command *command) {
    struct router_write_claims *claims = MEMORY_NEW(struct router_write_claims);
    claims->waits = waits;
    claims->wait = wait;
    claims->id[0] = prng_next(waits->prng);
    claims->id[1] = prng_next(waits->prng);
    claims->set.claim = (struct range_claim){
        .for_write = true,
        /* 1 is high, 0 normal, -1 low. A write of one range gets its turn at any priority. */
        .priority = write->one_range ? 1 : 1 - (int32_t)(write->age >> TXN_AGE_TS_BITS),
        /* Each machine reads the ages of claims from its own clock, by which this write may be the
         * younger one for ever. So once it has given way, it is the oldest of its priority. */
        .age = wait->gave_way ? 0 : write->begun_us,
        .request_id = slice_make(claims->id, sizeof(claims->id))};
    arena_init(&claims->arena, ARENA_BLOCK_BYTES);
    claims->set.claim.client =
        range_client_name_encode(account_caller(write->account), &claims->arena);
    for (uint32_t i = 0; i < command->op_count; i++)
        if (!router_lock_set_want(&claims->set, &claims->arena, command->ops[i].key)) break;
    wait->claims = claims;
    router_key_wait_leave(waits, wait);
    acquire(claims);
}

void router_key_wait_claim(struct router_key_waits *waits, struct router_key_wait *wait,
                           const struct router_refused_write *write) {
    /* Refused in spite of its claims: they have expired, or went with a leader. */
    if (wait->claims && wait->claims->cover_attempt) router_key_wait_drop_claims(wait);
    if (wait->claims) return;
    struct arena arena = {0};
    struct txn_command command;
    enum status status = txn_command_decode(write->command, &arena, &command);
    ASSERT_CMP(status, ==, STATUS_OK); /* the router encoded it */
    /* A command of one key waits at the leader, and passes between two holders. */
    if (!write->one_range || command.op_count > 1) begin_claims(waits, wait, write, &command);
    arena_done(&arena);
}

void router_key_wait_note_attempt(struct router_key_wait *wait) {
    wait->claims->cover_attempt = !wait->claims->acquiring;
}
