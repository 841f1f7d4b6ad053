#include "layers/ledger/copier/tears.h"

#include "base/memory.h"
#include "layers/ledger/rows/catalog.h"

#define PAGE_ROWS 64U
#define TIMEOUT_US UINT64_C(2000000)
#define RETRY_US UINT64_C(50000)

static bool overlap(struct ledger_span keys, struct ledger_span other) {
    return slice_compare(keys.start, other.end) < 0 &&
           (keys.end.len == 0 || slice_compare(other.start, keys.end) < 0);
}

/* ---- names ---- */

static bool is_torn(const struct ledger_tears *tears, struct ledger_span rows) {
    for (size_t i = 0; i < tears->loss_count; i++)
        if (overlap(tears->losses[i].keys, rows)) return true;
    return false;
}

static void insert(struct ledger_tears *tears, struct slice ledger, struct slice prefix) {
    size_t at = tears->count;
    while (at > 0 && slice_compare(tears->items[at - 1].prefix, prefix) >= 0)
        at--;
    if (at < tears->count && slice_equal(tears->items[at].prefix, prefix)) return;
    if (tears->count == LEDGER_TEARS_MAX) {
        tears->has_overflowed = true;
        return;
    }
    MEMORY_RESERVE(tears->items, tears->cap, tears->count + 1);
    memmove(&tears->items[at + 1], &tears->items[at], (tears->count - at) * sizeof(*tears->items));
    tears->items[at] = (struct ledger_tear){.ledger = arena_copy(&tears->arena, ledger),
                                            .prefix = arena_copy(&tears->arena, prefix)};
    tears->count++;
}

static void add_if_torn(struct ledger_tears *tears, struct slice ledger) {
    struct arena scratch = {0};
    const struct ledger_span rows = ledger_span_of(&scratch, ledger_prefix(&scratch, ledger));
    if (is_torn(tears, rows)) insert(tears, ledger, rows.start);
    arena_done(&scratch);
}

void ledger_tears_add_bound(struct ledger_tears *tears, struct slice key) {
    struct slice ledger;
    if (ledger_of_key(key, &ledger)) add_if_torn(tears, ledger);
}

void ledger_tears_add_loss(struct ledger_tears *tears, struct ledger_loss loss) {
    struct ledger_span keys = {SLICE_LITERAL(ACCESS_LEDGER_PREFIX),
                               SLICE_LITERAL(ACCESS_LEDGER_END)};
    if (loss.is_total && overlap(loss.keys, ledger_catalog_span(&tears->arena)))
        tears->lacks_catalog = true;
    if (!overlap(loss.keys, keys)) return;
    if (slice_compare(loss.keys.start, keys.start) > 0)
        keys.start = arena_copy(&tears->arena, loss.keys.start);
    if (loss.keys.end.len > 0 && slice_compare(loss.keys.end, keys.end) < 0)
        keys.end = arena_copy(&tears->arena, loss.keys.end);
    MEMORY_RESERVE(tears->losses, tears->loss_cap, tears->loss_count + 1);
    tears->losses[tears->loss_count++] = (struct ledger_loss){keys, loss.is_total};
    ledger_tears_add_bound(tears, keys.start);
    ledger_tears_add_bound(tears, keys.end);
}

/* ---- the search ---- */

static bool lies_in_one_ledger(struct ledger_span keys) {
    struct slice first;
    struct slice last;
    return ledger_of_key(keys.start, &first) && ledger_of_key(keys.end, &last) &&
           slice_equal(first, last);
}

static void ignore_reply(void *ctx, const struct router_reply *reply) {
    /* The pager repeats what has failed. */
}

void ledger_tears_search(struct ledger_tears *tears, struct router_port port) {
    router_pager_done(&tears->pager);
    tears->pager = (struct router_pager){
        .config = {
            .port = port, .timeout_us = TIMEOUT_US, .retry_us = RETRY_US, .polled = ignore_reply}};
    tears->searched = 0;
    tears->is_cursor_open = false;
    tears->reads_catalog = !tears->lacks_catalog;
}

/* One row names its ledger, so the next page begins behind the last ledger. */
static void take_page(struct ledger_tears *tears, const struct router_reply *page) {
    struct arena scratch = {0};
    struct slice ledger;
    router_cursor_advance(&tears->cursor, page);
    for (uint32_t i = 0; i < page->row_count; i++) {
        const struct slice key = page->rows[i].key;
        if (ledger_catalog_key_decode(&scratch, key, &ledger)) {
            add_if_torn(tears, ledger);
        } else if (ledger_of_key(key, &ledger)) {
            add_if_torn(tears, ledger);
            router_cursor_skip(&tears->cursor,
                               ledger_span_of(&scratch, ledger_prefix(&scratch, ledger)).end);
        }
    }
    arena_done(&scratch);
}

static bool read_names(struct ledger_tears *tears, struct ledger_span keys) {
    if (!tears->is_cursor_open)
        router_cursor_open(&tears->cursor, keys.start, keys.end, 0, PAGE_ROWS);
    tears->is_cursor_open = true;
    while (router_cursor_has_more(&tears->cursor)) {
        struct router_request scan = router_cursor_request(&tears->cursor);
        scan.read_mode = RANGE_READ_STALE;
        scan.keys_only = true;
        if (!router_pager_poll(&tears->pager, scan)) return false;
        take_page(tears, &tears->pager.page);
    }
    tears->is_cursor_open = false;
    return true;
}

bool ledger_tears_poll(struct ledger_tears *tears) {
    for (; tears->searched < tears->loss_count; tears->searched++) {
        const struct ledger_loss *loss = &tears->losses[tears->searched];
        if (!loss->is_total && !lies_in_one_ledger(loss->keys) && !read_names(tears, loss->keys))
            return false;
    }
    if (tears->searched > tears->loss_count) return true;
    struct arena scratch = {0};
    if (!tears->reads_catalog || read_names(tears, ledger_catalog_span(&scratch)))
        tears->searched++;
    arena_done(&scratch);
    return tears->searched > tears->loss_count;
}

bool ledger_tears_are_complete(const struct ledger_tears *tears) {
    const bool has_catalog = tears->reads_catalog && tears->searched > tears->loss_count;
    for (size_t i = 0; i < tears->loss_count; i++) {
        const struct ledger_loss *loss = &tears->losses[i];
        if (lies_in_one_ledger(loss->keys)) continue;
        if (loss->is_total ? !has_catalog : tears->searched <= i) return false;
    }
    return !tears->has_overflowed;
}

void ledger_tears_done(struct ledger_tears *tears) {
    router_pager_done(&tears->pager);
    router_cursor_done(&tears->cursor);
    memory_free(tears->losses);
    memory_free(tears->items);
    arena_done(&tears->arena);
}
