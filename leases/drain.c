/* Deletes the keys of a shared lease that is closed. They belong to unrelated writes, so no key may
 * hold up the others for long:
 *
 * - A *pass* scans the attachments, and cuts each page into *portions* of one range each.
 * - A portion reads its keys, and deletes those that still have the lease. Several run at once.
 * - A key that is not due yet, or whose range has failed, is left to a later pass.
 *
 * The timer is deleted by a pass that has left nothing. */
#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "leases/call.h"

#define PORTIONS_MAX 8U      /* with so many under way, the next page waits */
#define PORTION_READS_MAX 4U /* it reads again if one of its keys is written meanwhile */
#define PAUSE_MS_MIN 100U    /* before a pass for keys that were not due */

struct pass {
    struct lease_call *call;
    uint32_t under_way; /* portions */
    bool is_scanning, has_failed;
    uint64_t failed_range; /* of the last portion that has failed; 0: none, or not known */
    uint64_t left_ms;      /* until the next key is due; 0: none has to wait */
};

struct portion {
    struct pass *pass;
    struct arena arena;
    uint64_t range_id; /* 0: not known */
    uint32_t count;    /* of the keys that are left */
    struct slice *keys;
    uint32_t limit, sent; /* of the keys of one write */
    uint32_t refusals;
};

static void go_on(struct pass *pass);

static void submit(const struct lease_env *env, struct router_request request, router_done_fn *done,
                   void *ctx) {
    const uint64_t now_us = env->now_us(env->ctx);
    request.is_admitted = true;
    request.deadline_us = now_us + LEASE_TIMEOUT_US;
    if (request.op != ROUTER_WRITE) {
        request.read_mode = RANGE_READ_AT;
        request.at = RANGE_AT_NOW;
    }
    router_submit(env->router, &request, now_us, done, ctx);
}

/* ---- a portion ---- */

static void read_keys(struct portion *portion);

static void end_portion(struct portion *portion) {
    struct pass *pass = portion->pass;
    pass->has_failed |= portion->count > 0;
    arena_done(&portion->arena);
    memory_free(portion);
    pass->under_way--;
    go_on(pass);
}

static void fail_portion(struct portion *portion) {
    portion->pass->failed_range = portion->range_id;
    end_portion(portion);
}

static void deleted(void *ctx, const struct router_reply *reply) {
    struct portion *portion = ctx;
    if (reply->code != ROUTER_OK) {
        fail_portion(portion);
        return;
    }
    if (reply->outcome->result == TXN_DONE) {
        portion->keys += portion->sent;
        portion->count -= portion->sent;
        portion->refusals = 0;
    } else { /* fewer keys are less work, and less likely to be written meanwhile */
        portion->limit = (portion->sent + 1) / 2;
        portion->refusals++;
    }
    if (portion->count > 0 && portion->refusals < PORTION_READS_MAX)
        read_keys(portion);
    else
        end_portion(portion);
}

/* No key of a user is the anchor, or its range could keep the timer locked by failing. */
static void keys_read(void *ctx, const struct router_reply *reply) {
    struct portion *portion = ctx;
    const struct lease_call *call = portion->pass->call;
    if (reply->code != ROUTER_OK) {
        fail_portion(portion);
        return;
    }
    struct arena arena = {0};
    struct txn_command command = {0};
    portion->sent = reply->row_count; /* large values may have cut the reply short */
    lease_command_grow(&command, &arena, 2 * portion->sent + 1);
    /* Another reaper may have finished, and the id may have been granted again. */
    command.guards[command.guard_count++] = lease_guard_version(call->timer_key, call->version);
    for (uint32_t i = 0; i < portion->sent; i++) {
        const struct slice key = portion->keys[i];
        command.ops[command.op_count++] =
            lease_op_delete(lease_attachment_key(&arena, call->name.id, key));
        if (reply->rows[i].meta.lease != call->name.id) continue;
        command.guards[command.guard_count++] = lease_guard_version(key, reply->rows[i].version);
        command.ops[command.op_count++] = lease_op_delete_leased(key);
    }
    submit(&call->env, (struct router_request){.op = ROUTER_WRITE, .command = &command}, deleted,
           portion);
    arena_done(&arena);
}

static void read_keys(struct portion *portion) {
    const struct router_request request = {.op = ROUTER_GET,
                                           .with_meta = true,
                                           .key_count =
                                               (uint32_t)min_u64(portion->count, portion->limit),
                                           .keys = portion->keys};
    submit(&portion->pass->call->env, request, keys_read, portion);
}

