#include "router/span_delete.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "router/reply_text.h"
#include "txn/safeguards.h"

/* About as many rows as a node reads in one turn. */
#define PORTIONS_PER_SCAN 4U
#define CAREFUL_PORTIONS 16U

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
                                            .has_consent = config->has_consent};
    arena_init(&deletion->arena, 0);
    if (!config->has_consent)
        router_span_check_init(&deletion->check, config->protected_prefix, config->start,
                               config->end);
}

void router_span_delete_done(struct router_span_delete *deletion) {
    router_span_check_done(&deletion->check);
    buf_done(&deletion->start);
    buf_done(&deletion->end);
    arena_done(&deletion->arena);
}

/* A refusal wastes the rest of a page, so pages are short while portions are refused. */
static uint32_t page_rows(const struct router_span_delete *deletion) {
    const bool is_smooth = deletion->portion_keys == ROUTER_PORTION_KEYS_MAX &&
                           deletion->careful_portions == 0 && !deletion->outlived_history;
    return deletion->portion_keys * (is_smooth ? PORTIONS_PER_SCAN : 1);
}

struct router_request router_span_delete_next(const struct router_span_delete *deletion) {
    ASSERT(!deletion->finished);
    if (deletion->check.scans) return router_span_check_next(&deletion->check);
    if (deletion->portion.op_count > 0)
        return (struct router_request){.op = ROUTER_WRITE, .command = &deletion->portion};
    return (struct router_request){.op = ROUTER_SCAN,
                                   .read_mode = RANGE_READ_AT,
                                   .at = RANGE_AT_NOW,
                                   .start = slice_from_buf(&deletion->start),
                                   .end = slice_from_buf(&deletion->end),
                                   .keys_only = true,
                                   .row_limit = page_rows(deletion)};
}

size_t router_span_delete_portion_bytes(const struct router_span_delete *deletion) {
    return deletion->arena.used_bytes;
}

/* Replicas judge it by their exact list of recent writes. A key's guard is judged by a hash, which
 * other writes hit by chance, and each such hit costs every replica a read. */
static bool guard_interval(struct router_span_delete *deletion) {
    struct txn_command *portion = &deletion->portion;
    const struct slice last = portion->ops[portion->op_count - 1].key;
    if (!deletion->page.is_blind || deletion->careful_portions > 0 || last.len >= TXN_KEY_BYTES_MAX)
        return false;
    struct buf end = buf_from_slice(last);
    buf_append_byte(&end, 0);
    portion->guards = ARENA_NEW_ARRAY(&deletion->arena, struct txn_guard, 1);
    portion->guards[portion->guard_count++] =
        (struct txn_guard){.kind = TXN_GUARD_UNCHANGED,
                           .key = portion->ops[0].key,
                           .end = arena_copy(&deletion->arena, slice_from_buf(&end)),
                           .version = deletion->page.as_of};
    buf_done(&end);
    return true;
}

static void guard_each_key(struct router_span_delete *deletion) {
    struct txn_command *portion = &deletion->portion;
    const bool is_blind = deletion->page.is_blind;
    portion->guards = ARENA_NEW_ARRAY(&deletion->arena, struct txn_guard, portion->op_count);
    for (uint32_t i = 0; i < portion->op_count; i++) {
        const struct range_row *row = &deletion->page.rows[i];
        portion->guards[portion->guard_count++] =
            (struct txn_guard){.kind = is_blind ? TXN_GUARD_UNCHANGED : TXN_GUARD_VERSION,
                               .key = row->key,
                               .version = is_blind ? deletion->page.as_of : row->version};
    }
}

static void make_portion(struct router_span_delete *deletion) {
    struct arena *arena = &deletion->arena;
    const uint32_t keys = (uint32_t)min_u64(deletion->page.row_count, deletion->portion_keys);
    deletion->id[2]++;
    deletion->portion = (struct txn_command){
        .request_id = arena_copy(arena, slice_make(deletion->id, sizeof(deletion->id))),
        .ops = ARENA_NEW_ARRAY(arena, struct txn_op, keys),
        .op_count = keys};
    for (uint32_t i = 0; i < keys; i++)
        deletion->portion.ops[i] = (struct txn_op){.kind = TXN_OP_DELETE,
                                                   .has_value = deletion->page.is_blind,
                                                   .key = deletion->page.rows[i].key};
    if (!guard_interval(deletion)) guard_each_key(deletion);
    if (deletion->has_consent) txn_command_consent(&deletion->portion);
}

