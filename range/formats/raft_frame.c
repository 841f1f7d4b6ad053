#include "range/formats/raft_frame.h"

#include "base/assert.h"
#include "raft/message_codec.h"
#include "range/formats/probe.h"
#include "range/formats/verdict.h"
#include "range/limits.h"

#define REMOVED_KIND 0u
#define ANSWER_KIND 255u
#define PROBE_MARK 0u /* where a beat has its incarnation, which is not 0 */
#define ECHO_MARK 1u

/* The length comes before what it measures, so it is written as a hole and filled afterwards. */
static size_t message_begin(struct buf *frame, uint64_t range_id) {
    size_t hole = frame->len;
    encode_u32(frame, 0);
    encode_varint(frame, range_id);
    return hole;
}

static void message_end(struct buf *frame, size_t hole) {
    size_t len = frame->len - hole - 4;
    ASSERT_CMP(len, <=, UINT32_MAX);
    for (int i = 0; i < 4; i++)
        frame->data[hole + (size_t)i] = (uint8_t)(len >> (8 * i));
}

void range_raft_frame_begin(struct buf *frame) {
    buf_clear(frame);
    encode_u8(frame, RANGE_RAFT_FRAME_VERSION);
}

void range_raft_frame_add(struct buf *frame, uint64_t range_id, uint64_t conf_version,
                          const struct raft_message *message) {
    ASSERT(message->kind != RAFT_MSG_SNAPSHOT);
    ASSERT_CMP(range_id, !=, 0);
    size_t hole = message_begin(frame, range_id);
    encode_varint(frame, conf_version);
    raft_encode_message(frame, message);
    message_end(frame, hole);
}

static void add_beat(struct buf *frame, const struct range_beat *beat, bool echo) {
    size_t hole = message_begin(frame, 0);
    encode_varint(frame, beat->incarnation);
    encode_u8(frame, 0);
    encode_u8(frame, 1);
    if (echo) encode_u8(frame, ECHO_MARK);
    message_end(frame, hole);
}

void range_raft_frame_add_beat(struct buf *frame, const struct range_beat *beat) {
    add_beat(frame, beat, false);
}

void range_raft_frame_add_echo(struct buf *frame, const struct range_beat *beat) {
    add_beat(frame, beat, true);
}

void range_raft_frame_add_probe(struct buf *frame, const struct range_probe *probe) {
    size_t hole = message_begin(frame, 0);
    encode_u8(frame, PROBE_MARK);
    range_probe_encode(frame, probe);
    message_end(frame, hole);
}

void range_raft_frame_add_removed(struct buf *frame, uint64_t range_id,
                                  const struct range_removed_notice *notice) {
    size_t hole = message_begin(frame, range_id);
    encode_varint(frame, notice->descriptor.epoch.conf_version);
    encode_u8(frame, REMOVED_KIND);
    encode_varint(frame, notice->replica_id);
    encode_varint(frame, notice->committed.index);
    encode_varint(frame, notice->committed.term);
    range_descriptor_encode(frame, &notice->descriptor);
    message_end(frame, hole);
}

void range_raft_frame_add_answer(struct buf *frame, uint64_t range_id,
                                 const struct range_answer *answer) {
    size_t hole = message_begin(frame, range_id);
    encode_varint(frame, 0);
    encode_u8(frame, ANSWER_KIND);
    range_answer_encode(frame, answer);
    message_end(frame, hole);
}

enum status range_raft_frame_decode_removed(struct slice message,
                                            struct range_removed_notice *ret_notice) {
    struct decoder in = decoder_make(message);
    if (decode_u8(&in) != REMOVED_KIND || in.failed) return STATUS_CORRUPTION;
    struct range_removed_notice notice = {.replica_id = decode_varint(&in)};
    notice.committed.index = decode_varint(&in);
    notice.committed.term = decode_varint(&in);
    enum status status = range_descriptor_decode(&in, &notice.descriptor);
    if (status == STATUS_OK && (!decoder_finished(&in) || notice.replica_id == 0))
        status = STATUS_CORRUPTION;
    if (status != STATUS_OK) {
        range_descriptor_done(&notice.descriptor);
        return status;
    }
    *ret_notice = notice;
    return STATUS_OK;
}

void range_raft_frame_copy(struct buf *frame, const struct range_raft_envelope *envelope) {
    if (envelope->range_id == 0 && !envelope->probe) {
        add_beat(frame, &envelope->beat, envelope->echo);
        return;
    }
    size_t hole = message_begin(frame, envelope->range_id);
    encode_varint(frame, envelope->probe ? PROBE_MARK : envelope->conf_version);
    buf_append(frame, envelope->message);
    message_end(frame, hole);
}

enum status range_raft_frame_open(struct slice frame, struct decoder *ret_messages) {
    struct decoder in = decoder_make(frame);
    uint8_t version = decode_u8(&in);
    if (in.failed) return STATUS_CORRUPTION;
    if (version != RANGE_RAFT_FRAME_VERSION) return STATUS_UNSUPPORTED;
    struct decoder walk = in;
    struct range_raft_envelope envelope;
    while (range_raft_frame_next(&walk, &envelope)) {
    }
    if (walk.failed) return STATUS_CORRUPTION;
    *ret_messages = in;
    return STATUS_OK;
}

static bool decode_beat(struct decoder *in, struct range_raft_envelope *envelope) {
    uint64_t incarnation = decode_varint(in);
    if (decode_u8(in) != 0 || decode_u8(in) != 1) return false;
    envelope->echo = decoder_left(in) > 0;
    if (envelope->echo && decode_u8(in) != ECHO_MARK) return false;
    if (!decoder_finished(in) || incarnation == 0) return false;
    envelope->beat = (struct range_beat){incarnation};
    return true;
}

static bool decode_message(struct decoder *in, struct range_raft_envelope *envelope) {
    envelope->conf_version = decode_varint(in);
    envelope->message = decode_fixed(in, decoder_left(in));
    if (in->failed || envelope->message.len == 0) return false;
    envelope->removed = envelope->message.data[0] == REMOVED_KIND;
    envelope->answer = envelope->message.data[0] == ANSWER_KIND;
    return true;
}

static bool decode_beat_or_probe(struct decoder *in, struct range_raft_envelope *envelope) {
    struct decoder ahead = *in;
    if (decode_u8(&ahead) != PROBE_MARK) return decode_beat(in, envelope);
    envelope->probe = true;
    envelope->message = decode_fixed(&ahead, decoder_left(&ahead));
    struct range_probe probe;
    return range_probe_decode(envelope->message, &probe) == STATUS_OK;
}

bool range_raft_frame_next(struct decoder *messages, struct range_raft_envelope *ret_envelope) {
    if (messages->failed || decoder_left(messages) == 0) return false;
    uint32_t len = decode_u32(messages);
    struct decoder body = decoder_make(decode_fixed(messages, len));
    struct range_raft_envelope envelope = {.range_id = decode_varint(&body)};
    bool good = !messages->failed && !body.failed &&
                (envelope.range_id == 0 ? decode_beat_or_probe(&body, &envelope)
                                        : decode_message(&body, &envelope));
    if (!good) {
        messages->failed = true;
        return false;
    }
    *ret_envelope = envelope;
    return true;
}
