#include "router/span_delete.h"

#include "base/assert.h"
#include "base/control/features.h"
#include "router/reply_text.h"
#include "router/span_questions.h"
#include "txn/reserved.h"
#include "txn/safeguards.h"

_Static_assert(2 * ROUTER_PORTION_KEYS_MAX <= TXN_COMMAND_PARTS_MAX &&
                   2 * ROUTER_PORTION_KEYS_MAX * (TXN_KEY_BYTES_MAX + 32) <= TXN_COMMAND_BYTES_MAX,
               "a portion of the longest keys, with their guards, is one write");

void router_span_delete_init(struct router_span_delete *deletion,
                             const struct router_span_delete_config *config) {
    *deletion = (struct router_span_delete){
        .start = buf_from_slice(config->start),
        .end = buf_from_slice(config->end),
        .as_of = config->as_of,
        .cleared_at = config->cleared_at,
        .step = config->cleared_at > 0 ? ROUTER_SPAN_COUNT_BEFORE : ROUTER_SPAN_DATE,
        .check.protected_prefix = config->protected_prefix,
        .id = {config->nonce[0], config->nonce[1]},
        .portion_keys = ROUTER_PORTION_KEYS_MAX,
        .has_consent = config->has_consent};
}

void router_span_delete_done(struct router_span_delete *deletion) {
    router_span_check_done(&deletion->check);
    buf_done(&deletion->start);
    buf_done(&deletion->end);
    arena_done(&deletion->arena);
}

/* The first scan also shows that the user may read the span, before anything is deleted. */
struct router_request router_span_delete_next(const struct router_span_delete *deletion) {
    const struct slice start = slice_from_buf(&deletion->start);
    const struct slice end = slice_from_buf(&deletion->end);
    const bool dates = deletion->step == ROUTER_SPAN_DATE;
    ASSERT(!deletion->finished);
    if (deletion->check.scans) return router_span_check_next(&deletion->check);
    if (deletion->step == ROUTER_SPAN_WRITE)
        return (struct router_request){.op = ROUTER_WRITE, .command = &deletion->write};
    if (deletion->step == ROUTER_SPAN_COUNT_BEFORE)
        return router_count_request(start, end, deletion->cleared_at - 1);
    if (deletion->step == ROUTER_SPAN_COUNT_AFTER)
        return router_count_request(deletion->counted_to,
                                    deletion->behind.len > 0 ? deletion->behind : end,
                                    deletion->cleared_at);
    return (struct router_request){.op = ROUTER_SCAN,
                                   .read_mode = RANGE_READ_AT,
                                   .at = RANGE_AT_NOW,
                                   .start = start,
                                   .end = end,
                                   .keys_only = true,
                                   .page_us = dates,
                                   .row_limit = dates ? 1 : deletion->portion_keys};
}

static void begin_write(struct router_span_delete *deletion, uint32_t ops_max) {
    struct arena *arena = &deletion->arena;
    deletion->id[2]++;
    deletion->step = ROUTER_SPAN_WRITE;
    deletion->write = (struct txn_command){
        .request_id = arena_copy(arena, slice_make(deletion->id, sizeof(deletion->id))),
        .guards = ARENA_NEW_ARRAY(arena, struct txn_guard, ops_max + 1),
        .ops = ARENA_NEW_ARRAY(arena, struct txn_op, ops_max + 1)};
}

static void add_op(struct router_span_delete *deletion, struct txn_op op) {
    if (deletion->has_consent) txn_op_consent(&op);
    deletion->write.ops[deletion->write.op_count++] = op;
}

static void note_end(struct router_span_delete *deletion, const struct router_reply *page) {
    deletion->behind = page->more ? arena_copy(&deletion->arena, page->resume) : SLICE_EMPTY;
}

/* The keys up to `behind` are done with. */
static void advance(struct router_span_delete *deletion, uint64_t deleted,
                    enum router_span_step next) {
    deletion->deleted += deleted;
    deletion->finished = deletion->behind.len == 0;
    if (!deletion->finished) buf_assign(&deletion->start, deletion->behind);
    deletion->step = next;
    arena_done(&deletion->arena);
}

