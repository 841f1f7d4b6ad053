/* Bodies of replies, by code (the heads are in range/protocol/request.h):
 *
 *   OK                    kind u8 ‖ by kind:
 *     GET                   row_count varint ‖ (version varint ‖ value, only when version > 0)* ‖
 *                           as_of varint, only when the reply is dated ‖ since_ts varint, only of
 *                           a part of a batch
 *     SCAN                  flags u8 (bit 0 more, bit 1 takes loads) ‖ resume key, only when there
 *                           is more ‖ row_count varint ‖ (key ‖ version varint ‖ value)* ‖ as_of
 *                           varint, only when the reply is dated
 *     WRITE                 outcome (layout in txn/outcome.c)
 *     TRANSFER              nothing
 *     CHANGE_REPLICAS       descriptor
 *     DESCRIBE              descriptor ‖ term varint ‖ commit index varint ‖ count varint ‖
 *                           (replica id varint ‖ match varint ‖ flags u8 (bit 0 active, bit 1 gets
 *                           a snapshot))*
 *     SPLIT                 descriptor of the left half ‖ descriptor of the right half
 *     WATCH                 flags u8 (bit 0 compacted, bit 1 exports) ‖ position ‖
 *                           count varint ‖ events, or if it exports: within ‖ rows
 *     EXPORT                see export_message.h
 *     IMPORT                as_of varint: older request records may have expired
 *     MERGE                 descriptor
 *     CLOSE                 see close_message.h
 *     RENEW                 see renew_message.h
 *     SIGNAL                see congestion.h
 *   NOT_LEADER            leader_node varint ‖ present u8 ‖ descriptor when present is 1
 *   STALE_EPOCH           count u8 (0 to 2) ‖ descriptors: of the range, and of the half that was
 *                         split off
 *   BUSY                  retry_after_us varint
 *   INVALID               text ‖ reason u8 (base/reason.h), only to a router that reads reasons
 *   UNAVAILABLE           text (varint length, bytes)
 *   LOCKED, DENIED        likewise
 *   others                nothing
 *
 * A reply to GET or SCAN repeats the request's options with_meta and count_only behind its kind,
 * which then has bit 6. With the first, each version above 0 is followed by the row's meta
 * (storage/row_meta.h). With the second, count varint comes before row_count. If any row has a
 * deadline, option bit 3 is set, and each version above 0 is followed by that as a varint, or by 0.
 *
 * Bit 7 of the code says that the body is folded
 * (txn/reserved/short_form.h). A node folds replies only to a session that has sent a folded
 * request, or a command with `short_keys`. */
#include "range/protocol/request.h"

#include "base/assert.h"
#include "range/protocol/call.h"
#include "txn/reserved/short_form.h"

#define CODE_SHORT_KEYS 0x80U
#define REPLY_MORE 1U
#define REPLY_TAKES_LOADS 2U
#define OPTION_DEADLINES 8U
/* As `until` of a compacted answer. */
#define UNTIL_BROKEN 1U
#define WATCH_COMPACTED 1U
#define PROGRESS_ACTIVE 1U
#define PROGRESS_SNAPSHOT 2U
#define PROGRESS_LOG_LOST 4U

static void encode_descriptor(struct buf *frame, const struct range_descriptor *descriptor) {
    encode_u8(frame, descriptor ? 1 : 0);
    if (descriptor) range_descriptor_encode(frame, descriptor);
}

/* A frame that grew row by row would be copied at each doubling. */
static void reserve_rows(struct buf *frame, const struct range_reply *reply) {
    size_t bytes = RANGE_ROW_BYTES + (reply->more ? reply->resume.len : 0);
    for (uint32_t i = 0; i < reply->row_count; i++)
        bytes += RANGE_ROW_BYTES + reply->rows[i].key.len + reply->rows[i].value.len;
    buf_reserve(frame, bytes);
}

static bool has_deadlines(const struct range_reply *reply) {
    for (uint32_t i = 0; i < reply->row_count; i++)
        if (reply->rows[i].meta.deadline_ms > 0) return true;
    return false;
}

