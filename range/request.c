/* Bodies of requests (the heads are in request.h):
 *
 *   GET       mode ‖ key_count varint ‖ keys (varint length, bytes each)
 *   SCAN      mode ‖ flags u8 (bit 0 reverse, bit 1 keys only) ‖ row_limit varint ‖
 *             byte_limit varint ‖ start (varint length, bytes) ‖ end (varint length, bytes)
 *             mode := read_mode u8 (with bit 7: a stale one with a greatest age; with bit 5: a
 *                     linearizable one or one at a timestamp that a follower may serve) ‖
 *                     at u64, only for RANGE_READ_AT ‖ greatest age in ms, varint, only with bit 7
 *             A GET may have a claim instead of a mode: 0x40 ‖ action u8 ‖ claim_flag u8 ‖
 *             priority zigzag ‖ age varint ‖ request id (varint length, bytes)
 *   WRITE     the encoded command, to the end of the call
 *   TRANSFER  to_node varint
 *   CHANGE_REPLICAS  count varint ‖ (change u8 ‖ node varint)*
 *   DESCRIBE  nothing; whatever the epoch says
 *   SPLIT     key, to the end of the call
 *   MERGE     likewise
 *   WATCH     flags u8 (1 previous values, or 2 exports) ‖ position (watch_message.h) ‖
 *             within, if it exports ‖ start ‖ end
 *   EXPORT    start ‖ end ‖ see export_message.h
 *   IMPORT    start ‖ end ‖ see import_message.h
 *   CLOSE     see close_message.h; the range id only selects a worker, and the epoch is ignored
 *   RENEW     see renew_message.h
 *
 * and of replies, by code:
 *
 *   OK                    kind u8 ‖ by kind:
 *     GET                   row_count varint ‖ (version varint ‖ value, only when version > 0)* ‖
 *                           as_of varint, only when the reply is dated
 *     SCAN                  flags u8 (bit 0 more) ‖ resume key, only when there is more ‖
 *                           row_count varint ‖ (key ‖ version varint ‖ value)* ‖ as_of varint,
 *                           only when the reply is dated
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
 *   NOT_LEADER            leader_node varint ‖ present u8 ‖ descriptor when present is 1
 *   STALE_EPOCH           count u8 (0 to 2) ‖ descriptors: of the range, and of the half that was
 *                         split off
 *   BUSY                  retry_after_us varint
 *   INVALID               text ‖ reason u8 (base/reason.h), only to a router that reads reasons
 *   UNAVAILABLE           text (varint length, bytes)
 *   LOCKED, DENIED        likewise
 *   others                nothing
 *
 * Options: bit 0 with_meta, bit 1 count_only, bit 2 reserved. A reply to GET or SCAN repeats the
 * first two behind its kind, which then has bit 6. With the first, each version above 0 is followed
 * by the row's meta (storage/row_meta.h). With the second, count varint comes before row_count.
 *
 * From cluster version 6, bit 7 of a request's options and bit 7 of a reply's code say that the
 * body is folded (txn/reserved/short_form.h). A node folds replies only to a session that has sent
 * such a request, or a command with `short_keys`. Released routers send neither.
 *
 * The length before a call is a fixed u32, because it is filled in after the call was written in
 * place. */
#include "range/request.h"

#include "base/access/access.h"
#include "base/assert.h"
#include "txn/reserved/short_form.h"

#define LENGTH_BYTES 4u
#define KIND_HAS_USER 0x80u
#define KIND_HAS_OPTIONS 0x40u
#define OPTION_META 1u
#define OPTION_COUNT_ONLY 2u
#define OPTION_RESERVED 4u
#define OPTION_SHORT_KEYS 0x80U
#define CODE_SHORT_KEYS 0x80U
#define SCAN_REVERSE 1u
#define SCAN_KEYS_ONLY 2u
#define MODE_MAX_AGE 0x80u
#define MODE_CLAIM 0x40u
#define MODE_FOLLOWER 0x20u
#define REPLY_MORE 1u
#define WATCH_PREVIOUS_VALUES 1u
#define WATCH_COMPACTED 1u
#define WATCH_EXPORTS 2u
#define PROGRESS_ACTIVE 1u
#define PROGRESS_SNAPSHOT 2u
#define PROGRESS_LOG_LOST 4u

