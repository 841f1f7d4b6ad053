#include "tests/layers/backup/agent/source.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "router/export.h"
#include "router/watch.h"
#include "storage/mvcc.h"

#define CALLS_MAX 4

struct source source;

static uint64_t next_ts(void) {
    source.last_ts = max_u64(source.last_ts + 1, source.now_us / 1000 << MVCC_TS_COUNTER_BITS);
    return source.last_ts;
}

uint64_t source_put(unsigned key) {
    static uint8_t keys[SOURCE_KEYS];
    static const uint8_t value[SOURCE_ROW_BYTES - 12];
    ASSERT(source.row_count < SOURCE_ROWS_MAX);
    keys[key] = (uint8_t)key;
    source.rows[source.row_count++] =
        (struct range_export_row){.kind = RANGE_EXPORT_PUT,
                                  .key = slice_make(&keys[key], 1),
                                  .ts = next_ts(),
                                  .value = slice_make(value, sizeof value)};
    return source.last_ts;
}

/* ---- placement, which forgets whatever is not held, but for `history_ms` ---- */

static struct call {
    struct buf request;
    control_done_fn *done;
    void *ctx;
} calls[CALLS_MAX];
static uint64_t permitted_ts;
static uint8_t hold_name[HISTORY_HOLD_NAME_BYTES_MAX];

static void call(struct backup_control *self, const struct control_request *request,
                 control_done_fn *done, void *ctx) {
    size_t idx = 0;
    while (calls[idx].ctx)
        ASSERT(++idx < CALLS_MAX);
    calls[idx] = (struct call){.done = done, .ctx = ctx};
    control_request_encode(&calls[idx].request, request);
}

static void cancel(struct backup_control *self, void *ctx) {
    for (size_t i = 0; i < CALLS_MAX; i++) {
        if (calls[i].ctx != ctx) continue;
        buf_done(&calls[i].request);
        calls[i].ctx = NULL;
    }
}

static enum status apply(const struct control_request *request) {
    struct history_hold *hold = &source.hold;
    const struct history_hold *asked = &request->hold;
    if (request->op == CONTROL_ACQUIRE) {
        uint64_t ts = asked->ts;
        if (!ts) ts = hold->generation ? hold->ts : next_ts();
        if (ts < permitted_ts) return STATUS_COMPACTED;
        memcpy(hold_name, asked->name.data, asked->name.len);
        hold->name = slice_make(hold_name, asked->name.len);
        hold->generation += hold->owner != asked->owner;
        if (ts > hold->ts || hold->state != HISTORY_HOLD_ACTIVE) hold->moved_ts = next_ts();
        hold->owner = asked->owner;
        hold->kind = asked->kind;
        hold->lifetime_ms = asked->lifetime_ms;
        hold->state = HISTORY_HOLD_ACTIVE;
        hold->ts = ts;
    }
    if (request->op != CONTROL_MOVE && request->op != CONTROL_RELEASE) return STATUS_OK;
    if (!hold->generation) return STATUS_NOT_FOUND;
    if (hold->generation != asked->generation) return STATUS_MISMATCH;
    if (hold->state != HISTORY_HOLD_ACTIVE) return STATUS_COMPACTED;
    if (asked->ts > hold->ts) hold->moved_ts = next_ts();
    hold->ts = max_u64(hold->ts, asked->ts);
    hold->progress_ts = max_u64(hold->progress_ts, asked->progress_ts);
    if (asked->note.len > 0)
        hold->note =
            slice_make(memcpy(source.note, asked->note.data, asked->note.len), asked->note.len);
    if (request->op == CONTROL_RELEASE) hold->state = HISTORY_HOLD_RELEASED;
    return STATUS_OK;
}

static void answer(struct call asked) {
    struct control_request request;
    ASSERT(control_request_decode(slice_from_buf(&asked.request), &request) == STATUS_OK);
    struct control_reply reply = {
        .status = apply(&request), .text = SLICE_LITERAL("no"), .holds = &source.hold};
    reply.facts = (struct control_facts){.now_ts = next_ts(),
                                         .cluster_id = 7,
                                         .cluster_version = CLUSTER_VERSION_OLDEST,
                                         .permitted_ts = permitted_ts};
    reply.hold_count = source.hold.generation > 0;
    if (request.op == CONTROL_BACKUP) reply.digest = source.users_change ? reply.facts.now_ts : 1;
    if (request.digest != reply.digest)
        reply.backup = request.addition_bytes_max ? SLICE_LITERAL("\0a") : SLICE_LITERAL("users");
    if (prng_unit(&source.prng) < source.replies_lost) reply.status = STATUS_TIMEOUT;
    cancel(&source.control, asked.ctx);
    asked.done(asked.ctx, &reply);
}

void source_init(uint64_t seed) {
    memset(&source, 0, sizeof source);
    source.control = (struct backup_control){call, cancel};
    source.now_us = 1000000000;
    source.history_ms = 50;
    source.range_keys = SOURCE_KEYS;
    permitted_ts = 0;
    prng_init(&source.prng, seed);
}

void source_step(void) {
    source.now_us += 1000;
    uint64_t ts = next_ts() - (source.history_ms << MVCC_TS_COUNTER_BITS);
    uint64_t idle_ms = (source.last_ts - source.hold.moved_ts) >> MVCC_TS_COUNTER_BITS;
    if (source.hold.generation && source.hold.state == HISTORY_HOLD_ACTIVE &&
        idle_ms >= source.hold.lifetime_ms)
        source.hold.state = HISTORY_HOLD_EXPIRED;
    if (source.hold.generation && source.hold.state == HISTORY_HOLD_ACTIVE)
        ts = min_u64(ts, source.hold.ts);
    permitted_ts = max_u64(permitted_ts, ts);
    for (size_t i = 0; i < CALLS_MAX; i++)
        if (calls[i].ctx) answer(calls[i]);
}