static void encode_rows(struct buf *frame, const struct range_reply *reply) {
    bool scan = reply->kind == RANGE_SCAN;
    reserve_rows(frame, reply);
    const bool with_deadlines = has_deadlines(reply);
    if (reply->with_meta || reply->count_only || with_deadlines) {
        frame->data[frame->len - 1] |= KIND_HAS_OPTIONS;
        encode_u8(frame, (reply->with_meta ? OPTION_META : 0) |
                             (reply->count_only ? OPTION_COUNT_ONLY : 0) |
                             (with_deadlines ? OPTION_DEADLINES : 0));
    }
    if (scan)
        encode_u8(frame,
                  (reply->more ? REPLY_MORE : 0) | (reply->takes_loads ? REPLY_TAKES_LOADS : 0));
    if (scan && reply->more) encode_bytes(frame, reply->resume);
    if (reply->count_only) encode_varint(frame, reply->count);
    encode_varint(frame, reply->row_count);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct range_row *row = &reply->rows[i];
        if (scan) encode_bytes(frame, row->key);
        encode_varint(frame, row->version);
        if (reply->with_meta && row->version > 0) mvcc_meta_encode(frame, &row->meta);
        if (with_deadlines && row->version > 0) encode_varint(frame, row->meta.deadline_ms);
        if (scan || row->version > 0) encode_bytes(frame, row->value);
    }
    if (reply->dated) encode_varint(frame, reply->as_of);
    if (reply->is_part) encode_varint(frame, reply->since_ts);
}

static void encode_progress(struct buf *frame, const struct range_reply *reply) {
    ASSERT_CMP(reply->progress_count, <=, RANGE_REPLICAS_MAX);
    encode_varint(frame, reply->term);
    encode_varint(frame, reply->commit_index);
    encode_varint(frame, reply->progress_count);
    for (uint32_t i = 0; i < reply->progress_count; i++) {
        const struct range_replica_progress *progress = &reply->progress[i];
        encode_varint(frame, progress->replica_id);
        encode_varint(frame, progress->match);
        encode_u8(frame, (progress->active ? PROGRESS_ACTIVE : 0) |
                             (progress->gets_snapshot ? PROGRESS_SNAPSHOT : 0) |
                             (progress->log_lost ? PROGRESS_LOG_LOST : 0));
    }
}

static void encode_watch_reply(struct buf *frame, const struct range_watch_answer *watch) {
    encode_u8(frame,
              (watch->compacted ? WATCH_COMPACTED : 0) | (watch->exports ? WATCH_EXPORTS : 0));
    struct range_watch_position position = watch->position;
    if (watch->broken) position.until = UNTIL_BROKEN;
    range_watch_position_encode(frame, &position);
    if (watch->exports) {
        encode_bytes(frame, watch->position.within);
        encode_bytes(frame, watch->rows);
    } else {
        range_events_encode(frame, watch->events, watch->event_count);
    }
}

static void encode_result(struct buf *frame, const struct range_reply *reply) {
    encode_u8(frame, (uint8_t)reply->kind);
    switch (reply->kind) {
    case RANGE_GET:
    case RANGE_SCAN:
        encode_rows(frame, reply);
        break;
    case RANGE_WRITE:
        txn_outcome_encode(frame, &reply->outcome);
        break;
    case RANGE_TRANSFER:
        break;
    case RANGE_IMPORT:
        encode_varint(frame, reply->as_of);
        break;
    case RANGE_CHANGE_REPLICAS:
    case RANGE_MERGE:
        range_descriptor_encode(frame, reply->descriptor);
        break;
    case RANGE_DESCRIBE:
        range_descriptor_encode(frame, reply->descriptor);
        encode_progress(frame, reply);
        break;
    case RANGE_SPLIT:
        range_descriptor_encode(frame, reply->descriptor);
        range_descriptor_encode(frame, reply->sibling);
        break;
    case RANGE_SIGNAL:
        encode_u64(frame, reply->signal);
        break;
    case RANGE_RENEW:
        range_renew_reply_encode(frame, reply->renew);
        break;
    case RANGE_CLOSE:
        range_close_reply_encode(frame, reply->close);
        break;
    case RANGE_WATCH:
        encode_watch_reply(frame, reply->watch);
        break;
    case RANGE_EXPORT:
        range_export_answer_encode(frame, reply->export);
        break;
    }
}