void range_frame_begin(struct buf *frame) {
    buf_clear(frame);
    encode_u8(frame, RANGE_FRAME_VERSION);
}

static size_t call_begin(struct buf *frame) {
    ASSERT_CMP(frame->len, >, 0);
    size_t length_at = frame->len;
    encode_u32(frame, 0);
    return length_at;
}

static void call_end(struct buf *frame, size_t length_at) {
    size_t len = frame->len - length_at - LENGTH_BYTES;
    ASSERT_CMP(len, <=, UINT32_MAX);
    for (unsigned i = 0; i < LENGTH_BYTES; i++)
        frame->data[length_at + i] = (uint8_t)(len >> (8 * i));
}

static void encode_changes(struct buf *frame, const struct range_request *request) {
    ASSERT_CMP(request->change_count, <=, RANGE_REPLICAS_MAX);
    encode_varint(frame, request->change_count);
    for (uint32_t i = 0; i < request->change_count; i++) {
        encode_u8(frame, (uint8_t)request->changes[i].kind);
        encode_varint(frame, request->changes[i].node_id);
    }
}

static void encode_read_mode(struct buf *frame, const struct range_request *request) {
    bool limited = request->read_mode == RANGE_READ_STALE && request->max_age_ms > 0;
    encode_u8(frame, (uint8_t)(request->read_mode | (limited ? MODE_MAX_AGE : 0) |
                               (request->follower ? MODE_FOLLOWER : 0)));
    if (request->read_mode == RANGE_READ_AT) encode_u64(frame, request->at);
    if (limited) encode_varint(frame, request->max_age_ms);
}

enum claim_flag { CLAIM_HOLDS_OTHERS = 1, CLAIM_FOR_WRITE = 2 };

static void encode_claim(struct buf *frame, const struct range_claim *claim) {
    encode_u8(frame, MODE_CLAIM);
    encode_u8(frame, (uint8_t)claim->action);
    encode_u8(frame, (uint8_t)((claim->holds_others ? CLAIM_HOLDS_OTHERS : 0) |
                               (claim->for_write ? CLAIM_FOR_WRITE : 0)));
    encode_zigzag(frame, claim->priority);
    encode_varint(frame, claim->age);
    encode_bytes(frame, claim->request_id);
}

static void encode_span(struct buf *frame, const struct range_request *request) {
    encode_bytes(frame, request->start);
    encode_bytes(frame, request->end);
}

static void encode_watch(struct buf *frame, const struct range_watch_question *watch) {
    encode_u8(frame, (watch->previous_values ? WATCH_PREVIOUS_VALUES : 0) |
                         (watch->exports ? WATCH_EXPORTS : 0));
    range_watch_position_encode(frame, &watch->position);
    if (watch->exports) encode_bytes(frame, watch->position.within);
}

static uint8_t options_allowed(unsigned kind) {
    if (kind == RANGE_SCAN) return OPTION_META | OPTION_COUNT_ONLY | OPTION_RESERVED;
    if (kind == RANGE_GET || kind == RANGE_WATCH) return OPTION_META | OPTION_RESERVED;
    return kind >= RANGE_GET && kind <= RANGE_IMPORT ? OPTION_RESERVED : 0;
}

static uint8_t options_of(const struct range_request *request) {
    bool with_meta = request->kind == RANGE_WATCH ? request->watch->with_meta : request->with_meta;
    uint8_t options = (with_meta ? OPTION_META : 0) |
                      (request->count_only ? OPTION_COUNT_ONLY : 0) |
                      (request->reserved ? OPTION_RESERVED : 0);
    return options ? options & options_allowed(request->kind) : 0;
}

