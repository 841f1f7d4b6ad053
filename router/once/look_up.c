/* What has become of an idempotency key. One read finds the row that a repeat would find (once.c).
 * It leaves no fence, and does not ask for the sums, because a status probe is a write. */
#include "base/access/access.h"
#include "router/coordinator/coordinator.h"
#include "router/once/once.h"
#include "router/once/record.h"

struct look_up {
    router_done_fn *done;
    void *ctx;
    uint32_t row_count; /* the nameless row, and behind it that of a user */
};

struct slice router_once_owner(const struct router_request *request) {
    const struct slice owner = request->once->owner;
    if (owner.len == 0) return request->user;
    ASSERT_CMP(request->op, ==, ROUTER_GET); /* nobody writes under another user's key */
    return slice_equal(owner, SLICE_LITERAL(ACCESS_ROOT)) ? SLICE_EMPTY : owner;
}

bool router_once_check_owner(const struct router_once *once, struct buf *error) {
    if (once->owner.len == 0 || access_name_valid(once->owner)) return true;
    buf_printf(error, "the owner is a user's name: up to %d letters, digits and . - _ @",
               ACCESS_NAME_BYTES_MAX);
    return false;
}

static void answer(const struct look_up *look_up, const struct range_row *rows) {
    for (uint32_t i = 0; i < look_up->row_count; i++) {
        struct router_once_record record;
        if (rows[i].version == 0) continue;
        if (!router_once_record_decode(rows[i].value, &record)) {
            look_up->done(look_up->ctx,
                          &(struct router_reply){.code = ROUTER_UNAVAILABLE,
                                                 .text = SLICE_LITERAL(ROUTER_ONCE_UNREADABLE)});
            return;
        }
        bool is_own = i + 1 == look_up->row_count;
        if (record.fence || !(is_own || record.plaintext)) continue;
        const struct txn_outcome outcome = router_once_record_outcome(&record, rows[i].version);
        const struct router_once_reply told = {.result = record.result, .label = record.label};
        look_up->done(look_up->ctx, &(struct router_reply){.outcome = &outcome, .once = &told});
        return;
    }
    look_up->done(look_up->ctx, &(struct router_reply){.code = ROUTER_OK});
}

static void on_rows(void *ctx, const struct router_reply *reply) {
    struct look_up *look_up = ctx;
    if (reply->code == ROUTER_OK) {
        ASSERT_CMP(reply->row_count, ==, look_up->row_count); /* two records fit into a reply */
        answer(look_up, reply->rows);
    } else {
        look_up->done(look_up->ctx, reply);
    }
    memory_free(look_up);
}

static bool admit(const struct router_once *once, struct buf *error) {
    if (!router_once_check_owner(once, error)) return false;
    if (once->key.len > 0 && once->key.len <= ROUTER_ONCE_KEY_BYTES_MAX) return true;
    buf_printf(error, "an idempotency key has 1 to %u bytes", ROUTER_ONCE_KEY_BYTES_MAX);
    return false;
}

void router_once_look_up(struct router *router, const struct router_request *request,
                         router_done_fn *done, void *ctx) {
    struct buf error = {0};
    if (!admit(request->once, &error)) {
        done(ctx, &(struct router_reply){.code = ROUTER_INVALID, .text = slice_from_buf(&error)});
        buf_done(&error);
        return;
    }
    struct arena scratch = {0};
    const struct slice owner = router_once_owner(request);
    const struct slice keys[] = {router_once_row_key(&scratch, SLICE_EMPTY, request->once->key),
                                 router_once_row_key(&scratch, owner, request->once->key)};
    const struct router_request read = {.op = ROUTER_GET,
                                        .user = request->user,
                                        .deadline_us = request->deadline_us,
                                        .account = request->account,
                                        .is_admitted = request->is_admitted,
                                        .key_count = owner.len > 0 ? 2 : 1,
                                        .keys = keys};
    struct look_up *look_up = MEMORY_NEW(struct look_up);
    *look_up = (struct look_up){.done = done, .ctx = ctx, .row_count = read.key_count};
    router_coordinator_submit(router->coordinator, &read, on_rows, look_up);
    arena_done(&scratch);
}