static void fold_reply(struct buf *frame, size_t body_at) {
    if (!txn_fold_shortens(slice_make(frame->data + body_at, frame->len - body_at))) return;
    frame->data[body_at - 1] |= CODE_SHORT_KEYS;
    txn_fold_tail(frame, body_at);
}

void range_reply_encode(struct buf *frame, const struct range_reply *reply) {
    size_t length_at = call_begin(frame);
    encode_varint(frame, reply->call_id);
    encode_u8(frame, (uint8_t)reply->code);
    size_t body_at = frame->len;
    switch (reply->code) {
    case RANGE_REPLY_OK:
        encode_result(frame, reply);
        break;
    case RANGE_REPLY_NOT_LEADER:
        encode_varint(frame, reply->leader_node);
        encode_descriptor(frame, reply->descriptor);
        break;
    case RANGE_REPLY_STALE_EPOCH:
        encode_u8(frame, reply->descriptor ? 1 + (reply->sibling != NULL) : 0);
        if (reply->descriptor) range_descriptor_encode(frame, reply->descriptor);
        if (reply->descriptor && reply->sibling) range_descriptor_encode(frame, reply->sibling);
        break;
    case RANGE_REPLY_BUSY:
        encode_varint(frame, reply->retry_after_us);
        break;
    case RANGE_REPLY_INVALID:
    case RANGE_REPLY_UNAVAILABLE:
    case RANGE_REPLY_LOCKED:
    case RANGE_REPLY_DENIED:
        encode_bytes(frame, reply->text);
        if (reply->reason != REASON_NONE) encode_u8(frame, (uint8_t)reply->reason);
        break;
    case RANGE_REPLY_NO_RANGE:
    case RANGE_REPLY_TIMEOUT:
    case RANGE_REPLY_UNKNOWN:
    case RANGE_REPLY_AGAIN:
        break;
    }
    if (reply->short_keys) fold_reply(frame, body_at);
    call_end(frame, length_at);
}

static void decode_rows(struct decoder *in, struct arena *arena, bool with_deadlines,
                        struct range_reply *reply) {
    bool scan = reply->kind == RANGE_SCAN;
    if (scan) {
        uint8_t flags = decode_u8(in);
        if (flags > (REPLY_MORE | REPLY_TAKES_LOADS)) in->failed = true;
        reply->takes_loads = flags & REPLY_TAKES_LOADS;
        reply->more = flags & REPLY_MORE;
        if (reply->more) reply->resume = decode_bytes(in);
        if (reply->more && reply->resume.len == 0) in->failed = true; /* everything ends there */
    }
    if (reply->count_only) reply->count = decode_varint(in);
    uint32_t max = scan ? RANGE_SCAN_ROWS_MAX : RANGE_GET_KEYS_MAX;
    if (!decode_count(in, max, &reply->row_count)) return;
    if (reply->row_count > 0)
        reply->rows = ARENA_NEW_ARRAY(arena, struct range_row, reply->row_count);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        struct range_row *row = &reply->rows[i];
        *row = (struct range_row){0};
        if (scan) row->key = decode_bytes(in);
        row->version = decode_varint(in);
        if (reply->with_meta && row->version > 0) row->meta = mvcc_meta_decode(in);
        if (with_deadlines && row->version > 0) row->meta.deadline_ms = decode_varint(in);
        if (scan || row->version > 0) row->value = decode_bytes(in);
    }
    if (with_deadlines && !has_deadlines(reply)) in->failed = true;
    reply->dated = !in->failed && decoder_left(in) > 0;
    if (reply->dated) reply->as_of = decode_varint(in);
    reply->is_part = !scan && !in->failed && decoder_left(in) > 0;
    if (reply->is_part) reply->since_ts = decode_varint(in);
}

