/* Frames, and the bodies of requests (the heads are in range/protocol/request.h):
 *
 *   GET       mode ‖ key_count varint ‖ keys (varint length, bytes each)
 *   SCAN      mode ‖ flags u8 (bit 0 reverse, bit 1 keys only) ‖ row_limit varint ‖
 *             byte_limit varint ‖ start (varint length, bytes) ‖ end (varint length, bytes) ‖
 *             with bit 2 of the flags: sample_bytes varint, not 0
 *             mode := read_mode u8 (with bit 7: a stale one with a greatest age; with bit 5: a
 *                     linearizable one or one at a timestamp that a follower may serve; with
 *                     bit 3: a linearizable GET that is part of a batch, or a fresh timestamp) ‖
 *                     at u64, only for RANGE_READ_AT ‖ fresh_us varint, only if that is fresh ‖
 *                     greatest age in ms, varint, only with bit 7
 *             A GET may have a claim instead of a mode: 0x40 ‖ action u8 ‖ claim_flag u8 ‖
 *             priority zigzag ‖ age varint ‖ request id (varint length, bytes) ‖
 *             with bit 2 of the flags: sleepers varint, not 0
 *             A GET of request records has 0x10 ‖ request id (varint
 *             length, bytes) before its mode.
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
 *   SIGNAL    see congestion.h; the range id and the epoch are ignored
 *
 * Options: bit 0 with_meta, bit 1 count_only, bit 2 reserved, bit 5 holds_claims. Bit 6 says that a
 * client's name follows (client_name.h), and bit 7 that the body is folded
 * (txn/reserved/short_form.h).
 *
 * The length before a call is a fixed u32, because it is filled in after the call was written in
 * place. */
#include "range/protocol/request.h"

#include "base/access/access.h"
#include "base/assert.h"
#include "range/protocol/call.h"
#include "range/protocol/client_name.h"
#include "txn/reserved/short_form.h"

#define KIND_HAS_USER 0x80u
#define OPTION_SHORT_KEYS 0x80U
#define OPTION_CLIENT 0x40U
#define OPTION_HOLDS_CLAIMS 0x20U
#define SCAN_REVERSE 1u
#define SCAN_KEYS_ONLY 2u
#define SCAN_SAMPLES 4U
#define MODE_MAX_AGE 0x80u
#define MODE_CLAIM 0x40u
#define MODE_FOLLOWER 0x20u
#define MODE_RECORD 0x10U
#define MODE_PART 0x08U
#define MODE_FRESH 0x08U
#define WATCH_PREVIOUS_VALUES 1u

void range_frame_begin(struct buf *frame) {
    buf_clear(frame);
    encode_u8(frame, RANGE_FRAME_VERSION);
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
                               (request->follower ? MODE_FOLLOWER : 0) |
                               (request->is_part || request->is_ordered ? MODE_PART : 0) |
                               (request->fresh_us > 0 ? MODE_FRESH : 0)));
    if (request->read_mode == RANGE_READ_AT) encode_u64(frame, request->at);
    if (request->fresh_us > 0) encode_varint(frame, request->fresh_us);
    if (limited) encode_varint(frame, request->max_age_ms);
}

enum claim_flag {
    CLAIM_HOLDS_OTHERS = 1,
    CLAIM_FOR_WRITE = 2,
    CLAIM_HAS_SLEEPERS = 4,
    CLAIM_HAS_END = 8,
    CLAIM_IS_TURN = 16,
    CLAIM_ONLY_TRIES = 32,
};

