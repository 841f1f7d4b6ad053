/* The chunks of a snapshot, checked and staged in the engine: the heavy part of receiving one.
 * Knows no worker and no replica, so that any thread may stage, one at a time. */
#include "range/snapshot/internal.h"

#include "range/formats/snapshot.h"
#include "storage/engine_impl.h"
#include "storage/mvcc.h"
#include "storage/short_keys.h"

_Static_assert(STORAGE_LOCK == STORAGE_DATA + 1 && STORAGE_META == STORAGE_DATA + 2,
               "the spans are indexed by family");

static enum storage_family family_of(uint32_t span) {
    return (enum storage_family)((uint32_t)STORAGE_DATA + span);
}

void range_snapshot_writer_init(struct range_snapshot_writer *writer, struct storage_ingest *ingest,
                                const struct range_descriptor *descriptor) {
    *writer = (struct range_snapshot_writer){.ingest = ingest};
    for (uint32_t i = 0; i < RANGE_SNAPSHOT_SPANS; i++)
        mvcc_span_bounds(family_of(i), slice_from_buf(&descriptor->start),
                         slice_from_buf(&descriptor->end), &writer->begin[i], &writer->end[i]);
}

void range_snapshot_writer_done(struct range_snapshot_writer *writer) {
    storage_ingest_free(writer->ingest);
    writer->ingest = NULL;
    for (uint32_t i = 0; i < RANGE_SNAPSHOT_SPANS; i++) {
        buf_done(&writer->begin[i]);
        buf_done(&writer->end[i]);
    }
    buf_done(&writer->last_key);
    buf_done(&writer->long_key);
}

/* In a span of the range, and behind the record before it. */
static bool in_order(const struct range_snapshot_writer *writer,
                     const struct range_snapshot_item *item) {
    uint32_t span = (uint32_t)item->family - (uint32_t)STORAGE_DATA;
    struct slice begin = slice_from_buf(&writer->begin[span]);
    struct slice end = slice_from_buf(&writer->end[span]);
    if (slice_compare(item->key, begin) < 0) return false;
    if (end.len > 0 && slice_compare(item->key, end) >= 0) return false;
    if (item->family != writer->last_family) return item->family > writer->last_family;
    return slice_compare(item->key, slice_from_buf(&writer->last_key)) > 0;
}

static enum status stage_records(struct range_snapshot_writer *writer, struct decoder records) {
    struct range_snapshot_item item;
    while (range_snapshot_next(&records, &item)) {
        if (item.is_short) {
            if (!storage_key_expand(item.family, item.key, &writer->long_key))
                return STATUS_INVALID;
            item.key = slice_from_buf(&writer->long_key);
        }
        if (!in_order(writer, &item)) return STATUS_INVALID;
        enum status status = storage_ingest_add(writer->ingest, item.family, item.key, item.value);
        if (status != STATUS_OK) return status;
        writer->last_family = item.family;
        buf_assign(&writer->last_key, item.key);
        writer->rows_hash = range_snapshot_hash_row(writer->rows_hash, &item);
        writer->record_count++;
        writer->row_bytes += item.key.len + item.value.len;
    }
    return records.failed ? STATUS_INVALID : STATUS_OK;
}

static enum status prepare(struct range_snapshot_writer *writer) {
    struct storage_span spans[RANGE_SNAPSHOT_SPANS];
    for (uint32_t i = 0; i < RANGE_SNAPSHOT_SPANS; i++)
        spans[i] = (struct storage_span){.family = family_of(i),
                                         .begin = slice_from_buf(&writer->begin[i]),
                                         .end = slice_from_buf(&writer->end[i])};
    enum status status = storage_ingest_prepare(writer->ingest, spans, RANGE_SNAPSHOT_SPANS);
    writer->whole = status == STATUS_OK;
    return status;
}

enum status range_snapshot_writer_take(struct range_snapshot_writer *writer, struct slice body) {
    struct range_snapshot_chunk chunk;
    if (writer->whole) return STATUS_INVALID; /* nothing follows the last chunk */
    if (range_snapshot_decode_chunk(body, &chunk) != STATUS_OK) return STATUS_INVALID;
    writer->checksum = range_snapshot_chain(
        writer->checksum, slice_make(chunk.records.at, decoder_left(&chunk.records)));
    enum status status = stage_records(writer, chunk.records);
    if (status != STATUS_OK || !chunk.last) return status;
    if (chunk.stream_checksum != writer->checksum || chunk.record_count != writer->record_count)
        return STATUS_INVALID;
    return prepare(writer);
}
