/* How stored rows become those of a page, and the page that is fetched by its effects. */
#include "range/read/export_page.h"

#include <stdlib.h>

#include "base/numbers.h"
#include "txn/request_record.h"

_Static_assert(RANGE_EXPORT_PUT == MVCC_PUT && RANGE_EXPORT_DELETION == MVCC_DELETE,
               "a version is exported with its stored kind");

void range_export_page_begin(struct range_export_page *page) {
    struct decoder within = decoder_make(page->question.within);
    page->from = (struct range_export_row){.key = page->start, .ts = MVCC_TS_MAX};
    if (page->question.within.len == 0) return;
    page->from.ts = decode_u64(&within);
    page->from.id = decode_fixed(&within, decoder_left(&within));
}

void range_export_page_done(struct range_export_page *page) {
    buf_done(&page->rows);
    buf_done(&page->next_key);
    buf_done(&page->within);
    arena_done(&page->scratch);
}

bool range_export_page_check(struct range_export_page *page, enum status status) {
    if (page->status == STATUS_OK) page->status = status;
    return status == STATUS_OK;
}

void range_export_page_end_before(struct range_export_page *page,
                                  const struct range_export_row *place) {
    if (!range_export_page_is_open(page)) return;
    buf_assign(&page->next_key, place->key);
    encode_u64(&page->within, place->ts);
    buf_append(&page->within, place->id);
}

void range_export_page_add(struct range_export_page *page, const struct range_export_row *row) {
    if (!range_export_page_is_open(page)) return;
    size_t before = page->rows.len;
    range_export_row_encode(&page->rows, row);
    uint32_t bytes_max = limit_or_max(page->question.page_bytes, RANGE_REPLY_BYTES_MAX);
    if (before == 0 || page->rows.len <= bytes_max) return;
    page->rows.len = before;
    range_export_page_end_before(page, row);
}

void range_export_page_add_version(struct range_export_page *page, struct slice key, uint64_t ts,
                                   struct slice stored) {
    struct decoder in = decoder_make(stored);
    struct range_export_row row = {.kind = decode_u8(&in), .key = key, .ts = ts};
    if (mvcc_row_has_note(stored)) {
        (void)decode_bytes(&in); /* it is exported as a record */
        row.kind = RANGE_EXPORT_PUT;
    }
    row.value = decode_fixed(&in, decoder_left(&in));
    bool sound = !in.failed && row.kind != RANGE_EXPORT_RECORD;
    if (range_export_page_check(page, sound ? STATUS_OK : STATUS_CORRUPTION))
        range_export_page_add(page, &row);
}

bool range_export_page_wants_record(struct range_export_page *page,
                                    struct range_export_row *record) {
    struct txn_request_record decoded;
    arena_reset(&page->scratch);
    enum status status = txn_request_record_decode(record->value, &page->scratch, &decoded);
    if (!range_export_page_check(page, status)) return false;
    if (decoded.short_lived) return false; /* its sender never retries in a restored cluster */
    record->ts = txn_request_record_effective_ts(&decoded);
    return decoded.commit_ts >= page->records_end && record->ts > page->question.after &&
           record->ts <= page->question.until && range_export_row_compare(record, &page->from) >= 0;
}

bool range_export_page_wants_note(struct range_export_page *page, struct slice key,
                                  struct slice stored, struct range_export_note *note) {
    if (!page->question.records || !mvcc_row_has_note(stored)) return false;
    buf_clear(&note->meta_key);
    buf_clear(&note->value);
    /* Without a user key, the id follows the first byte of the meta key. */
    enum status status = txn_request_record_from_note(SLICE_EMPTY, mvcc_row_note(stored),
                                                      &note->meta_key, &note->value);
    if (!range_export_page_check(page, status)) return false;
    note->record =
        (struct range_export_row){.key = key,
                                  .id = slice_make(note->meta_key.data + 1, note->meta_key.len - 1),
                                  .value = slice_from_buf(&note->value)};
    return range_export_page_wants_record(page, &note->record);
}

void range_export_note_done(struct range_export_note *note) {
    buf_done(&note->meta_key);
    buf_done(&note->value);
}

/* ---- by effects ---- */

struct fetch {
    struct range_export_page *page;
    struct buf key, stored, whole_key;
    struct range_export_note note;
};

