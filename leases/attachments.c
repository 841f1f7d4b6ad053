/* The keys of a lease. An attachment stays when its key is deleted or overwritten, so only the
 * key's own row says whether it still has the lease. The router deletes the keys in its own
 * name: the user who attached a key was permitted to write it. Listing them needs `read`. */
#include "leases/call.h"

#include "base/assert.h"
#include "txn/reserved.h"

#define TIDY_US UINT64_C(60000000)

static void scan(struct lease_call *call);

static void deleted(struct lease_call *call, const struct router_reply *reply) {
    if (reply->outcome->result != TXN_DONE) {
        if (reply->outcome->result == TXN_REFUSED_WORK) call->portion = (call->key_count + 1) / 2;
        lease_call_read(call);
        return;
    }
    call->reply.ts = reply->outcome->commit_ts;
    if (call->cursor.len > 0) {
        scan(call);
        return;
    }
    call->version = 0;
    call->timer = (struct lease_timer){0};
    call->decide(call);
}

/* `leased` has the page's keys that still have the lease. */
static void delete_page(struct lease_call *call, const struct range_row *leased, uint32_t count) {
    ASSERT(call->timer.closed && call->version > 0); /* no key can be attached any more */
    struct txn_command command = {0};
    lease_command_grow(&command, &call->scratch, call->key_count + count + 1);
    /* Another call may have finished, and the id may have been granted again. */
    command.guards[command.guard_count++] = lease_guard_version(call->timer_key, call->version);
    /* No key of a user is the anchor, or its range could keep the timer locked by failing. */
    if (call->cursor.len == 0) command.ops[command.op_count++] = lease_op_delete(call->timer_key);
    for (uint32_t i = 0; i < call->key_count; i++)
        command.ops[command.op_count++] =
            lease_op_delete(lease_attachment_key(&call->scratch, call->name.id, call->keys[i]));
    for (uint32_t i = 0; i < count; i++) {
        command.guards[command.guard_count++] =
            lease_guard_version(leased[i].key, leased[i].version);
        command.ops[command.op_count++] = lease_op_delete_leased(leased[i].key);
    }
    lease_call_write(call, command, SLICE_EMPTY, deleted);
}

/* A refusal leaves this page for the next time. */
static void tidied(struct lease_call *call, const struct router_reply *reply) {
    if (call->cursor.len > 0)
        scan(call);
    else
        lease_call_answer(call, LEASE_DONE);
}

/* The guards keep the attachment of a key that has been put again. */
static void tidy_page(struct lease_call *call, const struct range_row *rows) {
    struct txn_command command = {0};
    lease_command_grow(&command, &call->scratch, call->key_count);
    for (uint32_t i = 0; i < call->key_count; i++) {
        if (rows[i].meta.lease == call->name.id) continue;
        command.guards[command.guard_count++] = lease_guard_version(call->keys[i], rows[i].version);
        command.ops[command.op_count++] =
            lease_op_delete(lease_attachment_key(&call->scratch, call->name.id, call->keys[i]));
    }
    if (command.op_count > 0)
        lease_call_write(call, command, SLICE_EMPTY, tidied);
    else
        tidied(call, NULL);
}

static void take_page(struct lease_call *call, const struct range_row *leased, uint32_t count) {
    if (call->timer.closed) {
        delete_page(call, leased, count);
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (txn_key_is_reserved(leased[i].key)) continue; /* a place in the line of a lock */
        if (!lease_call_take_room(call, leased[i].key.len)) break;
        struct slice key = arena_copy(&call->arena, leased[i].key);
        buf_append(&call->items, slice_make(&key, sizeof(key)));
    }
    call->reply.keys = (const void *)call->items.data;
    if (call->cursor.len > 0 && !call->reply.more)
        scan(call);
    else
        lease_call_answer(call, LEASE_DONE);
}

static void keys_read(struct lease_call *call, const struct router_reply *reply) {
    if (reply->row_count < call->key_count) { /* large values have cut the page short */
        call->key_count = reply->row_count;
        buf_assign(&call->cursor, lease_attachment_key(&call->scratch, call->name.id,
                                                       call->keys[call->key_count]));
    }
    if (call->tidies) {
        tidy_page(call, reply->rows);
        return;
    }
    struct range_row *leased = ARENA_NEW_ARRAY(&call->scratch, struct range_row, call->key_count);
    uint32_t count = 0;
    for (uint32_t i = 0; i < call->key_count; i++)
        if (reply->rows[i].meta.lease == call->name.id)
            leased[count++] =
                (struct range_row){.key = call->keys[i], .version = reply->rows[i].version};
    take_page(call, leased, count);
}

static void scanned(struct lease_call *call, const struct router_reply *reply) {
    buf_assign(&call->cursor, reply->more ? reply->resume : SLICE_EMPTY);
    call->key_count = reply->row_count;
    call->keys = ARENA_NEW_ARRAY(&call->scratch, struct slice, reply->row_count);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct lease_name name;
        struct slice key;
        if (!lease_row_parse(reply->rows[i].key, &name, &key)) {
            lease_call_fail_unreadable(call);
            return;
        }
        call->keys[i] = arena_copy(&call->scratch, key);
    }
    bool shows_keys = !call->timer.closed && !call->request.admin;
    call->denial = "the lease has keys that you may not read; ask without its keys";
    const struct router_request request = {.op = ROUTER_GET,
                                           .user = shows_keys ? call->request.user : SLICE_EMPTY,
                                           .at = call->reply.ts,
                                           .with_meta = true,
                                           .key_count = call->key_count,
                                           .keys = call->keys};
    if (call->key_count > 0)
        lease_call_send(call, request, keys_read);
    else if (reply->more)
        scan(call);
    else
        take_page(call, NULL, 0);
}

static void scan(struct lease_call *call) {
    arena_reset(&call->scratch);
    const struct router_request request = {
        .op = ROUTER_SCAN,
        .at = call->reply.ts,
        .start = slice_from_buf(&call->cursor),
        .end = lease_row_end(&call->scratch, LEASE_ROW_ATTACHMENT, call->name),
        .row_limit = call->portion};
    lease_call_send(call, request, scanned);
}

void lease_attachments_walk(struct lease_call *call) {
    buf_assign(&call->cursor, lease_attachment_key(&call->scratch, call->name.id, SLICE_EMPTY));
    scan(call);
}

static void tidy_if_open(struct lease_call *call) {
    if (call->version != 0 && !call->timer.closed && !call->timer.shared)
        lease_attachments_walk(call);
    else
        lease_call_answer(call, LEASE_DONE); /* the end of a lease drops all its attachments */
}

void lease_tidy(const struct lease_env *env, int64_t id, lease_done_fn *done, void *ctx) {
    const struct lease_request request = {
        .op = LEASE_TIME_TO_LIVE, .id = id, .deadline_us = env->now_us(env->ctx) + TIDY_US};
    struct lease_call *call = lease_call_new(env, &request, done, ctx);
    call->tidies = true;
    call->decide = tidy_if_open;
    lease_call_read(call);
}