static void begin_portion(struct pass *pass, const struct slice *keys, uint32_t count,
                          uint64_t range_id) {
    if (range_id != 0 && range_id == pass->failed_range) return;
    struct portion *portion = MEMORY_NEW(struct portion);
    *portion = (struct portion){.pass = pass, .range_id = range_id, .count = count, .limit = count};
    portion->keys = ARENA_NEW_ARRAY(&portion->arena, struct slice, count);
    for (uint32_t i = 0; i < count; i++)
        portion->keys[i] = arena_copy(&portion->arena, keys[i]);
    pass->under_way++;
    read_keys(portion);
}

/* ---- a pass ---- */

static uint64_t range_id_of(const struct pass *pass, struct slice key) {
    uint64_t range_id = 0, leader_node;
    return router_locate(pass->call->env.router, key, &range_id, &leader_node) ? range_id : 0;
}

static void begin_portions(struct pass *pass, const struct slice *keys, uint32_t count) {
    for (uint32_t first = 0, end = 0; first < count; first = end) {
        const uint64_t range_id = range_id_of(pass, keys[first]);
        for (end = first + 1; end < count && range_id_of(pass, keys[end]) == range_id;)
            end++;
        begin_portion(pass, keys + first, end - first, range_id);
    }
}

/* Returns how many keys of the page are due. */
static uint32_t take_due_keys(struct pass *pass, const struct router_reply *page,
                              struct slice *ret_keys) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < page->row_count; i++) {
        struct lease_name name;
        const struct range_row *row = &page->rows[i];
        const uint64_t left_ms = lease_key_left_ms(pass->call->timer.ends_ts, row, page->as_of);
        if (left_ms > 0)
            pass->left_ms = pass->left_ms > 0 ? min_u64(pass->left_ms, left_ms) : left_ms;
        else if (lease_row_parse(row->key, &name, &ret_keys[count]))
            count++;
        else
            pass->has_failed = true;
    }
    return count;
}

static void scanned(void *ctx, const struct router_reply *reply) {
    struct pass *pass = ctx;
    const bool ok = reply->code == ROUTER_OK;
    struct slice keys[LEASE_PORTION_KEYS];
    pass->has_failed |= !ok;
    buf_assign(&pass->call->cursor, ok && reply->more ? reply->resume : SLICE_EMPTY);
    if (ok) {
        ASSERT_CMP(reply->row_count, <=, LEASE_PORTION_KEYS);
        begin_portions(pass, keys, take_due_keys(pass, reply, keys));
    }
    pass->is_scanning = false;
    go_on(pass);
}

static void scan(struct pass *pass) {
    struct lease_call *call = pass->call;
    struct arena arena = {0};
    const struct router_request request = {
        .op = ROUTER_SCAN,
        .start = slice_from_buf(&call->cursor),
        .end = lease_row_end(&arena, LEASE_ROW_ATTACHMENT, call->name),
        .row_limit = LEASE_PORTION_KEYS};
    pass->is_scanning = true;
    submit(&call->env, request, scanned, pass);
    arena_done(&arena);
}

static void answer(struct lease_call *call) {
    lease_call_answer(call, call->has_closed ? LEASE_DONE : LEASE_REFUSED);
}

/* A refusal means that another reaper has deleted it. */
static void timer_deleted(void *ctx, const struct router_reply *reply) {
    struct lease_call *call = ctx;
    call->reply.more = reply->code != ROUTER_OK;
    answer(call);
}

static void end_pass(struct pass *pass) {
    struct lease_call *call = pass->call;
    call->reply.more = pass->has_failed || pass->left_ms > 0;
    if (!pass->has_failed) call->reply.lease.left_ms = max_u64(pass->left_ms, PAUSE_MS_MIN);
    memory_free(pass);
    if (call->reply.more) {
        answer(call);
        return;
    }
    struct txn_guard guard = lease_guard_version(call->timer_key, call->version);
    struct txn_op op = lease_op_delete(call->timer_key);
    const struct txn_command command = {
        .guard_count = 1, .guards = &guard, .op_count = 1, .ops = &op};
    call->reply.lease.left_ms = 0;
    submit(&call->env, (struct router_request){.op = ROUTER_WRITE, .command = &command},
           timer_deleted, call);
}

static void go_on(struct pass *pass) {
    const bool has_pages = pass->call->cursor.len > 0;
    if (pass->is_scanning) return;
    if (has_pages && pass->under_way < PORTIONS_MAX)
        scan(pass);
    else if (!has_pages && pass->under_way == 0)
        end_pass(pass);
}

void lease_drain(struct lease_call *call) {
    ASSERT(call->timer.shared && call->timer.closed); /* no key can be attached any more */
    struct pass *pass = MEMORY_NEW(struct pass);
    pass->call = call;
    buf_assign(&call->cursor, lease_attachment_key(&call->scratch, call->name.id, SLICE_EMPTY));
    scan(pass);
}
