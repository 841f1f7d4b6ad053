#include "range/read/page.h"

#include "base/numbers.h"
#include "txn/reserved.h"

#define FIRST_ROWS 64U

bool range_page_plan(const struct range_replica *replica, const struct range_request *request,
                     struct range_scan *ret_scan) {
    const struct slice first = slice_from_buf(&replica->descriptor.start);
    const struct slice last = slice_from_buf(&replica->descriptor.end);
    struct slice start = request->start;
    struct slice end = request->end;
    if (slice_compare(start, first) < 0) start = first;
    if (end.len == 0 || (last.len > 0 && slice_compare(last, end) < 0)) end = last;
    if (!request->reserved) end = txn_users_end(end);
    *ret_scan = (struct range_scan){
        .start = start,
        .end = end,
        .steps_max = range_read_steps_max(replica->worker),
        .sample_bytes = request->sample_bytes,
        .row_limit = limit_or_max(request->row_limit, RANGE_SCAN_ROWS_MAX),
        .byte_limit = limit_or_max(request->byte_limit, RANGE_REPLY_BYTES_MAX),
        .reverse = request->reverse,
        .keys_only = request->keys_only,
        .is_of_users = !request->reserved,
        .is_snapshot = request->read_mode == RANGE_READ_AT,
        /* A node's look for leases is no load, and must not show as a hot key. */
        .is_load = !request->reserved || request->read_mode != RANGE_READ_STALE,
    };
    return end.len == 0 || slice_compare(start, end) < 0;
}

static void grow(struct range_page *page) {
    struct range_reply *reply = page->reply;
    page->cap = (uint32_t)min_u64(page->cap ? page->cap * 2 : FIRST_ROWS, page->scan->row_limit);
    struct range_row *rows = ARENA_NEW_ARRAY(page->arena, struct range_row, page->cap);
    if (reply->row_count > 0) memcpy(rows, reply->rows, reply->row_count * sizeof(*rows));
    reply->rows = rows;
}

static struct slice keep(const struct range_page *page, struct slice bytes) {
    return page->copies ? arena_copy(page->arena, bytes) : bytes;
}

bool range_page_add(struct range_page *page, const struct range_row *row) {
    const struct range_scan *scan = page->scan;
    struct range_reply *reply = page->reply;
    const uint32_t count = reply->row_count;
    const struct slice value = scan->keys_only ? SLICE_EMPTY : row->value;
    const size_t bytes = RANGE_ROW_BYTES + row->key.len + value.len;
    if (count == scan->row_limit || (count > 0 && page->bytes + bytes > scan->byte_limit)) {
        reply->resume = scan->reverse ? reply->rows[count - 1].key : keep(page, row->key);
        return false;
    }
    if (count == page->cap) grow(page);
    reply->rows[reply->row_count++] = (struct range_row){.key = keep(page, row->key),
                                                         .value = keep(page, value),
                                                         .version = row->version,
                                                         .meta = row->meta};
    page->bytes += bytes;
    return true;
}

void range_page_end(const struct range_page *page) {
    const struct range_scan *scan = page->scan;
    struct range_reply *reply = page->reply;
    if (reply->resume.len == 0 && scan->clipped)
        reply->resume = scan->reverse ? scan->start : scan->end;
    reply->more = reply->resume.len > 0;
}

static void note_deadline(struct range_page *page, struct slice key, uint64_t deadline_ms) {
    const struct range_row *known = page->reply->first_to_expire;
    if (deadline_ms == 0 || (known && known->meta.deadline_ms <= deadline_ms)) return;
    struct range_row *first = arena_alloc(page->arena, sizeof(*first));
    *first =
        (struct range_row){.key = arena_copy(page->arena, key), .meta.deadline_ms = deadline_ms};
    page->reply->first_to_expire = first;
}

static bool add_version(void *ctx, struct slice key, const struct mvcc_version *version) {
    struct range_page *page = ctx;
    if (page->reply->count_only) {
        page->reply->count++;
        if (page->reply->present_us > 0) note_deadline(page, key, version->meta.deadline_ms);
        return true;
    }
    const struct range_row row = {.key = key,
                                  .value = version->value,
                                  .version = version->commit_ts,
                                  .meta = mvcc_meta_resolve(version->meta, version->commit_ts)};
    return range_page_add(page, &row);
}

enum status range_page_read(const struct mvcc_reader *reader, const struct range_scan *scan,
                            struct range_legs *legs, struct range_reply *reply,
                            uint64_t *ret_steps) {
    struct range_page page = {.scan = scan, .arena = legs->arena, .reply = reply, .copies = true};
    struct mvcc_pace pace = {
        .steps_left = scan->steps_max, .dead = range_legs_found, .dead_ctx = legs};
    enum status status = STATUS_OK;
    for (uint32_t i = 0; i < legs->count; i++) {
        status = mvcc_scan_versions(reader, legs->legs[i].start, legs->legs[i].end, scan->at,
                                    scan->reverse, add_version, &page, &pace);
        if (status != STATUS_OK || pace.resume.len > 0 || reply->resume.len > 0) break;
    }
    if (pace.resume.len > 0) reply->resume = arena_copy(legs->arena, slice_from_buf(&pace.resume));
    range_page_end(&page);
    *ret_steps = scan->steps_max - pace.steps_left;
    buf_done(&pace.resume);
    return status;
}