static void encode_head(struct buf *frame, const struct range_request *request) {
    uint8_t options = options_of(request) | (request->short_keys ? OPTION_SHORT_KEYS : 0);
    encode_varint(frame, request->call_id);
    encode_u8(frame, (uint8_t)(request->kind | (request->user.len > 0 ? KIND_HAS_USER : 0) |
                               (options ? KIND_HAS_OPTIONS : 0)));
    encode_varint(frame, request->range_id);
    encode_varint(frame, request->epoch.conf_version);
    encode_varint(frame, request->epoch.span_version);
    encode_varint(frame, request->timeout_us);
    if (request->user.len > 0) encode_bytes(frame, request->user);
    if (options) encode_u8(frame, options);
}

void range_request_encode(struct buf *frame, const struct range_request *request) {
    size_t length_at = call_begin(frame);
    encode_head(frame, request);
    size_t body_at = frame->len;
    switch (request->kind) {
    case RANGE_GET:
        ASSERT_CMP(request->key_count, <=, RANGE_GET_KEYS_MAX);
        if (request->claim)
            encode_claim(frame, request->claim);
        else
            encode_read_mode(frame, request);
        encode_varint(frame, request->key_count);
        for (uint32_t i = 0; i < request->key_count; i++)
            encode_bytes(frame, request->keys[i]);
        break;
    case RANGE_SCAN:
        encode_read_mode(frame, request);
        encode_u8(frame, (request->reverse ? SCAN_REVERSE : 0) |
                             (request->keys_only ? SCAN_KEYS_ONLY : 0));
        encode_varint(frame, request->row_limit);
        encode_varint(frame, request->byte_limit);
        encode_bytes(frame, request->start);
        encode_bytes(frame, request->end);
        break;
    case RANGE_WRITE:
        buf_append(frame, request->command);
        break;
    case RANGE_TRANSFER:
        encode_varint(frame, request->to_node);
        break;
    case RANGE_CHANGE_REPLICAS:
        encode_changes(frame, request);
        break;
    case RANGE_DESCRIBE:
        break;
    case RANGE_SPLIT:
    case RANGE_MERGE:
        buf_append(frame, request->split_key);
        break;
    case RANGE_RENEW:
        range_renew_request_encode(frame, request->renew);
        break;
    case RANGE_CLOSE:
        range_close_request_encode(frame, request->close);
        break;
    case RANGE_WATCH:
        encode_watch(frame, request->watch);
        encode_span(frame, request);
        break;
    case RANGE_EXPORT:
        encode_span(frame, request);
        range_export_question_encode(frame, request->export);
        break;
    case RANGE_IMPORT:
        encode_span(frame, request);
        buf_append(frame, request->import);
        break;
    }
    if (request->short_keys) txn_fold_tail(frame, body_at);
    call_end(frame, length_at);
}

static void encode_descriptor(struct buf *frame, const struct range_descriptor *descriptor) {
    encode_u8(frame, descriptor ? 1 : 0);
    if (descriptor) range_descriptor_encode(frame, descriptor);
}

static void encode_rows(struct buf *frame, const struct range_reply *reply) {
    bool scan = reply->kind == RANGE_SCAN;
    if (reply->with_meta || reply->count_only) {
        frame->data[frame->len - 1] |= KIND_HAS_OPTIONS;
        encode_u8(frame, (reply->with_meta ? OPTION_META : 0) |
                             (reply->count_only ? OPTION_COUNT_ONLY : 0));
    }
    if (scan) encode_u8(frame, reply->more ? REPLY_MORE : 0);
    if (scan && reply->more) encode_bytes(frame, reply->resume);
    if (reply->count_only) encode_varint(frame, reply->count);
    encode_varint(frame, reply->row_count);
    for (uint32_t i = 0; i < reply->row_count; i++) {
        const struct range_row *row = &reply->rows[i];
        if (scan) encode_bytes(frame, row->key);
        encode_varint(frame, row->version);
        if (reply->with_meta && row->version > 0) mvcc_meta_encode(frame, &row->meta);
        if (scan || row->version > 0) encode_bytes(frame, row->value);
    }
    if (reply->dated) encode_varint(frame, reply->as_of);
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
    range_watch_position_encode(frame, &watch->position);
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
        break;
    }
    if (reply->short_keys) fold_reply(frame, body_at);
    call_end(frame, length_at);
}

