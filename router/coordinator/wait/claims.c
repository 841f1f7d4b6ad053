/* Writes that a lock for update has refused (wait.h). Their queue claims the key as an interactive
 * transaction does. Its claim keeps out transactions, but no writes. So once it is granted, all of
 * them go on together, and the last one releases it. Nobody renews it meanwhile: a write that is
 * stuck for another reason holds nobody up for longer than its time to live.
 *
 * Steady holders never leave several keys free at one moment. So a write's queue claims the last
 * two keys that have refused it, and from its third wait all that it writes. A queue that has some
 * keys and waits long for the next one *steps back*: it releases them, waits for that key alone,
 * and begins anew with twice the timeout. It does the same to break a deadlock. */
#include "router/coordinator/internal.h"
#include "router/coordinator/wait/queue.h"

#define WAITS_BEFORE_ALL_KEYS 2U
#define FIRST_TIMEOUT_US 250000U

/* Its name is its priority, as a zigzag varint, and its keys. Unless it is asking, it holds all. */
struct claim_queue {
    struct wait_queue queue;
    struct router_port port;
    struct router_lock_set set;
    struct arena set_arena;
    uint64_t id[2], age;
    uint64_t timeout_us, advanced_us; /* with one key, and since when it waits for that */
    bool has_stepped_back;
};

/* It only queues the request, so no write joins or leaves a queue meanwhile. The next holder will
 * want the keys that are released, so the clean-up of their writes does not linger. */
static void submit(void *ctx, const struct router_request *request, router_done_fn *done,
                   void *done_ctx) {
    struct router_coordinator *coordinator = ctx;
    struct router *router = coordinator->router;
    if (request->claim->action == RANGE_CLAIM_RELEASE)
        coordinator->linger_suspended_until_us = router->now_us + ROUTER_LINGER_SUSPEND_US;
    router_call_start(router, request, CALL_CLIENT, 0, done, done_ctx);
}

static void release(struct claim_queue *claims) {
    router_lock_set_release(&claims->set, &claims->port);
    arena_done(&claims->set_arena);
}

static void end(struct claim_queue *claims) {
    release(claims);
    wait_queue_done(&claims->queue);
    memory_free(claims);
}

/* `only` is one of its keys; empty: it wants all. The id is new, since a release may be late. */
static void want(struct claim_queue *claims, struct slice only) {
    struct router *router = claims->queue.coordinator->router;
    struct decoder name = decoder_make(claims->queue.by_name.key);
    claims->id[0] = prng_next(&router->prng);
    claims->id[1] = prng_next(&router->prng);
    claims->has_stepped_back = only.len > 0;
    claims->set.claim =
        (struct range_claim){.for_write = true,
                             .priority = (int32_t)decode_zigzag(&name),
                             .age = claims->age,
                             .request_id = slice_make(claims->id, sizeof(claims->id))};
    arena_init(&claims->set_arena, WAIT_ARENA_BLOCK_BYTES);
    while (decoder_left(&name) > 0) {
        const struct slice key = decode_bytes(&name);
        if (claims->has_stepped_back && !slice_equal(key, only)) continue;
        if (!router_lock_set_want(&claims->set, &claims->set_arena, key)) break;
    }
}

/* Each machine reads the ages of claims from its own clock, by which this queue may be the younger
 * one for ever. So from now on it is the oldest of its priority. */
static void step_back(struct claim_queue *claims) {
    struct buf awaited = buf_from_slice(claims->set.keys[claims->set.held]);
    release(claims);
    claims->age = 0;
    want(claims, slice_from_buf(&awaited));
    buf_done(&awaited);
}

/* False: it has all of its keys. */
static bool take_answer(struct claim_queue *claims, const struct router_reply *reply) {
    const uint64_t now_us = claims->queue.coordinator->router->now_us;
    const struct router_lock_set *set = &claims->set;
    const uint32_t held_before = set->held;
    if (!router_lock_set_take(&claims->set, &claims->port, reply)) {
        step_back(claims);
    } else if (set->held == set->count && claims->has_stepped_back) {
        release(claims);
        want(claims, SLICE_EMPTY);
    } else if (set->held > held_before) {
        claims->advanced_us = now_us;
    } else if (set->held > 0 && now_us >= claims->advanced_us + claims->timeout_us) {
        claims->timeout_us *= 2;
        step_back(claims);
    }
    return set->held < set->count;
}

static void acquire(struct claim_queue *claims);

static void on_acquired(void *ctx, const struct router_reply *reply) {
    struct claim_queue *claims = ctx;
    claims->queue.is_asking = false;
    if (reply->code != ROUTER_OK || claims->queue.blocked_count == 0) {
        end(claims);
    } else if (take_answer(claims, reply)) {
        acquire(claims);
    } else {
        wait_queue_close(&claims->queue);
        wait_queue_hurry_all(&claims->queue);
    }
}

