/* A write that also confirms or releases holds. It reads their timers, then the keys of
 * give-backs that may be dropped, and sends one command:
 *
 *   guards      the user's ‖ one for each hold's marker ‖ ABSENT for each insert among the steps
 *   operations  the user's ‖ for each hold its end, its give-back and its steps
 *
 * A retry must hear the first outcome, although the timers are gone by then. So it is sent even if
 * a hold has ended, under a guard that fails. The fingerprint, the anchor and the meaning of a
 * refusal's index depend on the request alone.
 *
 * 1. The holds are read once, and the command is made once, after that read.
 * 2. The guard of hold `i` has the index `own.guard_count + i`, whatever the steps add.
 * 3. The command fits into the room that its holds' timers have asked for. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/resources/account.h"
#include "leases/audit.h"
#include "leases/call.h"
#include "leases/write.h"
#include "range/audit_rules.h"

enum { TIMER, MARKER, ROWS }; /* that are read of each hold */

struct hold {
    struct lease_timer timer;
    uint64_t marker_version;
    struct lease_waiver waiver;
};

struct write {
    struct lease_env env;
    struct arena arena;
    struct router_request request; /* without its command */
    struct txn_command own, sent;
    struct hold *holds;       /* one for each end, once they are read */
    struct slice refused_key; /* of the step or give-back that has refused `sent` */
    struct router_once once;
    struct router_hold_ends ends;
    router_done_fn *done;
    void *ctx;
};

static void finish(struct write *write, const struct router_reply *reply) {
    write->done(write->ctx, reply);
    account_unref(write->request.account);
    arena_done(&write->arena);
    memory_free(write);
}

static void fail(struct write *write, enum router_code code, struct slice text) {
    finish(write, &(struct router_reply){.code = code, .text = text});
}

static void submit(struct write *write, const struct router_request *request,
                   router_done_fn *then) {
    router_submit(write->env.router, request, write->env.now_us(write->env.ctx), then, write);
}

static struct slice row_key(struct write *write, enum lease_row row, int64_t id) {
    return lease_row_key(&write->arena, row, (struct lease_name){LEASE_KIND_HOLD, id}, SLICE_EMPTY);
}

/* What was asked for. Records have checksums of these bytes, so they must never change. */
static struct slice encode_request(struct write *write, const struct txn_command *command) {
    struct buf bytes = {0};
    txn_command_encode(&bytes, command);
    for (uint32_t i = 0; i < write->ends.count; i++) {
        const struct router_hold_end *end = &write->ends.items[i];
        encode_u64(&bytes, (uint64_t)end->id);
        encode_u8(&bytes, (uint8_t)(end->release | end->keeps_amount << 1));
        if (end->keeps_amount) txn_amount_encode(&bytes, end->keep_amount);
    }
    struct slice kept = arena_copy(&write->arena, slice_from_buf(&bytes));
    buf_done(&bytes);
    return kept;
}

/* ---- the outcome ---- */

/* Turns the index of a refusal in `sent` into one that the request alone explains. */
static void explain(void *ctx, struct txn_outcome *outcome) {
    struct write *write = ctx;
    const struct txn_command *own = &write->own, *sent = &write->sent;
    if (outcome->result == TXN_REFUSED_GUARD && outcome->index >= own->guard_count) {
        uint32_t hold = outcome->index - own->guard_count;
        if (hold < write->ends.count) {
            outcome->result = TXN_REFUSED_HOLD_ENDED;
            outcome->index = hold;
            return;
        }
        if (outcome->index < sent->guard_count)
            write->refused_key = sent->guards[outcome->index].key;
        outcome->result = TXN_REFUSED_EXISTS;
        outcome->index = own->op_count;
    } else if (lease_refusal_is_of_op(outcome->result) && outcome->index > own->op_count) {
        if (outcome->index < sent->op_count) write->refused_key = sent->ops[outcome->index].key;
        outcome->index = own->op_count;
    }
}

/* Under an idempotency key the outcome is explained already. The guard that has failed in another
 * attempt is not known, so that is a conflict at the anchor, and the next attempt will tell. */
static void written(void *ctx, const struct router_reply *reply) {
    struct write *write = ctx;
    struct router_reply told = *reply;
    struct txn_outcome outcome;
    if (reply->code == ROUTER_OK) {
        outcome = *reply->outcome;
        told.outcome = &outcome;
        if (outcome.other_attempt && outcome.result == TXN_REFUSED_GUARD) outcome.index = 0;
        if (!write->request.once && !outcome.other_attempt) explain(write, &outcome);
        if (!outcome.replayed) told.hold_key = write->refused_key; /* else the holds may differ */
    }
    finish(write, &told);
}

/* ---- the command ---- */

