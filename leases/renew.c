/* A batch holds leases of one range, and takes these steps for as many of them as are left:
 *
 *   note   the leader renews those that it can in its memory,
 *   read   the other timers are read,
 *   write  and are written again, by one command without a request record.
 *
 * A lease that is locked, closed, shared or another user's leaves the batch for a call of its own.
 */
#include "leases/renew.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "leases/call.h"

#define ARENA_BLOCK_BYTES 1024U

struct item {
    struct lease_renewal renewal;
    bool uncached; /* the leader could not read its timer in time */
    uint64_t ttl_ms;
};

struct batch {
    struct lease_env env;
    struct lease_request request;
    lease_done_fn *done;
    struct arena arena;
    bool has_read;  /* these timers were read before, so the leader should have them cached */
    bool uncertain; /* a write may have been done */
    uint32_t count;
    struct item *items; /* by id, unsigned */
};

static void note(struct batch *batch);
static void read_timers(struct batch *batch);

/* An empty one, for at most `room` leases. */
static struct batch *batch_new(const struct lease_env *env, const struct lease_request *request,
                               lease_done_fn *done, uint32_t room) {
    struct batch *batch = MEMORY_NEW(struct batch);
    *batch = (struct batch){.env = *env, .request = *request, .done = done};
    arena_init(&batch->arena, ARENA_BLOCK_BYTES);
    batch->request.user = arena_copy(&batch->arena, request->user);
    batch->items = ARENA_NEW_ARRAY(&batch->arena, struct item, room);
    return batch;
}

static void batch_free(struct batch *batch) {
    arena_done(&batch->arena);
    memory_free(batch);
}

static void send(struct batch *batch, struct router_request request, router_done_fn *done) {
    request.user = batch->request.user;
    request.deadline_us = batch->request.deadline_us;
    request.is_admitted = true; /* a refusal would end the leases */
    router_submit(batch->env.router, &request, batch->env.now_us(batch->env.ctx), done, batch);
}

/* ---- answers ---- */

static void answer(const struct batch *batch, const struct item *item, enum lease_result result,
                   uint64_t ts) {
    const struct lease_reply reply = {
        .result = result,
        .ts = ts,
        .lease = {.id = item->renewal.id, .ttl_ms = item->ttl_ms, .left_ms = item->ttl_ms}};
    batch->done(item->renewal.ctx, &reply);
}

static void fail(struct batch *batch, const struct router_reply *failure) {
    struct lease_reply reply = {.code = failure->code,
                                .text = failure->text,
                                .retry_after_us = failure->retry_after_us,
                                .met_standby = failure->reason == REASON_STANDBY,
                                .result = LEASE_REFUSED};
    if (batch->uncertain) { /* the other codes promise that nothing has changed */
        reply.code = ROUTER_UNKNOWN;
        reply.text = SLICE_LITERAL("the lease may or may not have been renewed; renew it again");
    }
    for (uint32_t i = 0; i < batch->count; i++) {
        reply.lease.id = batch->items[i].renewal.id;
        batch->done(batch->items[i].renewal.ctx, &reply);
    }
    batch_free(batch);
}

static void renew_alone(const struct batch *batch, const struct item *item) {
    struct lease_request request = batch->request;
    request.id = item->renewal.id;
    lease_begin_call(&batch->env, &request, batch->done, item->renewal.ctx);
}

/* ---- through the log ---- */

static void written(void *ctx, const struct router_reply *reply) {
    struct batch *batch = ctx;
    batch->uncertain |= reply->code == ROUTER_UNKNOWN;
    if (reply->code != ROUTER_OK && reply->code != ROUTER_UNKNOWN) {
        fail(batch, reply);
    } else if (reply->code == ROUTER_UNKNOWN || reply->outcome->result != TXN_DONE) {
        read_timers(batch); /* renewing twice does no harm, and the deadline ends it */
    } else {
        for (uint32_t i = 0; i < batch->count; i++)
            answer(batch, &batch->items[i], LEASE_DONE, reply->outcome->commit_ts);
        batch_free(batch);
    }
}

static bool may_renew(const struct batch *batch, const struct lease_timer *timer) {
    const struct lease_request *request = &batch->request;
    return !timer->closed && !timer->shared &&
           (request->admin || request->user.len == 0 || slice_equal(request->user, timer->owner));
}

/* Deals with the first leases, whose rows have come. Those that stay are added to the command. */
static void take_rows(struct batch *batch, const struct router_reply *reply, struct batch *again,
                      struct txn_command *command, struct arena *arena) {
    batch->count = 0;
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct range_row *row = &reply->rows[i];
        struct item item = batch->items[i];
        struct lease_timer timer;
        if (row->version == 0) {
            answer(batch, &(struct item){.renewal = item.renewal}, LEASE_NOT_FOUND, reply->as_of);
        } else if (!lease_timer_decode(row->value, arena, &timer) || !may_renew(batch, &timer)) {
            renew_alone(batch, &item);
        } else if (item.uncached && row->meta.lease == RANGE_TIMER_IN_MEMORY) {
            again->items[again->count++] = item;
        } else {
            item.ttl_ms = timer.ttl_ms;
            batch->items[batch->count++] = item;
            command->guards[command->guard_count++] =
                (struct txn_guard){.kind = TXN_GUARD_EQUALS, .key = row->key, .value = row->value};
            command->ops[command->op_count] = lease_op_put(row->key, row->value);
            lease_mark_if_short(&command->ops[command->op_count++], timer.ttl_ms);
        }
    }
}