static void decode_progress(struct decoder *in, struct arena *arena, struct range_reply *reply) {
    reply->term = decode_varint(in);
    reply->commit_index = decode_varint(in);
    if (!decode_count(in, RANGE_REPLICAS_MAX, &reply->progress_count)) return;
    if (reply->progress_count > 0)
        reply->progress =
            ARENA_NEW_ARRAY(arena, struct range_replica_progress, reply->progress_count);
    for (uint32_t i = 0; i < reply->progress_count; i++) {
        struct range_replica_progress *progress = &reply->progress[i];
        progress->replica_id = decode_varint(in);
        progress->match = decode_varint(in);
        uint8_t flags = decode_u8(in);
        if (flags > (PROGRESS_ACTIVE | PROGRESS_SNAPSHOT | PROGRESS_LOG_LOST)) in->failed = true;
        progress->active = flags & PROGRESS_ACTIVE;
        progress->gets_snapshot = flags & PROGRESS_SNAPSHOT;
        progress->log_lost = flags & PROGRESS_LOG_LOST;
    }
}

static enum status decode_sibling(struct decoder *in, struct arena *arena,
                                  struct range_reply *reply) {
    struct range_descriptor decoded = {0};
    enum status status = range_descriptor_decode(in, &decoded);
    if (status != STATUS_OK) return status;
    struct range_descriptor *sibling = arena_alloc(arena, sizeof(*sibling));
    *sibling = decoded;
    struct slice start = arena_copy(arena, slice_from_buf(&decoded.start));
    struct slice end = arena_copy(arena, slice_from_buf(&decoded.end));
    sibling->start = (struct buf){.data = (uint8_t *)start.data, .len = start.len};
    sibling->end = (struct buf){.data = (uint8_t *)end.data, .len = end.len};
    reply->sibling = sibling;
    range_descriptor_done(&decoded);
    return STATUS_OK;
}

static void decode_watch_reply(struct decoder *in, struct arena *arena, struct range_reply *reply) {
    struct range_watch_answer *watch = arena_alloc(arena, sizeof(*watch));
    uint8_t flags = decode_u8(in);
    if (flags > (WATCH_COMPACTED | WATCH_EXPORTS)) in->failed = true;
    *watch = (struct range_watch_answer){.compacted = flags & WATCH_COMPACTED,
                                         .exports = flags & WATCH_EXPORTS};
    decode_position(in, watch->exports, &watch->position);
    watch->broken = watch->compacted && watch->position.until == UNTIL_BROKEN;
    if (watch->exports)
        watch->rows = range_export_rows_decode(in);
    else
        range_events_decode(in, arena, &watch->events, &watch->event_count);
    reply->watch = watch;
}

static uint8_t decode_reply_options(struct decoder *in, struct range_reply *reply) {
    reply->kind &= ~KIND_HAS_OPTIONS;
    bool has_rows = reply->kind == RANGE_GET || reply->kind == RANGE_SCAN;
    uint8_t options = decode_options(
        in, has_rows ? (options_allowed(reply->kind) & ~OPTION_RESERVED) | OPTION_DEADLINES : 0);
    reply->with_meta = options & OPTION_META;
    reply->count_only = options & OPTION_COUNT_ONLY;
    return options;
}

static enum status decode_result(struct decoder *in, struct arena *arena,
                                 struct range_descriptor *storage, struct range_reply *reply) {
    reply->kind = (enum range_request_kind)decode_u8(in);
    const uint8_t options = reply->kind & KIND_HAS_OPTIONS ? decode_reply_options(in, reply) : 0;
    switch (reply->kind) {
    case RANGE_GET:
    case RANGE_SCAN:
        decode_rows(in, arena, options & OPTION_DEADLINES, reply);
        return STATUS_OK;
    case RANGE_WRITE:
        return txn_outcome_decode(in, arena, &reply->outcome);
    case RANGE_TRANSFER:
        return STATUS_OK;
    case RANGE_IMPORT:
        reply->as_of = decode_varint(in);
        return STATUS_OK;
    case RANGE_CHANGE_REPLICAS:
    case RANGE_MERGE:
        reply->descriptor = storage;
        return range_descriptor_decode(in, storage);
    case RANGE_DESCRIBE:
        reply->descriptor = storage;
        if (range_descriptor_decode(in, storage) != STATUS_OK) return STATUS_CORRUPTION;
        decode_progress(in, arena, reply);
        return STATUS_OK;
    case RANGE_SPLIT:
        reply->descriptor = storage;
        if (range_descriptor_decode(in, storage) != STATUS_OK) return STATUS_CORRUPTION;
        return decode_sibling(in, arena, reply);
    case RANGE_SIGNAL:
        reply->signal = decode_u64(in);
        return STATUS_OK;
    case RANGE_RENEW:
        reply->renew = range_renew_reply_decode(in, arena);
        return STATUS_OK;
    case RANGE_CLOSE:
        reply->close = range_close_reply_decode(in, arena);
        return STATUS_OK;
    case RANGE_EXPORT:
        reply->export = range_export_answer_decode(in, arena);
        return STATUS_OK;
    case RANGE_WATCH:
        decode_watch_reply(in, arena, reply);
        return STATUS_OK;
    }
    return STATUS_CORRUPTION;
}

