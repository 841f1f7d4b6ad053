/* The content of a range as of an engine snapshot, chunk by chunk: the heavy part of sending one.
 * Knows no worker and no replica, so that any thread may read, one at a time. */
#include "range/snapshot/internal.h"

#include "base/assert.h"
#include "range/formats/snapshot.h"
#include "storage/engine_impl.h"
#include "storage/mvcc.h"
#include "storage/short_keys.h"

static const enum storage_family families[] = {STORAGE_DATA, STORAGE_LOCK, STORAGE_META};
#define FAMILY_COUNT 3u

void range_snapshot_reader_init(struct range_snapshot_reader *reader, struct storage_engine *engine,
                                const struct range_descriptor *descriptor, uint64_t snapshot_id,
                                uint32_t chunk_bytes) {
    *reader =
        (struct range_snapshot_reader){.engine = engine,
                                       .cut = storage_snapshot_new_uncached(engine),
                                       .start = buf_from_slice(slice_from_buf(&descriptor->start)),
                                       .end = buf_from_slice(slice_from_buf(&descriptor->end)),
                                       .range_id = descriptor->range_id,
                                       .snapshot_id = snapshot_id,
                                       .chunk_bytes = chunk_bytes,
                                       .next = 1};
}

void range_snapshot_reader_done(struct range_snapshot_reader *reader) {
    if (reader->iterator) storage_iterator_free(reader->iterator);
    storage_snapshot_free(reader->engine, reader->cut);
    buf_done(&reader->start);
    buf_done(&reader->end);
    buf_done(&reader->records);
    buf_done(&reader->short_key);
}

static void begin_family(struct range_snapshot_reader *reader) {
    enum storage_family family = families[reader->family_at];
    struct buf begin = {0}, end = {0};
    mvcc_span_bounds(family, slice_from_buf(&reader->start), slice_from_buf(&reader->end), &begin,
                     &end);
    reader->iterator = storage_iterator_new(reader->engine, reader->cut, family,
                                            slice_from_buf(&begin), slice_from_buf(&end));
    storage_iterator_seek_first(reader->iterator);
    buf_done(&begin);
    buf_done(&end);
}

/* Moves to the next record; NOT_FOUND: everything was read. */
static enum status seek_record(struct range_snapshot_reader *reader) {
    while (reader->family_at < FAMILY_COUNT) {
        if (!reader->iterator) begin_family(reader);
        if (storage_iterator_valid(reader->iterator)) return STATUS_OK;
        enum status status = storage_iterator_status(reader->iterator);
        if (status != STATUS_OK) return status;
        storage_iterator_free(reader->iterator);
        reader->iterator = NULL;
        reader->family_at++;
    }
    return STATUS_NOT_FOUND;
}

/* A chunk also ends when its long keys take so many times its size, since the engines at both ends
 * may have to read and write them. */
#define LONG_BYTES_FACTOR 16U

/* Returns the length of the key's long form. */
static size_t take_record(struct range_snapshot_reader *reader) {
    enum storage_family family = families[reader->family_at];
    struct slice key = storage_iterator_key(reader->iterator);
    struct slice value = storage_iterator_value(reader->iterator);
    if (storage_key_has_run(family, key)) {
        storage_key_shorten(family, key, &reader->short_key);
        range_snapshot_encode_short_record(&reader->records, family,
                                           slice_from_buf(&reader->short_key), value);
    } else {
        range_snapshot_encode_record(&reader->records, family, key, value);
    }
    return key.len;
}

enum status range_snapshot_reader_next(struct range_snapshot_reader *reader, struct buf *frame) {
    ASSERT(!reader->all);
    enum status status;
    uint64_t long_bytes = 0;
    buf_clear(&reader->records);
    while ((status = seek_record(reader)) == STATUS_OK &&
           reader->records.len < reader->chunk_bytes &&
           long_bytes < (uint64_t)LONG_BYTES_FACTOR * reader->chunk_bytes) {
        long_bytes += take_record(reader);
        storage_iterator_next(reader->iterator);
        reader->record_count++;
    }
    if (status != STATUS_OK && status != STATUS_NOT_FOUND) return status;
    reader->all = status == STATUS_NOT_FOUND;
    struct slice records = slice_from_buf(&reader->records);
    reader->checksum = range_snapshot_chain(reader->checksum, records);
    struct range_snapshot_chunk chunk = {.last = reader->all,
                                         .stream_checksum = reader->checksum,
                                         .record_count = reader->record_count};
    range_snapshot_encode_chunk(frame, reader->range_id, reader->snapshot_id, reader->next++,
                                &chunk, records);
    return STATUS_OK;
}