/* To the page's next portion, or behind the page. */
static void advance(struct router_span_delete *deletion) {
    if (deletion->page.row_count > 0) {
        buf_assign(&deletion->start, deletion->page.rows[0].key);
        make_portion(deletion);
        return;
    }
    deletion->finished = deletion->page.behind.len == 0;
    if (!deletion->finished) buf_assign(&deletion->start, deletion->page.behind);
}

static void take_page(struct router_span_delete *deletion, const struct router_reply *page) {
    struct arena *arena = &deletion->arena;
    if (deletion->as_of == 0 || deletion->as_of > page->as_of) deletion->as_of = page->as_of;
    deletion->page.rows = ARENA_NEW_ARRAY(arena, struct range_row, page->row_count + 1);
    deletion->page.row_count = 0;
    deletion->page.as_of = page->as_of;
    deletion->page.is_blind = !deletion->outlived_history;
    deletion->page.behind = page->more ? arena_copy(arena, page->resume) : SLICE_EMPTY;
    for (uint32_t i = 0; i < page->row_count; i++) {
        const struct range_row *row = &page->rows[i];
        if (row->version > deletion->as_of) continue;
        deletion->page.rows[deletion->page.row_count++] =
            (struct range_row){.key = arena_copy(arena, row->key), .version = row->version};
    }
    if (deletion->page.row_count > 0)
        make_portion(deletion);
    else
        advance(deletion);
}

static void pass_portion(struct router_span_delete *deletion, uint32_t keys) {
    deletion->deleted += keys;
    deletion->portions++;
    deletion->portion_keys += deletion->portion_keys / 8 + 1;
    if (deletion->portion_keys > ROUTER_PORTION_KEYS_MAX)
        deletion->portion_keys = ROUTER_PORTION_KEYS_MAX;
    if (deletion->careful_portions > 0) deletion->careful_portions--;
    deletion->page.rows += keys;
    deletion->page.row_count -= keys;
    advance(deletion);
}

/* False: it was refused for a reason that another scan does not remove. */
static bool take_outcome(struct router_span_delete *deletion, enum txn_result result) {
    uint32_t keys = deletion->portion.op_count;
    deletion->portion = (struct txn_command){0};
    if (result == TXN_DONE) {
        pass_portion(deletion, keys);
        return true;
    }
    deletion->careful_portions = CAREFUL_PORTIONS;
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

/* The check's first scan dates the deletion, so a row that it cannot see is too new to go. */
static struct router_reply take_check(struct router_span_delete *deletion,
                                      const struct router_reply *reply) {
    if (reply->code != ROUTER_OK) return without_advice(*reply);
    if (deletion->as_of == 0) deletion->as_of = reply->as_of;
    if (router_span_check_take(&deletion->check, reply))
        return (struct router_reply){.code = ROUTER_OK};
    return (struct router_reply){.code = ROUTER_INVALID,
                                 .text = slice_from_buf(&deletion->check.refusal)};
}

/* An interval counts once for each range, so a sparse portion may exceed the limit of a write. Any
 * other cause will refuse the guards on keys too. */
static bool may_be_too_wide(const struct router_span_delete *deletion, enum router_code code) {
    const struct txn_command *portion = &deletion->portion;
    return code == ROUTER_INVALID && portion->guard_count > 0 && portion->guards[0].end.len > 0;
}

struct router_reply router_span_delete_take(struct router_span_delete *deletion,
                                            const struct router_reply *reply) {
    if (deletion->check.scans) return take_check(deletion, reply);
    if (may_be_too_wide(deletion, reply->code)) {
        deletion->careful_portions = CAREFUL_PORTIONS;
        deletion->portion = (struct txn_command){0};
        arena_done(&deletion->arena);
        return (struct router_reply){.code = ROUTER_OK};
    }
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
