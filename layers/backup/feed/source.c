#include "layers/backup/feed/source.h"

#include "base/memory.h"
#include "base/numbers.h"
#include "base/prefix.h"
#include "router/limits.h"
#include "router/watch.h"

#define PAGE_TIMEOUT_US UINT64_C(10000000)

void backup_events_done(struct backup_events *events) {
    memory_free(events->items);
    arena_done(&events->arena);
    *events = (struct backup_events){0};
}

static void add_event(struct backup_events *events, struct range_event event) {
    event.key = arena_copy(&events->arena, event.key);
    event.value = arena_copy(&events->arena, event.value);
    event.previous_value = arena_copy(&events->arena, event.previous_value);
    MEMORY_RESERVE(events->items, events->cap, events->count + 1);
    events->items[events->count++] = event;
    events->bytes += sizeof(event) + event.key.len + event.value.len + event.previous_value.len;
}

static uint64_t port_now_us(void *ctx) {
    const struct backup_source *source = ctx;
    return source->now_us;
}

static void port_submit(void *ctx, const struct router_request *request, router_done_fn *done,
                        void *done_ctx) {
    const struct backup_source *source = ctx;
    router_submit_narrowed(source->config->router, request, source->now_us, done, done_ctx);
}

void backup_source_init(struct backup_source *source, const struct backup_feed_config *config,
                        uint64_t start_ts, bool scan) {
    *source = (struct backup_source){.config = config, .start_ts = start_ts, .scanning = scan};
    source->pager.config = (struct router_pager_config){
        .port = {source, port_submit, port_now_us}, .ctx = source, .retry_us = config->retry_us};
    router_cursor_open(&source->cursor, config->definition.prefix, SLICE_EMPTY, start_ts, 0);
    prefix_assign_end(&source->cursor.end, config->definition.prefix, config->is_of_tuple);
}

void backup_source_done(struct backup_source *source) {
    router_pager_done(&source->pager);
    router_cursor_done(&source->cursor);
    router_watch_free(source->watch);
    backup_events_done(&source->events);
    buf_done(&source->text);
}

bool backup_source_is_full(const struct backup_source *source) {
    return source->events.bytes >= source->config->batch_bytes && !source->inside_transaction;
}

/* ---- the watch ---- */

static bool on_changed(void *ctx, const struct range_event *events, uint32_t count) {
    struct backup_source *source = ctx;
    if (backup_source_is_full(source)) return false;
    for (uint32_t i = 0; i < count; i++)
        add_event(&source->events, events[i]);
    return true;
}

static void on_progress(void *ctx, uint64_t version) {
    struct backup_source *source = ctx;
    source->resolved_ts = max_u64(source->resolved_ts, version);
}

static bool on_committed(void *ctx, const struct range_event *events, uint32_t count,
                         uint64_t progress) {
    struct backup_source *source = ctx;
    if (!on_changed(source, events, count)) return false;
    source->inside_transaction = progress == 0;
    on_progress(source, progress);
    return true;
}

static bool on_part(void *ctx, const struct range_event *events, uint32_t count) {
    struct backup_source *source = ctx;
    if (!on_changed(source, events, count)) return false;
    source->parted_ts = events[0].version;
    return true;
}

static void on_over(void *ctx, uint64_t compacted, struct slice why) {
    struct backup_source *source = ctx;
    source->status = compacted > 0 ? STATUS_COMPACTED : STATUS_UNSUPPORTED;
    buf_assign(&source->text, why);
    if (compacted > 0) buf_printf(&source->text, BACKUP_FEED_REPLACE_ADVICE, source->config->name);
}

static void on_broken(void *ctx, uint64_t compacted, struct slice why) {
    struct backup_source *source = ctx;
    on_over(source, compacted, why);
    source->broken = true;
}

static void on_denied(void *ctx, struct slice why) {
    struct backup_source *source = ctx;
    on_over(source, 0, why);
    source->denied = true;
}

static void on_wake_at(void *ctx, uint64_t at_us) {
    struct backup_source *source = ctx;
    source->due_us = at_us;
}

static void begin_watch(struct backup_source *source) {
    static const struct router_watch_events events = {.changed = on_changed,
                                                      .committed = on_committed,
                                                      .part = on_part,
                                                      .progress = on_progress,
                                                      .over = on_over,
                                                      .broken = on_broken,
                                                      .denied = on_denied,
                                                      .wake_at = on_wake_at};
    const struct backup_feed_definition *definition = &source->config->definition;
    const struct router_interval span = {definition->prefix, slice_from_buf(&source->cursor.end)};
    source->watch = router_watch_new(source->config->router, &span, 1, source->start_ts,
                                     definition->previous, &events, source);
    router_watch_narrow(source->watch, SLICE_EMPTY);
    if (definition->ordered) router_watch_set_ordered(source->watch, 0);
    source->due_us = 0;
}

static uint64_t follow(struct backup_source *source) {
    if (!source->watch) begin_watch(source);
    router_watch_hold(source->watch, backup_source_is_full(source));
    if (source->due_us <= source->now_us) {
        source->due_us = UINT64_MAX;
        router_watch_turn(source->watch, source->now_us);
    }
    return source->due_us;
}

/* ---- the scan ---- */

static void take_page(struct backup_source *source, const struct router_reply *page) {
    for (uint32_t i = 0; i < page->row_count; i++) {
        const struct range_row *row = &page->rows[i];
        add_event(&source->events, (struct range_event){.key = row->key,
                                                        .version = row->version,
                                                        .value = row->value,
                                                        .deadline_ms = row->meta.deadline_ms});
    }
    buf_clear(&source->text);
    source->scanning = page->more;
    source->ranges_left = page->ranges_left;
    router_cursor_advance(&source->cursor, page);
    if (!page->more) source->resolved_ts = source->start_ts;
}

static void on_page(void *ctx, const struct router_reply *reply) {
    struct backup_source *source = ctx;
    if (reply->code == ROUTER_OK) {
        take_page(source, reply);
    } else if (reply->code == ROUTER_DENIED) {
        on_denied(source, reply->text);
    } else if (reply->code == ROUTER_INVALID && reply->reason == REASON_COMPACTED) {
        on_broken(source, source->start_ts, reply->text); /* the hold keeps the safe point back */
    } else if (reply->code == ROUTER_INVALID) {
        on_over(source, source->start_ts, reply->text);
    } else {
        buf_assign(&source->text, reply->text);
    }
}

static uint64_t scan(struct backup_source *source) {
    struct router_pager *pager = &source->pager;
    if (pager->call || backup_source_is_full(source)) return UINT64_MAX;
    if (source->now_us < pager->due_us) return pager->due_us;
    const uint64_t doublings = min_u64(pager->failures, ROUTER_DEADLINE_DOUBLINGS_MAX);
    struct router_request request = router_cursor_request(&source->cursor);
    request.deadline_us = source->now_us + (PAGE_TIMEOUT_US << doublings);
    request.byte_limit = (uint32_t)min_u64(source->config->batch_bytes, RANGE_REPLY_BYTES_MAX);
    router_pager_submit(pager, request, on_page);
    return pager->call ? UINT64_MAX : source->now_us;
}

uint64_t backup_source_tick(struct backup_source *source, uint64_t now_us) {
    source->now_us = now_us;
    return source->scanning ? scan(source) : follow(source);
}
