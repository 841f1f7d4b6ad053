#include "router/pager.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"

/* A port answers every request, so this lives until the answer, even without a pager. */
struct router_pager_call {
    struct router_pager *pager; /* NULL: it is gone */
    router_done_fn *done;       /* NULL: a poll */
};

static uint64_t now_us(const struct router_pager *pager) {
    return pager->config.port.now_us(pager->config.port.ctx);
}

void router_pager_done(struct router_pager *pager) {
    if (pager->call) pager->call->pager = NULL;
    pager->call = NULL;
    arena_done(&pager->arena);
}

/* ---- requests ---- */

static void begin_pause(struct router_pager *pager, const struct router_reply *reply) {
    const struct router_pager_config *config = &pager->config;
    const uint64_t now = now_us(pager);
    const uint64_t rest_us = pager->due_us - min_u64(pager->due_us, pager->sent_us);
    const uint64_t pause_us =
        min_u64(rest_us + (now - pager->sent_us) * config->pause_factor, config->pause_us_max);
    pager->failures = reply->code == ROUTER_OK ? 0 : pager->failures + 1;
    pager->due_us = now + max_u64(pause_us, pager->failures > 0 ? config->retry_us : 0);
}

static void keep_page(struct router_pager *pager, const struct router_reply *reply) {
    struct arena *arena = &pager->arena;
    arena_reset(arena);
    struct range_row *rows = ARENA_NEW_ARRAY(arena, struct range_row, reply->row_count + 1);
    for (uint32_t i = 0; i < reply->row_count; i++)
        rows[i] = (struct range_row){.key = arena_copy(arena, reply->rows[i].key),
                                     .value = arena_copy(arena, reply->rows[i].value),
                                     .version = reply->rows[i].version,
                                     .meta = reply->rows[i].meta};
    pager->page = (struct router_reply){
        .row_count = reply->row_count, .rows = rows, .more = reply->more, .as_of = reply->as_of};
    if (reply->more) pager->page.resume = arena_copy(arena, reply->resume);
}

static void keep_answer(struct router_pager *pager, const struct router_reply *reply) {
    pager->has_answer = reply->code == ROUTER_OK;
    if (!pager->has_answer)
        pager->due_us = max_u64(pager->due_us, now_us(pager) + reply->retry_after_us);
    else if (reply->outcome)
        pager->outcome = (struct txn_outcome){.result = reply->outcome->result,
                                              .commit_ts = reply->outcome->commit_ts,
                                              .index = reply->outcome->index};
    else
        keep_page(pager, reply);
}

static void on_reply(void *ctx, const struct router_reply *reply) {
    const struct router_pager_call call = *(struct router_pager_call *)ctx;
    struct router_pager *pager = call.pager;
    memory_free(ctx);
    if (!pager) return;
    pager->call = NULL;
    begin_pause(pager, reply);
    if (call.done) {
        call.done(pager->config.ctx, reply);
        return;
    }
    keep_answer(pager, reply);
    pager->config.polled(pager->config.ctx, reply);
}

void router_pager_submit(struct router_pager *pager, struct router_request request,
                         router_done_fn *done) {
    const struct router_pager_config *config = &pager->config;
    ASSERT(router_pager_is_idle(pager));
    pager->sent_us = now_us(pager);
    if (config->timeout_us > 0) request.deadline_us = pager->sent_us + config->timeout_us;
    pager->call = MEMORY_NEW(struct router_pager_call);
    *pager->call = (struct router_pager_call){pager, done};
    config->port.submit(config->port.ctx, &request, on_reply, pager->call);
}

bool router_pager_poll(struct router_pager *pager, struct router_request request) {
    if (pager->is_stopped) return false;
    if (router_pager_is_idle(pager) && now_us(pager) >= pager->due_us)
        router_pager_submit(pager, request, NULL);
    if (!pager->has_answer) return false;
    pager->has_answer = false;
    return true;
}

uint64_t router_pager_retry_us(const struct router_pager *pager) {
    const bool repeats = pager->failures > 0 && !pager->call && !pager->is_stopped;
    return repeats ? pager->due_us : UINT64_MAX;
}

/* ---- cursors ---- */

void router_cursor_open(struct router_cursor *cursor, struct slice start, struct slice end,
                        uint64_t at, uint32_t page_rows) {
    *cursor = (struct router_cursor){cursor->start, cursor->end, at, page_rows};
    buf_assign(&cursor->start, start);
    buf_assign(&cursor->end, end);
}

void router_cursor_done(struct router_cursor *cursor) {
    buf_done(&cursor->start);
    buf_done(&cursor->end);
}

bool router_cursor_has_more(const struct router_cursor *cursor) {
    if (cursor->has_last_page) return false;
    return cursor->end.len == 0 ||
           slice_compare(slice_from_buf(&cursor->start), slice_from_buf(&cursor->end)) < 0;
}

struct router_request router_cursor_request(const struct router_cursor *cursor) {
    return (struct router_request){.op = ROUTER_SCAN,
                                   .read_mode = RANGE_READ_AT,
                                   .at = cursor->at,
                                   .start = slice_from_buf(&cursor->start),
                                   .end = slice_from_buf(&cursor->end),
                                   .row_limit = cursor->page_rows};
}

void router_cursor_advance(struct router_cursor *cursor, const struct router_reply *page) {
    cursor->has_last_page = !page->more;
    if (page->more) buf_assign(&cursor->start, page->resume);
}

void router_cursor_skip(struct router_cursor *cursor, struct slice key) {
    if (slice_compare(key, slice_from_buf(&cursor->start)) > 0) buf_assign(&cursor->start, key);
}

bool router_cursor_peek(struct router_cursor *cursor, struct router_pager *pager,
                        const struct range_row **ret_row) {
    while (cursor->taken == cursor->count) {
        if (!router_cursor_has_more(cursor)) {
            *ret_row = NULL;
            return true;
        }
        if (!router_pager_poll(pager, router_cursor_request(cursor))) return false;
        router_cursor_advance(cursor, &pager->page);
        cursor->taken = 0;
        cursor->count = pager->page.row_count;
    }
    *ret_row = &pager->page.rows[cursor->taken];
    return true;
}
