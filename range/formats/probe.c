#include "range/formats/probe.h"

#include "range/protocol/close_message.h"

#define NO_ROOM_KIND 2U
#define TIGHT_KIND 3U

void range_probed_encode(struct buf *out, const struct range_probed *probed) {
    encode_varint(out, probed->range_id);
    encode_varint(out, probed->replica_id);
    encode_varint(out, probed->term);
}

struct range_probed range_probed_decode(struct decoder *in) {
    struct range_probed probed = {.range_id = decode_varint(in)};
    probed.replica_id = decode_varint(in);
    probed.term = decode_varint(in);
    return probed;
}

void range_probe_encode(struct buf *out, const struct range_probe *probe) {
    if (probe->no_room) {
        encode_u8(out, probe->tight ? TIGHT_KIND : NO_ROOM_KIND);
        return;
    }
    encode_u8(out, probe->is_answer);
    encode_varint(out, probe->id.worker);
    encode_varint(out, probe->id.number);
    encode_varint(out, probe->id.ts);
    encode_varint(out, probe->count);
    buf_append(out, probe->items);
}

static bool items_are_whole(const struct range_probe *probe) {
    if (probe->is_answer) return probe->items.len == (probe->count + 7) / 8;
    struct decoder in = decoder_make(probe->items);
    for (uint32_t i = 0; i < probe->count && !in.failed; i++)
        (void)range_probed_decode(&in); /* only its length matters here */
    return decoder_finished(&in);
}

enum status range_probe_decode(struct slice bytes, struct range_probe *ret_probe) {
    struct decoder in = decoder_make(bytes);
    uint8_t kind = decode_u8(&in);
    if ((kind == NO_ROOM_KIND || kind == TIGHT_KIND) && decoder_finished(&in)) {
        *ret_probe = (struct range_probe){.no_room = true, .tight = kind == TIGHT_KIND};
        return STATUS_OK;
    }
    struct range_probe probe = {.is_answer = kind == 1};
    probe.id.worker = decode_varint(&in);
    probe.id.number = decode_varint(&in);
    probe.id.ts = decode_varint(&in);
    uint64_t count = decode_varint(&in);
    if (in.failed || kind > 1 || count == 0 || count > RANGE_CLOSE_QUESTIONS_MAX)
        return STATUS_CORRUPTION;
    probe.count = (uint32_t)count;
    probe.items = decode_fixed(&in, decoder_left(&in));
    if (!items_are_whole(&probe)) return STATUS_CORRUPTION;
    *ret_probe = probe;
    return STATUS_OK;
}
