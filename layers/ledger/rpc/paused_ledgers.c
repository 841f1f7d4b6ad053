#include "layers/ledger/rpc/paused_ledgers.h"

#include "base/memory.h"
#include "flotilla/v1/node.pb-c.h"
#include "layers/ledger/rows/marker.h"
#include "rpc/grpc/message.h"
#include "rpc/security/viewer.h"
#include "storage/mvcc.h"
#include "txn/limits.h"

#define SEEKS_MAX 128U
#define STEPS_PER_SEEK 32U /* over deleted rows */

struct finder {
    const struct rpc_node_search *search;
    struct arena *arena;
    struct ledger_span *led;
    size_t led_count, led_cap;
    struct buf next; /* the key of the next seek; empty: there is none */
    Flotilla__V1__PausedLedgers *page;
};

static void note_range(void *ctx, const struct range_status *status) {
    struct finder *finder = ctx;
    const struct slice start = slice_from_buf(&status->descriptor->start);
    const struct slice end = slice_from_buf(&status->descriptor->end);
    if (!status->leads || slice_compare(start, SLICE_LITERAL(ACCESS_LEDGER_END)) >= 0) return;
    MEMORY_RESERVE(finder->led, finder->led_cap, finder->led_count + 1);
    finder->led[finder->led_count++] =
        (struct ledger_span){arena_copy(finder->arena, start), arena_copy(finder->arena, end)};
}

static bool leads(struct finder *finder, struct slice key) {
    if (finder->led_count == 0) range_store_status(finder->search->store, note_range, finder);
    for (size_t i = 0; i < finder->led_count; i++) {
        const struct ledger_span *span = &finder->led[i];
        if (slice_compare(span->start, key) <= 0 &&
            (span->end.len == 0 || slice_compare(key, span->end) < 0))
            return true;
    }
    return false;
}

/* A marker is its ledger's first key, so the next seek passes over all the others. */
static void go_on_at(struct finder *finder, struct slice key) {
    struct slice name;
    if (ledger_of_key(key, &name) && key.len > ledger_prefix(finder->arena, name).len)
        key = ledger_span_of(finder->arena, ledger_prefix(finder->arena, name)).end;
    buf_assign(&finder->next, key);
}

static bool on_row(void *ctx, struct slice key, uint64_t version, struct slice value) {
    struct finder *finder = ctx;
    struct arena *arena = finder->arena;
    struct slice name;
    go_on_at(finder, slice_make(arena_copy_text(arena, key), key.len + 1));
    if (!ledger_of_key(key, &name)) return false;
    finder->page->has_ledger = true;
    if (key.len > ledger_prefix(arena, name).len || !leads(finder, key)) return false;
    const struct ledger_marker marker = ledger_marker_decode(value);
    if (ledger_marker_is_dropped(&marker)) return false;
    Flotilla__V1__PausedLedger *paused = arena_alloc(arena, sizeof(*paused));
    flotilla__v1__paused_ledger__init(paused);
    if (rpc_viewer_sees(finder->search->viewer, key)) paused->name = arena_copy_text(arena, name);
    paused->marker = arena_copy_text(arena, ledger_marker_encode(arena, &marker));
    paused->version = version;
    finder->page->ledgers[finder->page->n_ledgers++] = paused;
    return false;
}

static enum status seek(struct finder *finder) {
    const struct mvcc_reader reader = {.engine = finder->search->engine};
    const struct slice start = arena_copy(finder->arena, slice_from_buf(&finder->next));
    const struct slice end = SLICE_LITERAL(ACCESS_LEDGER_END);
    struct mvcc_pace pace = {.steps_left = STEPS_PER_SEEK};
    buf_clear(&finder->next);
    const enum status status =
        mvcc_scan(&reader, start, end, MVCC_TS_MAX, false, on_row, finder, &pace);
    if (pace.resume.len > 0) go_on_at(finder, slice_from_buf(&pace.resume));
    buf_done(&pace.resume);
    return status;
}

Flotilla__V1__PausedLedgers *ledger_find_paused(const struct rpc_node_search *search,
                                                struct arena *arena) {
    const struct slice root = SLICE_LITERAL(ACCESS_LEDGER_PREFIX);
    Flotilla__V1__PausedLedgers *page = arena_alloc(arena, sizeof(*page));
    struct finder finder = {.search = search, .arena = arena, .page = page};
    enum status status = STATUS_OK;
    /* A cursor is a key. It would tell the names of ledgers, and so would a chosen one's answer. */
    const bool takes_cursors = rpc_viewer_sees(search->viewer, root);
    const bool is_cursor =
        slice_has_prefix(search->from, root) && search->from.len <= TXN_BOUND_BYTES_MAX;
    flotilla__v1__paused_ledgers__init(page);
    page->ledgers = ARENA_NEW_ARRAY(arena, Flotilla__V1__PausedLedger *, SEEKS_MAX);
    buf_assign(&finder.next, takes_cursors && is_cursor ? search->from : root);
    for (uint32_t i = 0; i < SEEKS_MAX && finder.next.len > 0 && status == STATUS_OK; i++)
        status = seek(&finder);
    page->more = finder.next.len > 0;
    if (takes_cursors)
        page->next = rpc_bytes_from_slice(arena_copy(arena, slice_from_buf(&finder.next)));
    buf_done(&finder.next);
    memory_free(finder.led);
    return status == STATUS_OK ? page : NULL;
}

void ledger_answer_search(const struct rpc_node_search *search, struct arena *arena,
                          Flotilla__V1__StatusResponse *response) {
    response->paused_ledgers = ledger_find_paused(search, arena);
}