static bool add_end(struct write *write, const struct router_hold_end *end, const struct hold *hold,
                    struct buf *error) {
    struct txn_command *command = &write->sent;
    const struct lease_timer *timer = &hold->timer;
    const struct lease_request part = {.keeps_amount = end->keeps_amount,
                                       .keep_amount = end->keep_amount};
    if (!end->release)
        return lease_ending_confirm(command, &write->arena, end->id, timer, &part, &hold->waiver,
                                    error);
    const struct lease_steps earlier = {command->op_count, command->ops};
    lease_hold_add_end(command, &write->arena, end->id, timer, LEASE_HOLD_RELEASED, false);
    lease_ending_add_give_back(command, timer, &hold->waiver, true);
    lease_ending_add_steps(command, timer->on_release);
    return lease_ending_may_follow(earlier, timer->on_release, error);
}

/* Makes `write->sent`. False: the request does not fit its holds. */
static bool make_command(struct write *write, struct buf *error) {
    const struct router_hold_ends *ends = &write->ends;
    struct txn_command *command = &write->sent;
    uint32_t room = 0;
    ASSERT(write->holds && !command->guards); /* invariant 1 */
    for (size_t i = 0; i < ends->count; i++)
        room += lease_ending_room(&write->holds[i].timer);
    *command = write->own;
    command->fingerprint = checksum64(encode_request(write, &write->own)) | 1;
    command->reserved = true;
    lease_command_grow(command, &write->arena, room);
    command->guard_count += ends->count;
    for (size_t i = 0; i < ends->count; i++) {
        const struct hold *hold = &write->holds[i];
        int64_t id = ends->items[i].id;
        struct txn_guard *guard = &command->guards[write->own.guard_count + i];
        if (hold->timer.closed) {
            *guard =
                lease_guard_version(row_key(write, LEASE_ROW_MARKER, id), LEASE_IMPOSSIBLE_VERSION);
            /* It may be the anchor, as it is when the hold ends. */
            command->ops[command->op_count++] =
                lease_op_delete(row_key(write, LEASE_ROW_TIMER, id));
            continue;
        }
        *guard = lease_ending_guard(&write->arena, id, &hold->timer, hold->marker_version);
        if (!add_end(write, &ends->items[i], hold, error)) return false;
    }
    ASSERT_CMP(command->guard_count, >=, write->own.guard_count + ends->count); /* invariant 2 */
    ASSERT_CMP(command->guard_count, <=, write->own.guard_count + room);        /* invariant 3 */
    ASSERT_CMP(command->op_count, <=, write->own.op_count + room);
    return true;
}

static void send_command(struct write *write) {
    struct buf error = {0};
    struct router_request request = write->request;
    request.command = &write->sent;
    if (!make_command(write, &error))
        fail(write, ROUTER_INVALID, slice_from_buf(&error));
    else if (!lease_audit_write(write->ends.auditor, &write->sent, write->own.op_count))
        fail(write, ROUTER_BUSY, SLICE_LITERAL(RANGE_NO_AUDIT_ROOM));
    else
        submit(write, &request, written);
    buf_done(&error);
}

/* ---- reading first ---- */

static bool gives_back(const struct router_hold_end *end) {
    return end->release || end->keeps_amount;
}

static void droppable_read(void *ctx, const struct router_reply *reply) {
    struct write *write = ctx;
    if (reply->code != ROUTER_OK) {
        finish(write, reply);
        return;
    }
    uint32_t row = 0;
    for (size_t i = 0; i < write->ends.count; i++)
        if (gives_back(&write->ends.items[i]))
            lease_ending_drop_absent(&write->holds[i].waiver, &write->holds[i].timer, reply, &row);
    send_command(write);
}

static void read_droppable(struct write *write) {
    struct slice keys[ROUTER_HOLD_ENDS_MAX * LEASE_HOLD_ADDS_MAX];
    struct router_request read = {.op = ROUTER_GET,
                                  .deadline_us = write->request.deadline_us,
                                  .account = write->request.account,
                                  .is_admitted = true,
                                  .per_range = true,
                                  .keys = keys};
    for (size_t i = 0; i < write->ends.count; i++)
        if (gives_back(&write->ends.items[i]))
            read.key_count +=
                lease_ending_droppable_keys(&write->holds[i].timer, &keys[read.key_count]);
    if (read.key_count > 0)
        submit(write, &read, droppable_read);
    else
        send_command(write);
}

/* A hold that is absent gets a closed timer. */
static enum router_code take_hold(struct write *write, const struct range_row *rows,
                                  struct hold *ret_hold, struct buf *error) {
    struct slice user = write->request.user;
    struct lease_timer *timer = &ret_hold->timer;
    *ret_hold = (struct hold){.timer = {.closed = true, .owner = user},
                              .marker_version = rows[MARKER].version};
    if (rows[TIMER].version > 0 &&
        !lease_timer_decode(arena_copy(&write->arena, rows[TIMER].value), &write->arena, timer)) {
        buf_printf(error, "a hold has an unknown format; upgrade this program");
        return ROUTER_UNAVAILABLE;
    }
    if (write->ends.admin || user.len == 0 || slice_equal(user, timer->owner)) return ROUTER_OK;
    buf_printf(error, "a hold belongs to another user; log in as that user");
    return ROUTER_DENIED;
}

