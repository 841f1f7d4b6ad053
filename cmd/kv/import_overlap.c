#include "cmd/kv/import_overlap.h"

#include "ledger/rows/keys.h"

/* A page ends with its range, or after a bounded number of deleted keys. */
#define EXTRA_PAGES_MAX 256U
/* A cluster that does not answer should be reported by the write, and not much later. */
#define TIMEOUT_DIVISOR 4U

struct search {
    struct import_overlap *overlap;
    struct buf next; /* where it goes on; empty: nowhere */
};

static bool is_of_ledger(struct slice key) {
    struct slice name;
    return ledger_of_key(key, &name);
}

static void warn(struct import_overlap *overlap, struct slice key) {
    struct buf word = {0};
    kv_append_key(&word, key, kv_key_form(kv_session_options(overlap->session)));
    common_complain_text("import",
                         "warning: %s may replace keys: its span already has some, such as %s. "
                         "To keep tables apart, give each its own --prefix",
                         overlap->name, buf_text(&word));
    buf_done(&word);
    overlap->is_over = true;
}

static void on_page(void *ctx, const struct router_reply *reply) {
    struct search *search = ctx;
    struct import_overlap *overlap = search->overlap;
    buf_clear(&search->next);
    if (reply->code != ROUTER_OK) {
        /* A user who may only write would hear that at every import. */
        if (reply->code != ROUTER_DENIED) buf_assign(&overlap->failure, reply->text);
        overlap->is_over = true;
    } else if (reply->row_count == 0) {
        if (reply->more) buf_assign(&search->next, reply->resume);
    } else if (is_of_ledger(reply->rows->key)) {
        /* That prefix has an end, since it is text. */
        (void)buf_assign_prefix_end(&search->next, SLICE_LITERAL(ACCESS_LEDGER_PREFIX));
    } else {
        warn(overlap, reply->rows->key);
    }
}

static void search_between(struct import_overlap *overlap, struct slice start, struct slice end) {
    const uint64_t timeout_us = kv_session_options(overlap->session)->timeout_ms * 1000;
    struct search search = {overlap, buf_from_slice(start)};
    for (bool is_first = true; !overlap->is_over && search.next.len > 0; is_first = false) {
        const struct router_request scan = {.op = ROUTER_SCAN,
                                            .read_mode = RANGE_READ_LINEARIZABLE,
                                            .per_range = true,
                                            .start = slice_from_buf(&search.next),
                                            .end = end,
                                            .keys_only = true,
                                            .row_limit = 1};
        if (slice_compare(scan.start, end) >= 0) break;
        if (!is_first && ++overlap->extra_pages > EXTRA_PAGES_MAX) {
            buf_printf(&overlap->failure, "its span has too many ranges or deleted keys");
            overlap->is_over = true;
            break;
        }
        library_read(kv_library(overlap->session), &scan, timeout_us / TIMEOUT_DIVISOR, on_page,
                     &search);
    }
    buf_done(&search.next);
}

static void grow(struct import_overlap *overlap, struct slice least, struct slice greatest) {
    if (overlap->start.len == 0) {
        buf_assign(&overlap->start, least);
        buf_assign(&overlap->end, least);
    }
    if (slice_compare(least, slice_from_buf(&overlap->start)) < 0) {
        search_between(overlap, least, slice_from_buf(&overlap->start));
        buf_assign(&overlap->start, least);
    }
    if (slice_compare(greatest, slice_from_buf(&overlap->end)) < 0) return;
    struct buf end = buf_from_slice(greatest);
    buf_append_byte(&end, 0);
    search_between(overlap, slice_from_buf(&overlap->end), slice_from_buf(&end));
    buf_done(&overlap->end);
    overlap->end = end;
}

void import_overlap_search(struct import_overlap *overlap, const struct library_write *writes,
                           uint32_t count) {
    struct slice least = SLICE_EMPTY, greatest = SLICE_EMPTY;
    for (uint32_t i = 0; i < count && !overlap->is_over; i++) {
        for (uint32_t op = 0; op < writes[i].command->op_count; op++) {
            const struct slice key = writes[i].command->ops[op].key;
            if (is_of_ledger(key)) continue;
            if (least.len == 0 || slice_compare(key, least) < 0) least = key;
            if (slice_compare(key, greatest) > 0) greatest = key;
        }
    }
    if (least.len > 0) grow(overlap, least, greatest);
}

void import_overlap_say_if_unsure(const struct import_overlap *overlap) {
    if (overlap->failure.len == 0) return;
    common_complain_text("import", "%s: it is not known whether keys were replaced: %.*s",
                         overlap->name, (int)overlap->failure.len,
                         (const char *)overlap->failure.data);
}

void import_overlap_done(struct import_overlap *overlap) {
    buf_done(&overlap->start);
    buf_done(&overlap->end);
    buf_done(&overlap->failure);
}