static void encode_claim(struct buf *frame, const struct range_claim *claim) {
    encode_u8(frame, MODE_CLAIM);
    encode_u8(frame, (uint8_t)claim->action);
    encode_u8(frame, (uint8_t)((claim->holds_others ? CLAIM_HOLDS_OTHERS : 0) |
                               (claim->for_write ? CLAIM_FOR_WRITE : 0) |
                               (claim->sleepers > 0 ? CLAIM_HAS_SLEEPERS : 0) |
                               (claim->end.len > 0 ? CLAIM_HAS_END : 0) |
                               (claim->is_turn ? CLAIM_IS_TURN : 0) |
                               (claim->only_tries ? CLAIM_ONLY_TRIES : 0)));
    encode_zigzag(frame, claim->priority);
    encode_varint(frame, claim->age);
    encode_bytes(frame, claim->request_id);
    if (claim->sleepers > 0) encode_varint(frame, claim->sleepers);
    if (claim->end.len > 0) encode_bytes(frame, claim->end);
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

static uint8_t options_of(const struct range_request *request) {
    bool with_meta = request->kind == RANGE_WATCH ? request->watch->with_meta : request->with_meta;
    uint8_t options = (with_meta ? OPTION_META : 0) |
                      (request->count_only ? OPTION_COUNT_ONLY : 0) |
                      (request->reserved ? OPTION_RESERVED : 0);
    return options ? options & options_allowed(request->kind) : 0;
}

static void encode_head(struct buf *frame, const struct range_request *request) {
    uint8_t options = options_of(request) | (request->short_keys ? OPTION_SHORT_KEYS : 0) |
                      (request->client.len > 0 ? OPTION_CLIENT : 0) |
                      (request->holds_claims ? OPTION_HOLDS_CLAIMS : 0);
    encode_varint(frame, request->call_id);
    encode_u8(frame, (uint8_t)(request->kind | (request->user.len > 0 ? KIND_HAS_USER : 0) |
                               (options ? KIND_HAS_OPTIONS : 0)));
    encode_varint(frame, request->range_id);
    encode_varint(frame, request->epoch.conf_version);
    encode_varint(frame, request->epoch.span_version);
    encode_varint(frame, request->timeout_us);
    if (request->user.len > 0) encode_bytes(frame, request->user);
    if (options) encode_u8(frame, options);
    if (request->client.len > 0) encode_bytes(frame, request->client);
}

void range_request_encode(struct buf *frame, const struct range_request *request) {
    size_t length_at = call_begin(frame);
    encode_head(frame, request);
    size_t body_at = frame->len;
    switch (request->kind) {
    case RANGE_GET:
        ASSERT_CMP(request->key_count, <=, RANGE_GET_KEYS_MAX);
        if (request->record_id.len > 0) {
            encode_u8(frame, MODE_RECORD);
            encode_bytes(frame, request->record_id);
        }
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
                             (request->keys_only ? SCAN_KEYS_ONLY : 0) |
                             (request->sample_bytes > 0 ? SCAN_SAMPLES : 0));
        encode_varint(frame, request->row_limit);
        encode_varint(frame, request->byte_limit);
        encode_bytes(frame, request->start);
        encode_bytes(frame, request->end);
        if (request->sample_bytes > 0) encode_varint(frame, request->sample_bytes);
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
    case RANGE_SIGNAL:
        encode_u64(frame, request->signal);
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

static void decode_read_mode(struct decoder *in, uint8_t mode, struct range_request *request) {
    if (mode == (RANGE_READ_STALE | MODE_MAX_AGE)) {
        request->read_mode = RANGE_READ_STALE;
        request->max_age_ms = decode_varint(in);
        if (request->max_age_ms == 0) in->failed = true; /* there is a shorter way to say it */
        return;
    }
    request->is_part = request->kind == RANGE_GET && mode == (RANGE_READ_LINEARIZABLE | MODE_PART);
    request->is_ordered =
        request->kind == RANGE_SCAN && mode == (RANGE_READ_LINEARIZABLE | MODE_PART);
    if (request->is_part || request->is_ordered) mode = RANGE_READ_LINEARIZABLE;
    const bool is_fresh = mode == (RANGE_READ_AT | MODE_FRESH);
    if (is_fresh) mode = RANGE_READ_AT;
    request->follower = mode == (RANGE_READ_LINEARIZABLE | MODE_FOLLOWER) ||
                        mode == (RANGE_READ_AT | MODE_FOLLOWER);
    if (request->follower) mode &= (uint8_t)~MODE_FOLLOWER;
    if (mode > RANGE_READ_AT) in->failed = true;
    request->read_mode = (enum range_read_mode)mode;
    if (mode == RANGE_READ_AT) request->at = decode_u64(in);
    if (mode == RANGE_READ_AT && request->at == 0) in->failed = true; /* before everything */
    if (is_fresh) request->fresh_us = decode_varint(in);
    if (is_fresh && request->fresh_us == 0) in->failed = true;
}

static const struct range_claim *decode_claim(struct decoder *in, struct arena *arena) {
    struct range_claim *claim = arena_alloc(arena, sizeof(*claim));
    *claim = (struct range_claim){.action = (enum range_claim_action)decode_u8(in)};
    uint8_t flags = decode_u8(in);
    int64_t priority = decode_zigzag(in);
    claim->holds_others = flags & CLAIM_HOLDS_OTHERS;
    claim->for_write = flags & CLAIM_FOR_WRITE;
    claim->is_turn = flags & CLAIM_IS_TURN;
    claim->only_tries = flags & CLAIM_ONLY_TRIES;
    flags &= (uint8_t) ~(CLAIM_IS_TURN | CLAIM_ONLY_TRIES);
    claim->priority = (int32_t)priority;
    claim->age = decode_varint(in);
    claim->request_id = decode_bytes(in);
    if (claim->for_write && (flags & CLAIM_HAS_SLEEPERS)) claim->sleepers = decode_u32_varint(in);
    if (claim->sleepers > 0) flags &= (uint8_t)~CLAIM_HAS_SLEEPERS;
    if (flags & CLAIM_HAS_END) claim->end = decode_bytes(in);
    if (claim->end.len > 0) flags &= (uint8_t)~CLAIM_HAS_END;
    if (!range_claim_is_sound(claim) || flags > (CLAIM_HOLDS_OTHERS | CLAIM_FOR_WRITE) ||
        claim->priority != priority)
        in->failed = true;
    return claim;
}

static void decode_get(struct decoder *in, struct arena *arena, struct range_request *request) {
    uint8_t mode = decode_u8(in);
    if (mode == MODE_RECORD) {
        request->record_id = decode_bytes(in);
        mode = decode_u8(in);
        if (request->record_id.len == 0 || request->record_id.len > TXN_REQUEST_ID_BYTES_MAX ||
            mode == MODE_CLAIM)
            in->failed = true;
    }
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
    if (flags > (SCAN_REVERSE | SCAN_KEYS_ONLY | SCAN_SAMPLES)) in->failed = true;
    request->reverse = flags & SCAN_REVERSE;
    request->keys_only = flags & SCAN_KEYS_ONLY;
    request->row_limit = decode_u32_varint(in);
    request->byte_limit = decode_u32_varint(in);
    request->start = decode_bytes(in);
    request->end = decode_bytes(in);
    if (!(flags & SCAN_SAMPLES)) return;
    request->sample_bytes = decode_varint(in);
    if (request->sample_bytes == 0 || request->reverse || request->with_meta || request->count_only)
        in->failed = true;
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

static void decode_request_options(struct decoder *in, struct range_request *request) {
    request->kind &= ~KIND_HAS_OPTIONS;
    uint8_t allowed = options_allowed(request->kind);
    if (allowed == 0) return; /* an unknown kind */
    if (request->kind == RANGE_WRITE) allowed |= OPTION_HOLDS_CLAIMS;
    uint8_t options = decode_options(in, allowed | OPTION_SHORT_KEYS | OPTION_CLIENT);
    request->short_keys = options & OPTION_SHORT_KEYS;
    request->with_meta = options & OPTION_META;
    request->count_only = options & OPTION_COUNT_ONLY;
    request->reserved = options & OPTION_RESERVED;
    request->holds_claims = options & OPTION_HOLDS_CLAIMS;
    if (!(options & OPTION_CLIENT)) return;
    request->client = decode_bytes(in);
    if (request->client.len == 0 || request->client.len > RANGE_CLIENT_NAME_BYTES_MAX)
        in->failed = true;
}

static void decode_head(struct decoder *in, struct range_request *request) {
    *request = (struct range_request){.call_id = decode_varint(in)};
    uint8_t kind = decode_u8(in);
    request->kind = (enum range_request_kind)(kind & ~KIND_HAS_USER);
    request->range_id = decode_varint(in);
    request->epoch.conf_version = decode_varint(in);
    request->epoch.span_version = decode_varint(in);
    request->timeout_us = decode_varint(in);
    if (kind & KIND_HAS_USER) request->user = decode_user(in);
    if (kind & KIND_HAS_OPTIONS) decode_request_options(in, request);
}

enum status range_request_decode(struct slice call, struct arena *arena,
                                 struct range_request *request) {
    struct decoder in = decoder_make(call);
    decode_head(&in, request);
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
    case RANGE_SIGNAL:
        request->signal = decode_u64(&in);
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

bool range_request_is_read(struct slice call) {
    struct decoder in = decoder_make(call);
    struct range_request head;
    decode_head(&in, &head);
    return (head.kind == RANGE_GET || head.kind == RANGE_SCAN) && !head.short_keys;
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