static void acquire(struct claim_queue *claims) {
    struct router_request request = router_lock_set_request(&claims->set, RANGE_CLAIM_ACQUIRE);
    struct range_claim described = *request.claim;
    struct arena arena = {0};
    wait_queue_describe(&claims->queue, &arena, &described);
    request.claim = &described;
    claims->queue.is_asking = true;
    submit(claims->queue.coordinator, &request, on_acquired, claims);
    arena_done(&arena);
}

/* ---- writes ---- */

/* A lock without a holder is a reservation (range/locks/reservation.c), which ends in a moment. */
void coordinator_claims_note(struct coordinator_client *client, const struct txn_lock *lock) {
    struct coordinator_wait *wait = &client->wait;
    if (txn_id_equal(&lock->id, &(struct txn_id){0})) return;
    wait->wants_claims = true;
    if (slice_equal(slice_from_buf(&wait->refused_at[0]), lock->key)) return;
    buf_assign(&wait->refused_at[1], slice_from_buf(&wait->refused_at[0]));
    buf_assign(&wait->refused_at[0], lock->key);
}

static void name_queue(const struct coordinator_client *client, const struct txn_command *command,
                       struct buf *name) {
    const struct coordinator_wait *wait = &client->wait;
    const struct router_call *call = client->call;
    /* 1 is high, 0 normal, -1 low. A write of one range gets its turn at any priority. */
    encode_zigzag(name,
                  router_call_part(call)->fits ? 1 : 1 - (int64_t)(call->age >> TXN_AGE_TS_BITS));
    encode_bytes(name, slice_from_buf(&wait->refused_at[0]));
    if (wait->refused_at[1].len == 0) return;
    encode_bytes(name, slice_from_buf(&wait->refused_at[1]));
    if (wait->claim_waits < WAITS_BEFORE_ALL_KEYS) return;
    for (uint32_t i = 0; i < command->op_count; i++)
        encode_bytes(name, command->ops[i].key);
}

static struct claim_queue *queue_for(const struct coordinator_client *client, struct slice name) {
    struct bytesmap *table = &client->coordinator->wait_queues.for_claims;
    struct bytesmap_node *node = bytesmap_get(table, name);
    if (node) return CONTAINER_OF(node, struct claim_queue, queue.by_name);
    struct claim_queue *claims = MEMORY_NEW(struct claim_queue);
    wait_queue_init(&claims->queue, client->coordinator, table, name);
    claims->port = client->coordinator->shortcuts.port;
    claims->port.submit = submit;
    claims->age = client->call->begun_us;
    claims->timeout_us = FIRST_TIMEOUT_US;
    want(claims, SLICE_EMPTY);
    return claims;
}

/* The commit of a transaction may have lost its own lock with a leader. It passes once that is
 * renewed, whereas its queue would wait behind it. So it tries now and then, and keeps its
 * place. */
static void join(struct coordinator_client *client) {
    struct wait_place *place = &client->wait.for_claims;
    struct buf name = {0};
    const struct txn_command *command = router_write_command(client->call);
    struct claim_queue *claims;
    if (place->is_blocked) {
        claims = CONTAINER_OF(place->queue, struct claim_queue, queue);
        wait_place_leave(place);
    } else {
        coordinator_claims_leave(client);
        name_queue(client, command, &name);
        claims = queue_for(client, slice_from_buf(&name));
        client->wait.claim_waits++;
    }
    wait_place_take(place, &claims->queue, client);
    if (txn_command_is_attempt(command)) wait_place_doubt(place);
    if (!claims->queue.is_asking) acquire(claims);
    buf_done(&name);
}

void coordinator_claims_join(struct coordinator_client *client) {
    const bool wants_claims = client->wait.wants_claims;
    client->wait.wants_claims = false;
    if (!wants_claims || coordinator_lock_lasts(client)) return;
    coordinator_key_leave(client);
    coordinator_retry_leave(client);
    join(client);
}

/* A release may overtake the ACQUIRE that is under way, so another follows that one's answer. */
void coordinator_claims_leave(struct coordinator_client *client) {
    struct wait_queue *queue = client->wait.for_claims.queue;
    wait_place_leave(&client->wait.for_claims);
    if (!queue || queue->blocked_count + queue->awake_count > 0) return;
    struct claim_queue *claims = CONTAINER_OF(queue, struct claim_queue, queue);
    wait_queue_close(queue);
    if (claims->queue.is_asking)
        router_txn_notify(&claims->port,
                          router_lock_set_request(&claims->set, RANGE_CLAIM_RELEASE));
    else
        end(claims);
}
