#include "range/protocol/watch_message.h"

#define DELETED 1u
#define HAS_META 2u
#define HAS_PREVIOUS_META 4u
#define HAS_DEADLINE 8U
#define BYTES_AROUND 64u

void range_watch_position_encode(struct buf *out, const struct range_watch_position *position) {
    encode_varint(out, position->after);
    encode_varint(out, position->until);
    if (position->until == 0) return;
    encode_bytes(out, position->key);
    encode_varint(out, position->key_after);
}

void range_watch_position_decode(struct decoder *in, struct range_watch_position *ret_position) {
    *ret_position = (struct range_watch_position){.after = decode_varint(in)};
    ret_position->until = decode_varint(in);
    if (ret_position->until == 0) return;
    ret_position->key = decode_bytes(in);
    ret_position->key_after = decode_varint(in);
}

void range_events_encode(struct buf *out, const struct range_event *events, uint32_t count) {
    encode_varint(out, count);
    for (uint32_t i = 0; i < count; i++) {
        const struct range_event *event = &events[i];
        encode_bytes(out, event->key);
        encode_varint(out, event->version);
        uint8_t flags = (event->deleted ? DELETED : 0) |
                        (mvcc_meta_is_set(&event->meta) ? HAS_META : 0) |
                        (mvcc_meta_is_set(&event->previous_meta) ? HAS_PREVIOUS_META : 0) |
                        (event->deadline_ms > 0 ? HAS_DEADLINE : 0);
        encode_u8(out, flags);
        if (!event->deleted) encode_bytes(out, event->value);
        encode_varint(out, event->previous_version);
        encode_bytes(out, event->previous_value);
        if (flags & HAS_META) mvcc_meta_encode(out, &event->meta);
        if (flags & HAS_PREVIOUS_META) mvcc_meta_encode(out, &event->previous_meta);
        if (flags & HAS_DEADLINE) encode_varint(out, event->deadline_ms);
    }
}

void range_events_decode(struct decoder *in, struct arena *arena,
                         const struct range_event **ret_events, uint32_t *ret_count) {
    uint64_t count = decode_varint(in);
    *ret_events = NULL;
    *ret_count = 0;
    if (count > RANGE_EVENTS_MAX || count > decoder_left(in)) in->failed = true;
    if (in->failed || count == 0) return;
    struct range_event *events = ARENA_NEW_ARRAY(arena, struct range_event, count);
    for (uint64_t i = 0; i < count; i++) {
        events[i] = (struct range_event){.key = decode_bytes(in)};
        events[i].version = decode_varint(in);
        uint8_t flags = decode_u8(in);
        if (flags > (DELETED | HAS_META | HAS_PREVIOUS_META | HAS_DEADLINE)) in->failed = true;
        events[i].deleted = flags & DELETED;
        if (!events[i].deleted) events[i].value = decode_bytes(in);
        events[i].previous_version = decode_varint(in);
        events[i].previous_value = decode_bytes(in);
        if (flags & HAS_META) events[i].meta = mvcc_meta_decode(in);
        if (flags & HAS_PREVIOUS_META) events[i].previous_meta = mvcc_meta_decode(in);
        if (flags & HAS_DEADLINE) events[i].deadline_ms = decode_varint(in);
        if ((flags & HAS_DEADLINE) && events[i].deadline_ms == 0) in->failed = true;
    }
    *ret_events = events;
    *ret_count = (uint32_t)count;
}

size_t range_event_bytes(const struct range_event *event) {
    return BYTES_AROUND + event->key.len + event->value.len + event->previous_value.len;
}