static enum status decode_descriptor(struct decoder *in, struct range_descriptor *storage,
                                     struct range_reply *reply) {
    uint8_t present = decode_u8(in);
    if (present > 1) return STATUS_CORRUPTION;
    if (present == 0) return STATUS_OK;
    reply->descriptor = storage;
    return range_descriptor_decode(in, storage);
}

static enum status decode_halves(struct decoder *in, struct arena *arena,
                                 struct range_descriptor *storage, struct range_reply *reply) {
    uint8_t count = decode_u8(in);
    if (count > 2) return STATUS_CORRUPTION;
    if (count == 0) return STATUS_OK;
    reply->descriptor = storage;
    enum status status = range_descriptor_decode(in, storage);
    return status == STATUS_OK && count == 2 ? decode_sibling(in, arena, reply) : status;
}

static enum status decode_reply_body(struct decoder *in, struct arena *arena,
                                     struct range_descriptor *storage, struct range_reply *reply) {
    switch (reply->code) {
    case RANGE_REPLY_OK:
        return decode_result(in, arena, storage, reply);
    case RANGE_REPLY_NOT_LEADER:
        reply->leader_node = decode_varint(in);
        return decode_descriptor(in, storage, reply);
    case RANGE_REPLY_STALE_EPOCH:
        return decode_halves(in, arena, storage, reply);
    case RANGE_REPLY_BUSY:
        reply->retry_after_us = decode_u32_varint(in);
        return STATUS_OK;
    case RANGE_REPLY_INVALID:
    case RANGE_REPLY_UNAVAILABLE:
    case RANGE_REPLY_LOCKED:
    case RANGE_REPLY_DENIED:
        reply->text = decode_bytes(in);
        if (reply->code != RANGE_REPLY_INVALID || decoder_left(in) == 0) return STATUS_OK;
        reply->reason = (enum reason)decode_u8(in);
        return reply->reason != REASON_NONE ? STATUS_OK : STATUS_CORRUPTION;
    case RANGE_REPLY_NO_RANGE:
    case RANGE_REPLY_TIMEOUT:
    case RANGE_REPLY_UNKNOWN:
    case RANGE_REPLY_AGAIN:
        return STATUS_OK;
    }
    return STATUS_CORRUPTION;
}

static __attribute__((noinline)) void unfold_reply(struct decoder *in, struct arena *arena,
                                                   struct range_reply *reply) {
    size_t folded_bytes = decoder_left(in);
    reply->code &= ~CODE_SHORT_KEYS;
    reply->short_keys = true;
    unfold_body(in, arena);
    if (decoder_left(in) < folded_bytes) in->failed = true; /* nothing was left out */
}

/* Flattened: else it depends on the size of the program whether the readers of bytes are inlined.
 */
__attribute__((flatten)) enum status range_reply_decode(struct slice call, struct arena *arena,
                                                        struct range_descriptor *descriptor_storage,
                                                        struct range_reply *reply) {
    struct decoder in = decoder_make(call);
    *reply = (struct range_reply){.call_id = decode_varint(&in)};
    reply->code = (enum range_reply_code)decode_u8(&in);
    if (reply->code & CODE_SHORT_KEYS) unfold_reply(&in, arena, reply);
    if (in.failed) return STATUS_CORRUPTION;
    enum status status = decode_reply_body(&in, arena, descriptor_storage, reply);
    if (status != STATUS_OK) return status;
    return decoder_finished(&in) ? STATUS_OK : STATUS_CORRUPTION;
}