/* ---- the range map ---- */

const struct range_descriptor *router_range_of(const struct router *router, struct slice key,
                                               uint64_t *ret_leader_node) {
    static uint8_t start, end;
    static struct range_descriptor range;
    unsigned idx = key.len > 0 ? key.data[0] / source.range_keys : 0;
    start = (uint8_t)(idx * source.range_keys);
    end = start + source.range_keys;
    if (start >= source.mapped_keys) return NULL;
    range.start = (struct buf){.data = &start, .len = start > 0};
    range.end = (struct buf){.data = &end, .len = end < SOURCE_KEYS};
    *ret_leader_node = 1 + idx % 3;
    return &range;
}

void router_ask_for_range(struct router *router, struct slice key) {
    source.mapped_keys += SOURCE_KEYS / 2;
}

/* ---- exports ---- */

struct router_export {
    struct range_export_row *rows;
    size_t count, cap, next_idx;
    uint64_t needed_ts;
    uint32_t page_bytes;
    struct buf page;
};

static int compare_rows(const void *a, const void *b) {
    return range_export_row_compare(a, b);
}

struct router_export *router_export_new(struct router *router,
                                        const struct router_export_config *config) {
    struct router_export *export = MEMORY_NEW(struct router_export);
    bool seen[SOURCE_KEYS] = {0};
    ASSERT(config->records && config->after < config->until);
    export->needed_ts = config->after ? config->after : config->until;
    export->page_bytes = config->page_bytes;
    source.most_exports = max_u64(source.most_exports, ++source.exports);
    for (size_t i = source.row_count; i-- > 0;) {
        const struct range_export_row *row = &source.rows[i];
        if (row->ts <= config->after || row->ts > config->until || seen[row->key.data[0]]) continue;
        if (slice_compare(row->key, config->start) < 0) continue;
        if (config->end.len > 0 && slice_compare(row->key, config->end) >= 0) continue;
        seen[row->key.data[0]] = config->newest_only;
        MEMORY_RESERVE(export->rows, export->cap, export->count + 1);
        export->rows[export->count++] = *row;
    }
    if (export->rows) qsort(export->rows, export->count, sizeof *export->rows, compare_rows);
    return export;
}

void router_export_free(struct router_export *export) {
    source.exports--;
    memory_free(export->rows);
    buf_done(&export->page);
    memory_free(export);
}

enum router_export_state router_export_poll(struct router_export *export, uint64_t now_us,
                                            struct router_export_result *ret_result) {
    *ret_result = (struct router_export_result){0};
    if (export->needed_ts < source.forgotten_ts) {
        ret_result->compacted = source.forgotten_ts;
        return ROUTER_EXPORT_FAILED;
    }
    if (export->next_idx == export->count) return ROUTER_EXPORT_DONE;
    ASSERT(export->needed_ts >= source.hold.ts);
    buf_clear(&export->page);
    while (export->next_idx < export->count && export->page.len < export->page_bytes)
        range_export_row_encode(&export->page, &export->rows[export->next_idx++]);
    ret_result->rows = slice_from_buf(&export->page);
    if (export->next_idx < export->count) ret_result->next_key = export->rows[export->next_idx].key;
    return ROUTER_EXPORT_PAGE;
}

/* ---- watches ---- */

struct router_watch {
    const struct router_watch_events *events;
    void *ctx;
    bool held;
    size_t next_idx[SOURCE_RANGES];
    uint64_t told_ts[SOURCE_RANGES], progress_ts;
};

struct router_watch *router_watch_new(struct router *router,
                                      const struct router_interval *intervals, uint32_t count,
                                      uint64_t after, bool previous_values,
                                      const struct router_watch_events *events, void *ctx) {
    struct router_watch *watch = MEMORY_NEW(struct router_watch);
    *watch = (struct router_watch){.events = events, .ctx = ctx, .told_ts = {after, after}};
    return watch;
}

void router_watch_free(struct router_watch *watch) {
    memory_free(watch);
}

static void tell_rows(struct router_watch *watch, size_t range) {
    for (; watch->next_idx[range] < source.row_count; watch->next_idx[range]++) {
        const struct range_export_row *row = &source.rows[watch->next_idx[range]];
        if (row->ts <= watch->told_ts[range] || row->key.data[0] % SOURCE_RANGES != range) continue;
        struct buf bytes = {0};
        range_export_row_encode(&bytes, row);
        watch->held = !watch->events->exported(watch->ctx, slice_from_buf(&bytes));
        buf_done(&bytes);
        if (watch->held) return;
        watch->told_ts[range] = row->ts;
    }
    watch->told_ts[range] = next_ts();
}

void router_watch_turn(struct router_watch *watch, uint64_t now_us) {
    size_t range = prng_below(&source.prng, SOURCE_RANGES);
    if (!watch->held && !source.stalled[range]) tell_rows(watch, range);
    uint64_t ts = min_u64(watch->told_ts[0], watch->told_ts[1]);
    if (ts > watch->progress_ts) watch->events->progress(watch->ctx, ts);
    watch->progress_ts = ts;
    watch->events->wake_at(watch->ctx, now_us + 1000);
}

void router_watch_hold(struct router_watch *watch, bool held) {
    watch->held = held;
}

void router_watch_hurry(struct router_watch *watch, uint64_t version) {
    ASSERT(version <= source.last_ts);
}