enum status range_frame_open(struct slice frame, struct decoder *ret_calls) {
    struct decoder calls = decoder_make(frame);
    if (decode_u8(&calls) != RANGE_FRAME_VERSION || calls.failed) return STATUS_CORRUPTION;
    *ret_calls = calls;
    return STATUS_OK;
}

bool range_frame_next(struct decoder *calls, struct slice *ret_call) {
    if (calls->failed || decoder_left(calls) == 0) return false;
    uint32_t len = decode_u32(calls);
    if (len == 0) calls->failed = true; /* no call is empty */
    struct slice call = decode_fixed(calls, len);
    if (calls->failed) return false;
    *ret_call = call;
    return true;
}

/* Counts come from outside and are believed only as far as the bytes can hold them. */
static bool decode_count(struct decoder *in, uint32_t max, uint32_t *ret_count) {
    uint64_t count = decode_varint(in);
    if (count > max || count > decoder_left(in)) in->failed = true;
    *ret_count = in->failed ? 0 : (uint32_t)count;
    return !in->failed;
}

static uint32_t decode_u32_varint(struct decoder *in) {
    uint64_t value = decode_varint(in);
    if (value > UINT32_MAX) in->failed = true;
    return in->failed ? 0 : (uint32_t)value;
}

static void decode_read_mode(struct decoder *in, uint8_t mode, struct range_request *request) {
    if (mode == (RANGE_READ_STALE | MODE_MAX_AGE)) {
        request->read_mode = RANGE_READ_STALE;
        request->max_age_ms = decode_varint(in);
        if (request->max_age_ms == 0) in->failed = true; /* there is a shorter way to say it */
        return;
    }
    request->follower = mode == (RANGE_READ_LINEARIZABLE | MODE_FOLLOWER) ||
                        mode == (RANGE_READ_AT | MODE_FOLLOWER);
    if (request->follower) mode &= (uint8_t)~MODE_FOLLOWER;
    if (mode > RANGE_READ_AT) in->failed = true;
    request->read_mode = (enum range_read_mode)mode;
    if (mode == RANGE_READ_AT) request->at = decode_u64(in);
    if (mode == RANGE_READ_AT && request->at == 0) in->failed = true; /* before everything */
}

static const struct range_claim *decode_claim(struct decoder *in, struct arena *arena) {
    struct range_claim *claim = arena_alloc(arena, sizeof(*claim));
    *claim = (struct range_claim){.action = (enum range_claim_action)decode_u8(in)};
    uint8_t flags = decode_u8(in);
    int64_t priority = decode_zigzag(in);
    claim->holds_others = flags & CLAIM_HOLDS_OTHERS;
    claim->for_write = flags & CLAIM_FOR_WRITE;
    claim->priority = (int32_t)priority;
    claim->age = decode_varint(in);
    claim->request_id = decode_bytes(in);
    if (!range_claim_is_sound(claim) || flags > (CLAIM_HOLDS_OTHERS | CLAIM_FOR_WRITE) ||
        claim->priority != priority)
        in->failed = true;
    return claim;
}

static void decode_get(struct decoder *in, struct arena *arena, struct range_request *request) {
    uint8_t mode = decode_u8(in);
    if (mode == MODE_CLAIM)
        request->claim = decode_claim(in, arena);
    else
        decode_read_mode(in, mode, request);
    uint32_t keys_max = request->claim ? RANGE_CLAIM_KEYS_MAX : RANGE_GET_KEYS_MAX;
    if (!decode_count(in, keys_max, &request->key_count)) return;
    if (request->key_count > 0)
        request->keys = ARENA_NEW_ARRAY(arena, struct slice, request->key_count);
    for (uint32_t i = 0; i < request->key_count; i++)
        request->keys[i] = decode_bytes(in);
}

