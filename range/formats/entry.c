#include "range/formats/entry.h"

#include "base/assert.h"
#include "base/numbers.h"
#include "range/limits.h"

#define CLUSTER_VERSION_OFFSET 2U
#define FIRST_STATED_CLUSTER_VERSION 8U
#define CLOCK_OFFSET_MS_MAX (INT64_C(1) << 48)

void range_entry_begin(struct buf *out, enum range_entry_kind kind, uint32_t cluster_version) {
    cluster_version = max_u64(cluster_version, CLUSTER_VERSION_OLDEST);
    encode_u8(out, RANGE_ENTRY_VERSION_WITH_CLUSTER);
    encode_u8(out, (uint8_t)kind);
    encode_u8(out, (uint8_t)min_u64(cluster_version, CLUSTER_VERSION_NEWEST));
}

void range_entry_begin_commands(struct buf *out, uint64_t span_version, uint32_t count) {
    ASSERT_CMP(count, >, 0);
    ASSERT_CMP(count, <=, RANGE_ENTRY_COMMANDS_MAX);
    encode_varint(out, span_version);
    encode_varint(out, count);
}

size_t range_entry_add(struct buf *out, struct slice command) {
    ASSERT(command.len > 0);
    encode_bytes(out, command);
    return out->len - command.len;
}

void range_entry_add_clock(struct buf *out, struct txn_clock clock) {
    if (clock.least_ms == 0 && clock.most_ms == 0) return;
    encode_zigzag(out, clock.least_ms);
    encode_zigzag(out, clock.most_ms);
}

static bool is_offset(int64_t ms) {
    return ms >= -CLOCK_OFFSET_MS_MAX && ms <= CLOCK_OFFSET_MS_MAX;
}

static void decode_clock(struct decoder *in, struct txn_clock *clock) {
    clock->least_ms = decode_zigzag(in);
    clock->most_ms = decode_zigzag(in);
    if ((clock->least_ms == 0 && clock->most_ms == 0) || !is_offset(clock->least_ms) ||
        !is_offset(clock->most_ms))
        in->failed = true;
}

enum status range_entry_open(struct slice bytes, enum range_entry_kind *ret_kind,
                             struct slice *ret_body) {
    struct decoder in = decoder_make(bytes);
    uint8_t version = decode_u8(&in);
    bool states = version == RANGE_ENTRY_VERSION_WITH_CLUSTER;
    if (!in.failed && version != RANGE_ENTRY_VERSION && !states) return STATUS_UNSUPPORTED;
    uint8_t kind = decode_u8(&in);
    uint8_t cluster_version = states ? decode_u8(&in) : CLUSTER_VERSION_UNKNOWN;
    if (in.failed) return STATUS_CORRUPTION;
    if (states && (cluster_version < FIRST_STATED_CLUSTER_VERSION ||
                   cluster_version > CLUSTER_VERSION_NEWEST))
        return STATUS_UNSUPPORTED;
    if (kind < RANGE_ENTRY_COMMANDS || kind >= RANGE_ENTRY_KIND_COUNT) return STATUS_UNSUPPORTED;
    *ret_kind = (enum range_entry_kind)kind;
    *ret_body = decode_fixed(&in, decoder_left(&in));
    return STATUS_OK;
}

struct txn_rules range_entry_rules(struct slice bytes) {
    if (bytes.data[0] != RANGE_ENTRY_VERSION_WITH_CLUSTER) return txn_rules_of(0);
    ASSERT_CMP(bytes.len, >, CLUSTER_VERSION_OFFSET);
    return txn_rules_of(bytes.data[CLUSTER_VERSION_OFFSET]);
}

enum status range_entry_decode(struct slice body, struct range_entry *ret_entry) {
    struct decoder in = decoder_make(body);
    struct range_entry entry = {.span_version = decode_varint(&in)};
    uint64_t count = decode_varint(&in);
    if (in.failed || count == 0 || count > RANGE_ENTRY_COMMANDS_MAX) return STATUS_CORRUPTION;
    entry.count = (uint32_t)count;
    entry.commands = in;
    for (uint64_t i = 0; i < count && !in.failed; i++) {
        if (decode_bytes(&in).len == 0) return STATUS_CORRUPTION;
    }
    if (!in.failed && decoder_left(&in) > 0) decode_clock(&in, &entry.clock);
    if (!decoder_finished(&in)) return STATUS_CORRUPTION;
    *ret_entry = entry;
    return STATUS_OK;
}

struct slice range_entry_next(struct range_entry *entry) {
    struct slice command = decode_bytes(&entry->commands);
    ASSERT(!entry->commands.failed);
    return command;
}