static void rows_read(void *ctx, const struct router_reply *reply) {
    struct write *write = ctx;
    ASSERT(!write->holds); /* invariant 1 */
    write->request.is_admitted = true;
    if (reply->code != ROUTER_OK) {
        finish(write, reply);
        return;
    }
    struct buf error = {0};
    enum router_code code = ROUTER_OK;
    if (reply->row_count < write->ends.count * ROWS) {
        buf_printf(&error, "the holds are too large for one write; end fewer at a time");
        code = ROUTER_INVALID;
    }
    write->holds = ARENA_NEW_ARRAY(&write->arena, struct hold, write->ends.count);
    for (size_t i = 0; code == ROUTER_OK && i < write->ends.count; i++)
        code = take_hold(write, &reply->rows[i * ROWS], &write->holds[i], &error);
    if (code == ROUTER_OK)
        read_droppable(write);
    else
        fail(write, code, slice_from_buf(&error));
    buf_done(&error);
}

/* ---- the request ---- */

static bool check(const struct router_request *request, struct buf *error) {
    const struct router_hold_ends *ends = request->hold_ends;
    const struct txn_command *command = request->command;
    ASSERT(request->op == ROUTER_WRITE && ends->count > 0 && ends->count <= ROUTER_HOLD_ENDS_MAX);
    for (uint32_t i = 0; i < ends->count; i++) {
        const struct router_hold_end *end = &ends->items[i];
        const char *wrong = NULL;
        if (end->release && end->keeps_amount) wrong = "is released, so it keeps no amount";
        for (uint32_t earlier = 0; earlier < i; earlier++)
            if (ends->items[earlier].id == end->id) wrong = "is named twice, but can end only once";
        if (!wrong) continue;
        buf_printf(error, "hold %016" PRIx64 " %s", (uint64_t)end->id, wrong);
        return false;
    }
    if (request->once && request->once->scope.len > 0) {
        buf_printf(error, ROUTER_ONCE_HOLDS_TAKE_NO_SCOPE);
        return false;
    }
    if (request->once) return router_once_check(request->once, command, error) == STATUS_OK;
    return command->guard_count + command->op_count == 0 ||
           txn_command_check(command, error) == STATUS_OK;
}

/* What an attempt has read differs from run to run, so only its operations count as steps. */
static void keep_once(struct write *write, const struct router_once *once) {
    struct txn_command steps = write->own;
    steps.request_id = SLICE_EMPTY;
    if (txn_command_is_attempt(&steps)) steps.guard_count = 0;
    write->once = *once;
    write->once.key = arena_copy(&write->arena, once->key);
    write->once.result = arena_copy(&write->arena, once->result);
    write->once.fingerprint = arena_copy(&write->arena, once->fingerprint);
    write->once.asked = encode_request(write, &steps);
    write->once.steps = checksum64(write->once.asked) | 1;
    write->once.operations = checksum64_seeded(encode_request(write, &(struct txn_command){0}),
                                               router_once_checksum(steps.ops, steps.op_count)) |
                             1;
    write->once.explain = explain;
    write->request.once = &write->once;
}

static void keep_request(struct write *write, const struct router_request *request) {
    struct arena *arena = &write->arena;
    struct buf encoded = {0};
    txn_command_encode(&encoded, request->command);
    struct slice kept = arena_copy(arena, slice_from_buf(&encoded));
    enum status status = txn_command_decode(kept, arena, &write->own);
    ASSERT(status == STATUS_OK); /* encoded here */
    buf_done(&encoded);
    write->ends = *request->hold_ends;
    /* Without `claim_age`, since the claim does not hold the keys of the holds. */
    write->request = (struct router_request){.op = ROUTER_WRITE,
                                             .user = arena_copy(arena, request->user),
                                             .deadline_us = request->deadline_us,
                                             .account = account_ref(request->account),
                                             .priority = request->priority};
    if (request->deadline_us == 0)
        write->request.deadline_us = write->env.now_us(write->env.ctx) + LEASE_TIMEOUT_US;
    if (request->once) keep_once(write, request->once);
}

void lease_end_holds(const struct lease_env *env, const struct router_request *request,
                     router_done_fn *done, void *ctx) {
    struct buf error = {0};
    if (!check(request, &error)) {
        done(ctx, &(struct router_reply){.code = ROUTER_INVALID, .text = slice_from_buf(&error)});
        buf_done(&error);
        return;
    }
    struct write *write = MEMORY_NEW(struct write);
    *write = (struct write){.env = *env, .done = done, .ctx = ctx};
    keep_request(write, request);
    struct slice keys[ROUTER_HOLD_ENDS_MAX * ROWS];
    for (size_t i = 0; i < write->ends.count; i++) {
        keys[i * ROWS + TIMER] = row_key(write, LEASE_ROW_TIMER, write->ends.items[i].id);
        keys[i * ROWS + MARKER] = row_key(write, LEASE_ROW_MARKER, write->ends.items[i].id);
    }
    const struct router_request read = {.op = ROUTER_GET,
                                        .user = write->request.user,
                                        .deadline_us = write->request.deadline_us,
                                        .account = write->request.account,
                                        .is_admitted = write->request.is_admitted,
                                        .key_count = write->ends.count * ROWS,
                                        .keys = keys};
    submit(write, &read, rows_read);
}
