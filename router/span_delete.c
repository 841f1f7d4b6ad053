#include "router/span_delete.h"

#include "base/assert.h"
#include "router/reply_text.h"

_Static_assert(2 * ROUTER_PORTION_KEYS_MAX <= TXN_COMMAND_PARTS_MAX &&
                   2 * ROUTER_PORTION_KEYS_MAX * (TXN_KEY_BYTES_MAX + 32) <= TXN_COMMAND_BYTES_MAX,
               "a portion of the longest keys, with their guards, is one write");

void router_span_delete_init(struct router_span_delete *deletion,
                             const struct router_span_delete_config *config) {
    *deletion = (struct router_span_delete){.start = buf_from_slice(config->start),
                                            .end = buf_from_slice(config->end),
                                            .as_of = config->as_of,
                                            .id = {config->nonce[0], config->nonce[1]},
                                            .portion_keys = ROUTER_PORTION_KEYS_MAX,
                                            .may_damage_ledgers = config->may_damage_ledgers};
    arena_init(&deletion->arena, 0);
    if (!config->may_damage_ledgers)
        router_span_check_init(&deletion->check, config->start, config->end, config->nonce);
}

void router_span_delete_done(struct router_span_delete *deletion) {
    router_span_check_done(&deletion->check);
    buf_done(&deletion->start);
    buf_done(&deletion->end);
    arena_done(&deletion->arena);
}

struct router_request router_span_delete_next(const struct router_span_delete *deletion) {
    ASSERT(!deletion->finished);
    if (deletion->check.state != ROUTER_SPAN_CHECK_OVER)
        return router_span_check_next(&deletion->check);
    if (deletion->portion.op_count > 0)
        return (struct router_request){.op = ROUTER_WRITE, .command = &deletion->portion};
    return (struct router_request){.op = ROUTER_SCAN,
                                   .read_mode = RANGE_READ_AT,
                                   .at = RANGE_AT_NOW,
                                   .start = slice_from_buf(&deletion->start),
                                   .end = slice_from_buf(&deletion->end),
                                   .keys_only = true,
                                   .row_limit = deletion->portion_keys};
}

size_t router_span_delete_portion_bytes(const struct router_span_delete *deletion) {
    return deletion->arena.used_bytes;
}

static void pass_portion(struct router_span_delete *deletion) {
    deletion->finished = deletion->behind.len == 0;
    if (!deletion->finished) buf_assign(&deletion->start, deletion->behind);
}

static void take_page(struct router_span_delete *deletion, const struct router_reply *page) {
    struct arena *arena = &deletion->arena;
    struct txn_command *portion = &deletion->portion;
    if (deletion->as_of == 0 || deletion->as_of > page->as_of) deletion->as_of = page->as_of;
    deletion->behind = page->more ? arena_copy(arena, page->resume) : SLICE_EMPTY;
    deletion->id[2]++;
    *portion = (struct txn_command){
        .request_id = arena_copy(arena, slice_make(deletion->id, sizeof(deletion->id))),
        .guards = ARENA_NEW_ARRAY(arena, struct txn_guard, page->row_count + 1),
        .ops = ARENA_NEW_ARRAY(arena, struct txn_op, page->row_count + 1)};
    const bool is_blind =
        feature_is_on(FEATURE_BLIND_DELETES, page->cluster_version) && !deletion->outlived_history;
    for (uint32_t i = 0; i < page->row_count; i++) {
        const struct range_row *row = &page->rows[i];
        if (row->version > deletion->as_of) continue;
        struct slice key = arena_copy(arena, row->key);
        portion->guards[portion->guard_count++] =
            (struct txn_guard){.kind = is_blind ? TXN_GUARD_UNCHANGED : TXN_GUARD_VERSION,
                               .key = key,
                               .version = is_blind ? page->as_of : row->version};
        portion->ops[portion->op_count++] =
            (struct txn_op){.kind = TXN_OP_DELETE, .has_value = is_blind, .key = key};
    }
    if (deletion->may_damage_ledgers) txn_command_consent(portion);
    if (portion->op_count == 0) pass_portion(deletion);
}

/* False: it was refused for a reason that another scan does not remove. */
static bool take_outcome(struct router_span_delete *deletion, enum txn_result result) {
    uint32_t keys = deletion->portion.op_count;
    deletion->portion = (struct txn_command){0};
    if (result == TXN_DONE) {
        deletion->deleted += keys;
        deletion->portions++;
        deletion->portion_keys += deletion->portion_keys / 8 + 1;
        if (deletion->portion_keys > ROUTER_PORTION_KEYS_MAX)
            deletion->portion_keys = ROUTER_PORTION_KEYS_MAX;
        pass_portion(deletion);
        return true;
    }
    /* Large values make a portion too much work. */
    if (result == TXN_REFUSED_WORK && keys > 1) {
        deletion->portion_keys = keys / 2;
        return true;
    }
    if (result == TXN_REFUSED_TOO_OLD && !deletion->outlived_history) {
        deletion->outlived_history = true;
        return true;
    }
    return result == TXN_REFUSED_GUARD;
}

/* A deletion's caller never sees the request ids, so advice about them would mislead. */
static struct router_reply without_advice(struct router_reply failure) {
    if (failure.advice_offset > 0 && failure.advice_offset < failure.text.len)
        failure.text.len = failure.advice_offset;
    failure.advice_offset = 0;
    return failure;
}

/* The check's first scan dates the deletion, so a ledger that it cannot see is too new to go. */
static struct router_reply take_check(struct router_span_delete *deletion,
                                      const struct router_reply *reply) {
    if (reply->code != ROUTER_OK) {
        struct router_reply failure = without_advice(*reply);
        if (failure.code == ROUTER_UNKNOWN) failure.code = ROUTER_UNAVAILABLE; /* only a probe */
        return failure;
    }
    if (deletion->as_of == 0) deletion->as_of = reply->as_of;
    router_span_check_take(&deletion->check, reply);
    return (struct router_reply){.code = ROUTER_OK};
}

struct router_reply router_span_delete_take(struct router_span_delete *deletion,
                                            const struct router_reply *reply) {
    if (deletion->check.state != ROUTER_SPAN_CHECK_OVER) return take_check(deletion, reply);
    if (reply->code != ROUTER_OK) {
        struct router_reply failure = without_advice(*reply);
        if (deletion->portions > 0) failure.text = router_failure_cause(reply);
        return failure;
    }
    struct router_reply taken = {.code = ROUTER_OK};
    if (deletion->portion.op_count == 0) {
        take_page(deletion, reply);
    } else if (!take_outcome(deletion, reply->outcome->result)) {
        taken.code = ROUTER_INVALID;
        taken.text = slice_from_text(txn_result_text(reply->outcome->result));
    }
    if (deletion->portion.op_count == 0) arena_done(&deletion->arena);
    return taken;
}