static void decode_scan(struct decoder *in, struct range_request *request) {
    decode_read_mode(in, decode_u8(in), request);
    uint8_t flags = decode_u8(in);
    if (flags > (SCAN_REVERSE | SCAN_KEYS_ONLY)) in->failed = true;
    request->reverse = flags & SCAN_REVERSE;
    request->keys_only = flags & SCAN_KEYS_ONLY;
    request->row_limit = decode_u32_varint(in);
    request->byte_limit = decode_u32_varint(in);
    request->start = decode_bytes(in);
    request->end = decode_bytes(in);
}

static void decode_changes(struct decoder *in, struct arena *arena, struct range_request *request) {
    if (!decode_count(in, RANGE_REPLICAS_MAX, &request->change_count)) return;
    if (request->change_count > 0)
        request->changes =
            ARENA_NEW_ARRAY(arena, struct range_replica_change, request->change_count);
    for (uint32_t i = 0; i < request->change_count; i++) {
        struct range_replica_change *change = &request->changes[i];
        change->kind = (enum range_replica_change_kind)decode_u8(in);
        change->node_id = decode_varint(in);
        if (change->kind < RANGE_ADD_LEARNER || change->kind > RANGE_DEMOTE) in->failed = true;
    }
}

static void decode_span(struct decoder *in, struct range_request *request) {
    request->start = decode_bytes(in);
    request->end = decode_bytes(in);
}

static void decode_position(struct decoder *in, bool exports,
                            struct range_watch_position *position) {
    range_watch_position_decode(in, position);
    position->within = exports ? decode_bytes(in) : SLICE_EMPTY;
    if (position->within.len > RANGE_EXPORT_WITHIN_BYTES_MAX) in->failed = true;
}

static void decode_watch(struct decoder *in, struct arena *arena, struct range_request *request) {
    struct range_watch_question *watch = arena_alloc(arena, sizeof(*watch));
    uint8_t flags = decode_u8(in);
    if (flags > WATCH_EXPORTS) in->failed = true;
    watch->previous_values = flags & WATCH_PREVIOUS_VALUES;
    watch->with_meta = request->with_meta;
    watch->exports = flags & WATCH_EXPORTS;
    decode_position(in, watch->exports, &watch->position);
    request->watch = watch;
    decode_span(in, request);
}

static struct slice decode_user(struct decoder *in) {
    struct slice user = decode_bytes(in);
    if (user.len == 0 || user.len > ACCESS_NAME_BYTES_MAX) in->failed = true;
    return user;
}

static uint8_t decode_options(struct decoder *in, uint8_t allowed) {
    uint8_t options = decode_u8(in);
    if (options == 0 || (options & ~allowed)) in->failed = true;
    return options;
}

static void decode_request_options(struct decoder *in, struct range_request *request) {
    request->kind &= ~KIND_HAS_OPTIONS;
    uint8_t allowed = options_allowed(request->kind);
    if (allowed == 0) return; /* an unknown kind */
    uint8_t options = decode_options(in, allowed | OPTION_SHORT_KEYS);
    request->short_keys = options & OPTION_SHORT_KEYS;
    request->with_meta = options & OPTION_META;
    request->count_only = options & OPTION_COUNT_ONLY;
    request->reserved = options & OPTION_RESERVED;
}

static void unfold_body(struct decoder *in, struct arena *arena) {
    struct slice body = txn_unfold(in, arena);
    if (!in->failed) *in = decoder_make(body);
}

