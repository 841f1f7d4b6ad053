/* The page of an export that is found by walking `data` and `meta` side by side, key by key. */
#include "range/read/export_page.h"

#include "base/numbers.h"
#include "storage/clears/clears.h"

/* Stepping from row to row is cheaper than a seek for about this many. */
#define STEPS_BEFORE_SEEK 8U

/* An iterator, and the row that it stands on. */
struct cursor {
    struct storage_iterator *iterator; /* NULL: the family is not read */
    size_t head_bytes;                 /* of its keys, before enc(user key) */
    struct slice key, value;           /* the key without that head; empty: at the end */
};

struct scan {
    struct range_export_page *page;
    struct cursor data, meta;
    struct buf key, encoded_key; /* the user key at hand */
    struct buf target;           /* of a seek */
    struct range_export_note note;
    bool has_note; /* the key at hand has one that is yet to be told */
    uint64_t steps;
    bool advanced; /* the next page would begin at a later place than this one */
};

/* ---- moving ---- */

static void arrive(struct scan *scan, struct cursor *cursor) {
    cursor->key = cursor->value = SLICE_EMPTY;
    if (!storage_iterator_valid(cursor->iterator)) {
        range_export_page_check(scan->page, storage_iterator_status(cursor->iterator));
        return;
    }
    struct slice key = storage_iterator_key(cursor->iterator);
    cursor->key = slice_make(key.data + cursor->head_bytes, key.len - cursor->head_bytes);
    cursor->value = storage_iterator_value(cursor->iterator);
    scan->steps += 1 + cursor->value.len / MVCC_STEP_BYTES;
}

static void step(struct scan *scan, struct cursor *cursor) {
    storage_iterator_next(cursor->iterator);
    arrive(scan, cursor);
}

static void seek_data(struct scan *scan, void (*seek)(struct storage_iterator *, struct slice)) {
    seek(scan->data.iterator, slice_from_buf(&scan->target));
    scan->steps += MVCC_SEEK_STEPS;
    arrive(scan, &scan->data);
}

static void open_cursor(struct scan *scan, struct cursor *cursor, enum storage_family family) {
    const struct range_export_page *page = scan->page;
    struct buf begin = {0}, end = {0};
    mvcc_span_bounds(family, page->start, page->end, &begin, &end);
    const struct storage_span span = {family, slice_from_buf(&begin), slice_from_buf(&end)};
    const struct mvcc_reader *reader = &page->reader;
    cursor->iterator = reader->snapshot ? storage_iterator_new(reader->engine, reader->snapshot,
                                                               family, span.begin, span.end)
                                        : storage_iterator_new_uncached(reader->engine, &span);
    if (family == STORAGE_DATA)
        cursor->iterator = storage_iterator_with_clears(
            cursor->iterator, &span, storage_clears_of(reader->engine, reader->snapshot),
            MVCC_TS_MAX);
    cursor->head_bytes = family == STORAGE_META ? 1 : 0;
    if (family == STORAGE_META && page->start.len > 0 && page->from.id.len > 0) {
        buf_append(&begin, page->from.id);
        storage_iterator_seek(cursor->iterator, slice_from_buf(&begin));
    } else {
        storage_iterator_seek_first(cursor->iterator);
    }
    arrive(scan, cursor);
    buf_done(&begin);
    buf_done(&end);
}

static bool is_on_key(const struct scan *scan, const struct cursor *cursor) {
    return cursor->key.len > 0 && range_export_page_is_open(scan->page) &&
           slice_has_prefix(cursor->key, slice_from_buf(&scan->encoded_key));
}

static bool is_on_version(const struct scan *scan) {
    if (!is_on_key(scan, &scan->data)) return false;
    bool sound = scan->data.key.len == scan->encoded_key.len + MVCC_VERSION_BYTES;
    return range_export_page_check(scan->page, sound ? STATUS_OK : STATUS_CORRUPTION);
}

/* Ends the page before this record of the key at hand, or without an id before the key. */
static void end_if_spent(struct scan *scan, struct slice id) {
    if (!scan->advanced || scan->steps < scan->page->steps_max) return;
    const struct range_export_row place = {
        .key = slice_from_buf(&scan->key), .id = id, .ts = MVCC_TS_MAX};
    range_export_page_end_before(scan->page, &place);
}

/* ---- versions ---- */

static void look_for_note(struct scan *scan) {
    if (scan->has_note) return;
    scan->has_note = range_export_page_wants_note(scan->page, slice_from_buf(&scan->key),
                                                  scan->data.value, &scan->note);
}

static void skip_versions_above(struct scan *scan, uint64_t ts) {
    for (uint32_t i = 0; is_on_version(scan) && mvcc_version_of(scan->data.key) > ts; i++) {
        if (i < STEPS_BEFORE_SEEK) {
            step(scan, &scan->data);
            continue;
        }
        buf_clear(&scan->target);
        mvcc_encode_version_key(&scan->target, slice_from_buf(&scan->key), ts);
        seek_data(scan, storage_iterator_seek);
    }
}