static struct range_export_row place_of(const struct range_effect *effect, struct slice key) {
    return (struct range_export_row){.key = key, .id = effect->record_id, .ts = effect->commit_ts};
}

static int compare_effects(const void *a, const void *b) {
    const struct range_effect *first = a, *second = b;
    if (first->key.prefixed != second->key.prefixed)
        return txn_short_key_compare(first->key, second->key);
    const struct range_export_row left = place_of(first, first->key.rest);
    const struct range_export_row right = place_of(second, second->key.rest);
    return range_export_row_compare(&left, &right);
}

/* Reads the row of `data` or `meta` at that place into `stored`. False: there is none. */
static bool read_row(struct fetch *fetch, enum storage_family family,
                     const struct range_export_row *place) {
    const struct mvcc_reader *reader = &fetch->page->reader;
    buf_clear(&fetch->key);
    if (family == STORAGE_DATA) {
        mvcc_encode_version_key(&fetch->key, place->key, place->ts);
    } else {
        encode_u8(&fetch->key, MVCC_META_USER_KEYED);
        mvcc_encode_key(&fetch->key, place->key);
        buf_append(&fetch->key, place->id);
    }
    enum status status = storage_get(reader->engine, reader->snapshot, family,
                                     slice_from_buf(&fetch->key), &fetch->stored);
    return status != STATUS_NOT_FOUND && range_export_page_check(fetch->page, status);
}

/* Whether a clear has deleted the key at that place. */
static bool is_cleared(struct fetch *fetch, const struct range_export_row *place) {
    struct mvcc_version version;
    const enum status status =
        mvcc_get(&fetch->page->reader, place->key, place->ts, &fetch->stored, &version);
    return status != STATUS_NOT_FOUND && range_export_page_check(fetch->page, status) &&
           version.kind == MVCC_DELETE && version.commit_ts == place->ts;
}

/* The effect lies above the safe point, so its version is there. */
static void fetch_version(struct fetch *fetch, const struct range_export_row *place) {
    static const uint8_t deletion = MVCC_DELETE;
    struct range_export_page *page = fetch->page;
    if (read_row(fetch, STORAGE_DATA, place))
        range_export_page_add_version(page, place->key, place->ts, slice_from_buf(&fetch->stored));
    else if (is_cleared(fetch, place))
        range_export_page_add_version(page, place->key, place->ts, slice_make(&deletion, 1));
    else
        range_export_page_check(page, STATUS_CORRUPTION);
}

/* The record may have expired, or a later one with an effect of its own may have replaced it. */
static void fetch_record(struct fetch *fetch, const struct range_export_row *place) {
    struct range_export_page *page = fetch->page;
    struct range_export_note *note = &fetch->note;
    if (place->id.data[0] == MVCC_TAG_INSERTING && read_row(fetch, STORAGE_DATA, place) &&
        range_export_page_wants_note(page, place->key, slice_from_buf(&fetch->stored), note) &&
        slice_equal(note->record.id, place->id)) {
        range_export_page_add(page, &note->record);
        return;
    }
    if (!read_row(fetch, STORAGE_META, place)) return;
    struct range_export_row record = *place;
    record.value = slice_from_buf(&fetch->stored);
    if (range_export_page_wants_record(page, &record) && record.ts == place->ts)
        range_export_page_add(page, &record);
}

enum status range_export_page_fetch(struct range_export_page *page, struct range_effect *effects,
                                    uint32_t count) {
    struct fetch fetch = {.page = page};
    range_export_page_begin(page);
    qsort(effects, count, sizeof(*effects), compare_effects);
    for (uint32_t i = 0; i < count && range_export_page_is_open(page); i++) {
        const struct range_export_row place =
            place_of(&effects[i], txn_key_whole(effects[i].key, &fetch.whole_key));
        if (range_export_row_compare(&place, &page->from) < 0) continue;
        if (i > 0 && compare_effects(&effects[i - 1], &effects[i]) == 0) continue;
        if (place.id.len == 0)
            fetch_version(&fetch, &place);
        else
            fetch_record(&fetch, &place);
    }
    buf_done(&fetch.key);
    buf_done(&fetch.stored);
    buf_done(&fetch.whole_key);
    range_export_note_done(&fetch.note);
    return page->status;
}