enum status range_request_decode(struct slice call, struct arena *arena,
                                 struct range_request *request) {
    struct decoder in = decoder_make(call);
    *request = (struct range_request){.call_id = decode_varint(&in)};
    uint8_t kind = decode_u8(&in);
    request->kind = (enum range_request_kind)(kind & ~KIND_HAS_USER);
    request->range_id = decode_varint(&in);
    request->epoch.conf_version = decode_varint(&in);
    request->epoch.span_version = decode_varint(&in);
    request->timeout_us = decode_varint(&in);
    if (kind & KIND_HAS_USER) request->user = decode_user(&in);
    if (kind & KIND_HAS_OPTIONS) decode_request_options(&in, request);
    if (request->short_keys) unfold_body(&in, arena);
    if (request->short_keys && request->kind == RANGE_WRITE) in.failed = true; /* it is borrowed */
    if (in.failed) return STATUS_CORRUPTION;
    switch (request->kind) {
    case RANGE_GET:
        decode_get(&in, arena, request);
        break;
    case RANGE_SCAN:
        decode_scan(&in, request);
        break;
    case RANGE_WRITE:
        request->command = decode_fixed(&in, decoder_left(&in));
        break;
    case RANGE_TRANSFER:
        request->to_node = decode_varint(&in);
        break;
    case RANGE_CHANGE_REPLICAS:
        decode_changes(&in, arena, request);
        break;
    case RANGE_DESCRIBE:
        break;
    case RANGE_SPLIT:
    case RANGE_MERGE:
        request->split_key = decode_fixed(&in, decoder_left(&in));
        break;
    case RANGE_RENEW:
        request->renew = range_renew_request_decode(&in, arena);
        break;
    case RANGE_CLOSE:
        request->close = range_close_request_decode(&in, arena);
        break;
    case RANGE_WATCH:
        decode_watch(&in, arena, request);
        break;
    case RANGE_EXPORT:
        decode_span(&in, request);
        request->export = range_export_question_decode(&in, arena);
        break;
    case RANGE_IMPORT:
        decode_span(&in, request);
        request->import = decode_fixed(&in, decoder_left(&in));
        break;
    default:
        return STATUS_UNSUPPORTED;
    }
    return decoder_finished(&in) ? STATUS_OK : STATUS_CORRUPTION;
}

static void decode_rows(struct decoder *in, struct arena *arena, struct range_reply *reply) {
    bool scan = reply->kind == RANGE_SCAN;
    if (scan) {
        uint8_t flags = decode_u8(in);
        if (flags > REPLY_MORE) in->failed = true;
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
        if (scan || row->version > 0) row->value = decode_bytes(in);
    }
    reply->dated = !in->failed && decoder_left(in) > 0;
    if (reply->dated) reply->as_of = decode_varint(in);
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
    if (watch->exports)
        watch->rows = range_export_rows_decode(in);
    else
        range_events_decode(in, arena, &watch->events, &watch->event_count);
    reply->watch = watch;
}

static void decode_reply_options(struct decoder *in, struct range_reply *reply) {
    reply->kind &= ~KIND_HAS_OPTIONS;
    bool has_rows = reply->kind == RANGE_GET || reply->kind == RANGE_SCAN;
    uint8_t options =
        decode_options(in, has_rows ? options_allowed(reply->kind) & ~OPTION_RESERVED : 0);
    reply->with_meta = options & OPTION_META;
    reply->count_only = options & OPTION_COUNT_ONLY;
}

static enum status decode_result(struct decoder *in, struct arena *arena,
                                 struct range_descriptor *storage, struct range_reply *reply) {
    reply->kind = (enum range_request_kind)decode_u8(in);
    if (reply->kind & KIND_HAS_OPTIONS) decode_reply_options(in, reply);
    switch (reply->kind) {
    case RANGE_GET:
    case RANGE_SCAN:
        decode_rows(in, arena, reply);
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

enum status range_request_peek(struct slice call, uint64_t *ret_call_id, uint64_t *ret_range_id) {
    struct decoder in = decoder_make(call);
    uint64_t call_id = decode_varint(&in);
    (void)decode_u8(&in); /* the kind does not matter for dispatch */
    uint64_t range_id = decode_varint(&in);
    if (in.failed) return STATUS_CORRUPTION;
    *ret_call_id = call_id;
    *ret_range_id = range_id;
    return STATUS_OK;
}