static void tell_versions(struct scan *scan, uint64_t until) {
    const struct range_export_question *question = &scan->page->question;
    bool is_state = question->newest_only && question->after == 0;
    skip_versions_above(scan, until);
    for (; is_on_version(scan); step(scan, &scan->data)) {
        uint64_t ts = mvcc_version_of(scan->data.key);
        if (ts <= question->after) return;
        if (!is_state || !mvcc_row_is_deletion(scan->data.value))
            range_export_page_add_version(scan->page, slice_from_buf(&scan->key), ts,
                                          scan->data.value);
        if (question->newest_only) return;
        look_for_note(scan);
    }
}

/* Only the oldest version can have a note. It counts even if that version is not told. */
static void leave_versions(struct scan *scan) {
    for (uint32_t i = 0; i < STEPS_BEFORE_SEEK; i++) {
        if (!is_on_version(scan)) return;
        look_for_note(scan);
        step(scan, &scan->data);
    }
    if (!is_on_version(scan)) return;
    const struct range_export_question *question = &scan->page->question;
    buf_assign(&scan->target, slice_from_buf(&scan->encoded_key));
    mvcc_behind_key(&scan->target);
    if (question->records && mvcc_version_of(scan->data.key) > question->after) {
        seek_data(scan, storage_iterator_seek_for_prev);
        if (is_on_version(scan)) look_for_note(scan);
    }
    seek_data(scan, storage_iterator_seek);
}

/* ---- records ---- */

/* NULL: wherever its place is. */
static void tell_note_before(struct scan *scan, const struct range_export_row *place) {
    if (!scan->has_note) return;
    int order = place ? range_export_row_compare(&scan->note.record, place) : -1;
    if (order < 0) range_export_page_add(scan->page, &scan->note.record);
    scan->has_note = order > 0;
}

/* The other rows of `meta` are those of transactions, which a backup leaves out. */
static bool is_of_request(struct slice id) {
    return id.len > 0 && (id.data[0] == MVCC_TAG_INSERTING || id.data[0] == MVCC_TAG_OTHERS);
}

static void tell_records(struct scan *scan) {
    struct cursor *meta = &scan->meta;
    size_t id_at = scan->encoded_key.len;
    for (; is_on_key(scan, meta); step(scan, meta)) {
        struct range_export_row record = {
            .key = slice_from_buf(&scan->key),
            .ts = MVCC_TS_MAX,
            .id = slice_make(meta->key.data + id_at, meta->key.len - id_at),
            .value = meta->value};
        tell_note_before(scan, &record);
        end_if_spent(scan, record.id);
        scan->advanced = true;
        if (!is_of_request(record.id) || !range_export_page_wants_record(scan->page, &record))
            continue;
        tell_note_before(scan, &record); /* it may have the same id */
        range_export_page_add(scan->page, &record);
    }
    tell_note_before(scan, NULL);
}

/* ---- keys ---- */

/* Takes the lower key of the two cursors. False: there is none, or the page has ended. */
static bool enter_key(struct scan *scan) {
    struct slice data = scan->data.key, meta = scan->meta.key;
    bool data_first = meta.len == 0 || (data.len > 0 && slice_compare(data, meta) < 0);
    struct slice first = data_first ? data : meta, rest = first;
    if (first.len == 0) return false;
    if (!range_export_page_check(scan->page, mvcc_decode_key(&rest, &scan->key))) return false;
    buf_assign(&scan->encoded_key, slice_make(first.data, first.len - rest.len));
    end_if_spent(scan, SLICE_EMPTY);
    return range_export_page_is_open(scan->page);
}

static void tell_key(struct scan *scan) {
    const struct range_export_page *page = scan->page;
    if (!slice_equal(slice_from_buf(&scan->key), page->from.key))
        tell_versions(scan, page->question.until);
    else if (page->from.id.len == 0)
        tell_versions(scan, min_u64(page->question.until, page->from.ts));
    leave_versions(scan);
    tell_records(scan);
    scan->advanced = true;
}

enum status range_export_page_scan(struct range_export_page *page) {
    struct scan scan = {.page = page};
    range_export_page_begin(page);
    open_cursor(&scan, &scan.data, STORAGE_DATA);
    if (page->question.records) open_cursor(&scan, &scan.meta, STORAGE_META);
    while (enter_key(&scan))
        tell_key(&scan);
    storage_iterator_free(scan.data.iterator);
    if (scan.meta.iterator) storage_iterator_free(scan.meta.iterator);
    buf_done(&scan.key);
    buf_done(&scan.encoded_key);
    buf_done(&scan.target);
    range_export_note_done(&scan.note);
    return page->status;
}