static void timers_read(void *ctx, const struct router_reply *reply) {
    struct batch *batch = ctx;
    if (reply->code != ROUTER_OK) {
        fail(batch, reply);
        return;
    }
    uint32_t count = batch->count;
    struct batch *again = batch_new(&batch->env, &batch->request, batch->done, count);
    struct arena arena = {0};
    struct txn_command command = {0};
    lease_command_grow(&command, &arena, count);
    take_rows(batch, reply, again, &command, &arena);
    for (uint32_t i = reply->row_count; i < count; i++)
        again->items[again->count++] = batch->items[i];
    again->has_read = true;
    again->uncertain = batch->uncertain;
    note(again);
    if (batch->count > 0)
        send(batch, (struct router_request){.op = ROUTER_WRITE, .command = &command}, written);
    else
        batch_free(batch);
    arena_done(&arena);
}

static void read_timers(struct batch *batch) {
    if (batch->count == 0) {
        batch_free(batch);
        return;
    }
    struct arena arena = {0};
    struct slice *keys = ARENA_NEW_ARRAY(&arena, struct slice, batch->count);
    for (uint32_t i = 0; i < batch->count; i++) {
        const struct lease_name name = {LEASE_KIND_LEASE, batch->items[i].renewal.id};
        keys[i] = lease_row_key(&arena, LEASE_ROW_TIMER, name, SLICE_EMPTY);
    }
    const struct router_request request = {.op = ROUTER_GET,
                                           .read_mode = RANGE_READ_AT,
                                           .at = RANGE_AT_NOW,
                                           .with_meta = true,
                                           .key_count = batch->count,
                                           .keys = keys};
    send(batch, request, timers_read);
    arena_done(&arena);
}

/* ---- in the leader's memory ---- */

static void noted(void *ctx, const struct router_reply *reply) {
    struct batch *batch = ctx;
    if (reply->code != ROUTER_OK) {
        fail(batch, reply);
        return;
    }
    uint32_t answered = reply->renew->count;
    if (answered < batch->count) { /* the range is smaller than the router knew */
        struct batch *rest =
            batch_new(&batch->env, &batch->request, batch->done, batch->count - answered);
        rest->has_read = batch->has_read;
        rest->uncertain = batch->uncertain;
        for (uint32_t i = answered; i < batch->count; i++)
            rest->items[rest->count++] = batch->items[i];
        note(rest);
    }
    batch->count = 0;
    for (uint32_t i = 0; i < answered; i++) {
        const struct range_renewal *renewal = &reply->renew->renewals[i];
        const struct item item = {.renewal = batch->items[i].renewal,
                                  .uncached =
                                      renewal->state == RANGE_RENEWAL_UNCACHED && !batch->has_read,
                                  .ttl_ms = renewal->ms};
        if (renewal->state == RANGE_RENEWAL_NOTED)
            answer(batch, &item, LEASE_DONE, reply->renew->ts);
        else if (renewal->state == RANGE_RENEWAL_LOCKED)
            renew_alone(batch, &item);
        else
            batch->items[batch->count++] = item;
    }
    read_timers(batch);
}

static void note(struct batch *batch) {
    if (batch->count == 0) {
        batch_free(batch);
        return;
    }
    int64_t ids[RANGE_RENEW_LEASES_MAX];
    for (uint32_t i = 0; i < batch->count; i++)
        ids[i] = batch->items[i].renewal.id;
    bool any = batch->request.admin || batch->request.user.len == 0;
    const struct range_renew_request renew = {any ? RANGE_RENEW_ANY : RANGE_RENEW_OWN, batch->count,
                                              ids};
    send(batch, (struct router_request){.op = ROUTER_RENEW, .renew = &renew}, noted);
}

/* ---- cutting batches ---- */

/* As many as share the first one's range, so that an unavailable range delays only its own. */
static uint32_t count_together(const struct router *router, const struct lease_renewal *renewals,
                               uint32_t count) {
    if (count == 1) return 1;
    if (count > RANGE_RENEW_LEASES_MAX) count = RANGE_RENEW_LEASES_MAX;
    struct buf key = {0};
    uint64_t leader_node;
    const struct range_descriptor *range =
        router_range_of(router, range_timer_key(&key, renewals[0].id), &leader_node);
    while (range &&
           !range_descriptor_contains(range, range_timer_key(&key, renewals[count - 1].id)))
        count--;
    buf_done(&key);
    return count;
}

void lease_renew(const struct lease_env *env, const struct lease_request *request,
                 struct lease_renewal *renewals, uint32_t count, lease_done_fn *done) {
    ASSERT(request->op == LEASE_KEEP_ALIVE);
    struct lease_request each = *request;
    if (each.deadline_us == 0) each.deadline_us = env->now_us(env->ctx) + LEASE_TIMEOUT_US;
    if (count > 1) qsort(renewals, count, sizeof(*renewals), lease_compare_ids);
    for (uint32_t first = 0; first < count;) {
        uint32_t together = count_together(env->router, renewals + first, count - first);
        struct batch *batch = batch_new(env, &each, done, together);
        while (batch->count < together)
            batch->items[batch->count++] = (struct item){.renewal = renewals[first++]};
        note(batch);
    }
}