static void take_date(struct router_span_delete *deletion, const struct router_reply *page) {
    const struct slice start = slice_from_buf(&deletion->start);
    const struct slice end = slice_from_buf(&deletion->end);
    if (deletion->as_of == 0 || deletion->as_of > page->as_of) deletion->as_of = page->as_of;
    if (!feature_is_on(FEATURE_CLEARS, page->cluster_version)) {
        deletion->step = ROUTER_SPAN_FIND_PORTION;
        if (!deletion->has_consent)
            router_span_check_init(&deletion->check, deletion->check.protected_prefix, start, end);
        return;
    }
    struct txn_op clear = txn_clear_op(start, end);
    clear.as_of = deletion->as_of;
    deletion->finished = page->row_count == 0 && !page->more;
    begin_write(deletion, 1);
    add_op(deletion, clear);
}

static void take_count(struct router_span_delete *deletion, const struct router_reply *page) {
    if (deletion->step == ROUTER_SPAN_COUNT_BEFORE) {
        note_end(deletion, page);
        deletion->counted = page->count;
        deletion->counted_to = slice_from_buf(&deletion->start);
        deletion->step = ROUTER_SPAN_COUNT_AFTER;
        return;
    }
    deletion->counted -= page->count;
    if (page->more)
        deletion->counted_to = arena_copy(&deletion->arena, page->resume);
    else
        advance(deletion, deletion->counted, ROUTER_SPAN_COUNT_BEFORE);
}

static void take_portion(struct router_span_delete *deletion, const struct router_reply *page) {
    struct txn_command *write = &deletion->write;
    note_end(deletion, page);
    begin_write(deletion, page->row_count);
    for (uint32_t i = 0; i < page->row_count; i++) {
        const struct range_row *row = &page->rows[i];
        if (row->version > deletion->as_of) continue;
        const struct slice key = arena_copy(&deletion->arena, row->key);
        write->guards[write->guard_count++] =
            (struct txn_guard){.kind = TXN_GUARD_VERSION, .key = key, .version = row->version};
        add_op(deletion, (struct txn_op){.kind = TXN_OP_DELETE, .key = key});
    }
    if (write->op_count == 0) advance(deletion, 0, ROUTER_SPAN_FIND_PORTION);
}

/* False: it was refused for good. A key that a guard has found changed is too new for the next
 * scan, and large values make a portion too much work. */
static bool take_outcome(struct router_span_delete *deletion, const struct txn_outcome *outcome) {
    const uint32_t keys = deletion->write.op_count;
    const bool is_too_large = outcome->result == TXN_REFUSED_WORK && keys > 1;
    deletion->portions += outcome->result == TXN_DONE;
    if (outcome->result == TXN_DONE && deletion->write.ops->kind == TXN_OP_CLEAR) {
        deletion->cleared_at = outcome->commit_ts;
        deletion->step = ROUTER_SPAN_COUNT_BEFORE;
    } else if (outcome->result == TXN_DONE) {
        advance(deletion, keys, ROUTER_SPAN_FIND_PORTION);
    } else if (outcome->result == TXN_REFUSED_GUARD || is_too_large) {
        if (is_too_large) deletion->portion_keys = keys / 2;
        deletion->step = ROUTER_SPAN_FIND_PORTION;
        arena_done(&deletion->arena);
    } else {
        return false;
    }
    return true;
}

/* A deletion's caller never sees the request ids, so advice about them would mislead. */
static struct router_reply failure_of(const struct router_span_delete *deletion,
                                      const struct router_reply *reply) {
    struct router_reply failure = *reply;
    if (failure.advice_offset > 0 && failure.advice_offset < failure.text.len)
        failure.text.len = failure.advice_offset;
    failure.advice_offset = 0;
    if (deletion->portions > 0) failure.text = router_failure_cause(reply);
    return failure;
}

struct router_reply router_span_delete_take(struct router_span_delete *deletion,
                                            const struct router_reply *reply) {
    struct slice refusal = SLICE_EMPTY;
    if (reply->code != ROUTER_OK) return failure_of(deletion, reply);
    if (deletion->check.scans) {
        if (!router_span_check_take(&deletion->check, reply))
            refusal = slice_from_buf(&deletion->check.refusal);
    } else if (deletion->step == ROUTER_SPAN_DATE) {
        take_date(deletion, reply);
    } else if (deletion->step == ROUTER_SPAN_FIND_PORTION) {
        take_portion(deletion, reply);
    } else if (deletion->step != ROUTER_SPAN_WRITE) {
        take_count(deletion, reply);
    } else if (!take_outcome(deletion, reply->outcome)) {
        refusal = slice_from_text(txn_result_text(reply->outcome->result));
    }
    return (struct router_reply){.code = refusal.len > 0 ? ROUTER_INVALID : ROUTER_OK,
                                 .text = refusal};
}
