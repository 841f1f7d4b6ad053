/* Descriptors, records, admin entries and snapshot frames: what is taken, and each thing that is
 * not. The bytes are spelled out, so a format that changes by accident shows as well. */
#include "range/admin/internal.h"
#include "range/worker/worker.h"
#include "tests/range/harness/descriptor_equal.h"
#include "tests/range/harness/script.h"

#define U64(number) number, 0, 0, 0, 0, 0, 0, 0

/* The byte at `at` becomes `value`. */
struct flaw {
    size_t at;
    uint8_t value;
};
#define FLAWS(...)          \
    (const struct flaw[]) { \
        __VA_ARGS__, {      \
            SIZE_MAX, 0     \
        }                   \
    }

/* The bytes are taken; not a part of them, nor more, nor with any one of the flaws. */
static void check(enum status (*decode)(struct slice), struct slice sound,
                  const struct flaw *flaws) {
    struct buf bytes = buf_from_slice(sound);
    buf_append_byte(&bytes, 0);
    for (size_t len = 0; len <= bytes.len; len++)
        cr_assert_eq(decode(slice_make(bytes.data, len)),
                     len == sound.len ? STATUS_OK : STATUS_CORRUPTION, "%zu bytes", len);
    for (; flaws->at != SIZE_MAX; flaws++) {
        buf_assign(&bytes, sound);
        bytes.data[flaws->at] = flaws->value;
        cr_assert_eq(decode(slice_from_buf(&bytes)), STATUS_CORRUPTION, "byte %zu", flaws->at);
    }
    buf_done(&bytes);
}

static enum range_entry_kind entry_kind;

static enum status entry(struct slice body) {
    struct buf why = {0};
    enum status status = range_entry_type(entry_kind)->check(body, &why);
    cr_assert_eq(status == STATUS_OK, why.len == 0);
    buf_done(&why);
    return status;
}

Test(range_format_rules, admin_entries) {
    entry_kind = RANGE_ENTRY_MERGE_BEGIN;
    check(entry, BYTES(1, 2, 3, 4, 5), FLAWS({2, 0}));
    entry_kind = RANGE_ENTRY_MERGE_END;
    check(entry, BYTES(1), FLAWS({0, 0}));
    entry_kind = RANGE_ENTRY_FREEZE;
    check(entry, BYTES(1, 2, 3, 4), FLAWS({0, 0}, {1, 0}));
    entry_kind = RANGE_ENTRY_ABSORB;
    check(entry, BYTES(1, 2, 3), FLAWS({0, 0}, {1, 0}, {2, 0}));
    entry_kind = RANGE_ENTRY_COHESION;
    check(entry, BYTES(1), FLAWS({0, 2}));
    entry_kind = RANGE_ENTRY_RAISE_EPOCH;
    check(entry, BYTES(0, 0, 0, 0, 0, 0, 16, 0), FLAWS({0, 1}));
    entry_kind = RANGE_ENTRY_SPLIT;
    static const uint8_t split[4 + TXN_KEY_BYTES_MAX + 1] = {1, 2, 3, 4};
    for (size_t len = 0; len <= sizeof(split); len++)
        cr_assert_eq(entry(slice_make(split, len)) == STATUS_OK, len > 4 && len < sizeof(split));
    cr_assert(entry(BYTES(1, 2, 0, 4, 'k')) != STATUS_OK &&
              entry(BYTES(1, 2, 3, 0, 'k')) != STATUS_OK);
}

/* What was decoded encodes to the same bytes. */
static enum status same_take(struct buf *encoded, struct slice bytes, const struct decoder *in) {
    bool finished = !in || decoder_finished(in);
    cr_assert(!finished || slice_equal(slice_from_buf(encoded), bytes));
    buf_done(encoded);
    return finished ? STATUS_OK : STATUS_CORRUPTION;
}

static enum status state(struct slice bytes) {
    struct decoder in = decoder_make(bytes);
    struct range_state decoded;
    struct buf encoded = {0};
    if (range_state_decode(&in, &decoded) != STATUS_OK) return STATUS_CORRUPTION;
    cr_assert_not(in.failed);
    range_state_encode(&encoded, &decoded);
    return same_take(&encoded, bytes, &in);
}

Test(range_format_rules, range_states) {
    check(state, BYTES(15, U64(9), 2, 1, 3, 4, 5, 6, 7, 8, 9, U64(9)),
          FLAWS({0, 31}, {9, 0}, {10, 2}, {11, 0}, {14, 0}, {15, 0}, {16, 0}, {17, 0}, {18, 0},
                {18, 10}));
    check(state, BYTES(4, 6, 0, 0, 0), FLAWS({3, 1}, {4, 1}));
    check(state, BYTES(1, U64(9)), FLAWS({1, 0}));
    check(state, BYTES(128, 1, U64(9)), FLAWS({2, 0}));
    check(state, BYTES(128, 2), FLAWS({1, 4}));
    check(state, BYTES(144, 4, 9, 8, 0, 3), FLAWS({3, 0}, {5, 0}));
    cr_assert_eq(state(BYTES(0)), STATUS_CORRUPTION);
}

static enum status descriptor(struct slice bytes) {
    struct decoder in = decoder_make(bytes);
    struct range_descriptor decoded = {0};
    struct buf encoded = {0};
    if (range_descriptor_decode(&in, &decoded) != STATUS_OK) return STATUS_CORRUPTION;
    range_descriptor_encode(&encoded, &decoded);
    range_descriptor_done(&decoded);
    return same_take(&encoded, bytes, &in);
}

#define DESCRIPTOR(version, first, second) \
    version, 2, 1, 'c', 1, 'm', CONF, SPAN, 13, 2, 11, 1, first, 12, 2, second

Test(range_format_rules, descriptors) {
    check(descriptor, BYTES(DESCRIPTOR(1, RANGE_VOTER, RANGE_LEARNER)),
          FLAWS({0, 3}, {1, 0}, {3, 'm'}, {8, 12}, {10, 0}, {11, 0}, {12, 2}, {13, 11}, {14, 1},
                {15, 0}, {15, 3}));
    check(descriptor, BYTES(DESCRIPTOR(2, RANGE_VOTER_INCOMING, RANGE_VOTER_OUTGOING)),
          FLAWS({12, 2}, {15, 2}));
    check(descriptor, BYTES(DESCRIPTOR(2, RANGE_VOTER_DEMOTING, RANGE_VOTER_INCOMING)),
          FLAWS({0, 1}));
    check(descriptor, BYTES(DESCRIPTOR(2, RANGE_VOTER, RANGE_VOTER)), FLAWS({15, 6}));
}

Test(range_format_rules, descriptors_at_their_limits) {
    static const uint8_t low[TXN_KEY_BYTES_MAX + 1] = {1}, high[TXN_KEY_BYTES_MAX + 1] = {2};
    for (int over = 0; over < 4; over++) {
        struct buf bytes = buf_from_slice(BYTES(1, 2));
        uint8_t count = RANGE_REPLICAS_MAX + (over == 3);
        encode_bytes(&bytes, slice_make(low, TXN_KEY_BYTES_MAX + (over == 1)));
        encode_bytes(&bytes, slice_make(high, TXN_KEY_BYTES_MAX + (over == 2)));
        buf_append(&bytes, BYTES(CONF, SPAN, 99, count));
        for (uint8_t id = 1; id <= count; id++)
            buf_append(&bytes, BYTES(id, id, RANGE_VOTER));
        cr_assert_eq(descriptor(slice_from_buf(&bytes)), over ? STATUS_CORRUPTION : STATUS_OK);
        buf_done(&bytes);
    }
}

Test(range_format_rules, descriptors_differ_in_every_field_and_overlap_by_a_key) {
    const struct range_descriptor one = script_range(2, "c", "m", "vv");
    struct range_descriptor others[] = {script_range(3, "c", "m", "vv"),
                                        script_range(2, "l", "m", "vv"),
                                        script_range(2, "c", "", "vv"),
                                        script_range(2, "c", "m", "vl"),
                                        script_range(2, "c", "m", "vv-"),
                                        script_range(2, "c", "m", "v-"),
                                        one,
                                        one,
                                        one,
                                        one,
                                        one};
    others[6].epoch.conf_version++;
    others[7].epoch.span_version++;
    others[8].replicas[1].node_id++;
    others[9].replicas[1].replica_id++;
    others[10].joint = true;
    for (size_t i = 0; i < COUNT(others); i++)
        cr_assert(!range_descriptor_equal(&others[i], &one) &&
                      range_descriptors_overlap(&others[i], &one),
                  "row %zu", i);
    const struct range_descriptor next = script_range(3, "m", "", "vv");
    cr_assert(!range_descriptors_overlap(&one, &next) && !range_descriptors_overlap(&next, &one));
}

Test(range_format_rules, configurations_are_sorted_and_differ_in_every_set) {
    const char *pairs[][2] = {{"vvo", "voo"}, {"vvo", "vio"}, {"vl", "v"}, {"vo", "vd"}};
    for (size_t i = 0; i < COUNT(pairs); i++) {
        struct range_descriptor a = script_range(2, "", "", pairs[i][0]),
                                b = script_range(2, "", "", pairs[i][1]);
        struct raft_conf_state one = range_conf_from_descriptor(&a),
                               other = range_conf_from_descriptor(&b);
        cr_assert_not(range_conf_equal(&one, &other));
        b = a;
        b.replicas[0] = a.replicas[1];
        b.replicas[1] = a.replicas[0];
        other = range_conf_from_descriptor(&b);
        cr_assert(range_conf_equal(&one, &other));
        other.auto_leave = !other.auto_leave;
        cr_assert_not(range_conf_equal(&one, &other));
    }
}

static enum status record(struct slice bytes) {
    struct range_replica_record decoded;
    struct buf encoded = {0};
    enum status status = range_replica_record_decode(bytes, &decoded);
    if (status != STATUS_OK) return status;
    range_replica_record_encode(&encoded, &decoded);
    range_descriptor_done(&decoded.descriptor);
    return same_take(&encoded, bytes, NULL);
}

static enum status apply_state(struct slice bytes) {
    struct range_apply_state decoded;
    struct buf encoded = {0};
    enum status status = range_apply_state_decode(bytes, &decoded);
    if (status != STATUS_OK) return status;
    range_apply_state_encode(&encoded, &decoded);
    return same_take(&encoded, bytes, NULL);
}

Test(range_format_rules, records_and_apply_states) {
    struct range_replica_record sound = {true, 11, script_range(2, "c", "m", "vv"),
                                         .committed = {4, 5}, .range_state.freeze.left_id = 6};
    struct buf bytes = {0};
    sound.conf = range_conf_from_descriptor(&sound.descriptor);
    range_replica_record_encode(&bytes, &sound);
    check(record, slice_from_buf(&bytes),
          FLAWS({1, 7}, {2, 0}, {4, 0}, {18, RANGE_LEARNER}, {bytes.len - 1, 1}));
    buf_done(&bytes);
    check(apply_state, BYTES(1, U64(9), U64(5), U64(8), U64(4), U64(7)), FLAWS({17, 10}, {25, 6}));
    cr_assert(record(BYTES(2)) == STATUS_UNSUPPORTED &&
              apply_state(BYTES(2)) == STATUS_UNSUPPORTED);
    uint8_t key[RANGE_RECORD_KEY_BYTES];
    memset(key, 9, sizeof(key));
    range_record_key(key, 0x0102030405060708);
    cr_assert(slice_equal(slice_make(key, sizeof(key)), BYTES(0, 'r', 1, 2, 3, 4, 5, 6, 7, 8)));
}

static enum status membership(struct slice bytes) {
    return range_membership_decode(bytes, &(struct range_membership){0});
}

Test(range_format_rules, memberships) {
    uint8_t bytes[3 + 2 * (RANGE_REPLICAS_MAX + 1)] = {1, CONF, RANGE_REPLICAS_MAX};
    check(membership, slice_make(bytes, sizeof(bytes) - 2), FLAWS({2, 1}));
    bytes[2]++;
    cr_assert_eq(membership(slice_make(bytes, sizeof(bytes))), STATUS_CORRUPTION);
    cr_assert_eq(membership(BYTES(2, CONF, 0)), STATUS_UNSUPPORTED);
}

/* Kind and all behind the checksum, which is made here. */
static enum status frame(struct slice bytes) {
    if (bytes.len == 0) return range_snapshot_decode(bytes, &(struct range_snapshot_frame){0});
    struct buf whole = buf_from_slice(BYTES(RANGE_SNAPSHOT_VERSION, bytes.data[0]));
    struct slice rest = slice_make(bytes.data + 1, bytes.len - 1);
    struct range_snapshot_frame decoded;
    encode_u64(&whole, checksum64(rest));
    buf_append(&whole, rest);
    enum status status = range_snapshot_decode(slice_from_buf(&whole), &decoded);
    whole.data[2]++;
    cr_assert_eq(range_snapshot_decode(slice_from_buf(&whole), &decoded), STATUS_CORRUPTION);
    buf_done(&whole);
    return status == STATUS_OK && decoded.body.len > 0 ? STATUS_CORRUPTION : status;
}

static enum status header(struct slice body) {
    struct range_snapshot_header decoded = {0};
    enum status status = range_snapshot_decode_header(body, &decoded);
    range_descriptor_done(&decoded.descriptor);
    return status;
}

static enum status ack(struct slice body) {
    return range_snapshot_decode_ack(body, &(enum range_snapshot_verdict){0});
}

static enum status one_record(struct slice body) {
    struct decoder in = decoder_make(body);
    bool found = range_snapshot_next(&in, &(struct range_snapshot_item){0});
    return found && decoder_left(&in) == 0 ? STATUS_OK : STATUS_CORRUPTION;
}

Test(range_format_rules, snapshot_frames) {
    struct range_snapshot_chunk chunk;
    check(frame, BYTES(RANGE_SNAPSHOT_HEADER, 2, U64(3), 0),
          FLAWS({0, 0}, {0, 2}, {0, 4}, {1, 0}, {2, 0}, {10, 1}));
    cr_assert_eq(range_snapshot_decode(BYTES(2), &(struct range_snapshot_frame){0}),
                 STATUS_UNSUPPORTED);
    check(header, BYTES(2, U64(9), U64(5), U64(7), DESCRIPTOR(1, 1, 1), 1, 'x'), FLAWS({26, 0}));
    cr_assert_eq(header(BYTES(2, U64(9), U64(5), U64(7), DESCRIPTOR(1, 2, 2), 0, 1, U64(1))),
                 STATUS_CORRUPTION);
    check(ack, BYTES(RANGE_SNAPSHOT_REFUSED), FLAWS({0, 0}, {0, RANGE_SNAPSHOT_REFUSED + 1}));
    check(one_record, BYTES(STORAGE_META, 1, 1, 0),
          FLAWS({0, STORAGE_RAFT}, {0, STORAGE_FAMILY_COUNT}, {1, 0}));
    cr_assert_eq(range_snapshot_decode_chunk(BYTES(2), &chunk), STATUS_CORRUPTION);
    cr_assert_eq(range_snapshot_decode_chunk(BYTES(1, U64(1)), &chunk), STATUS_CORRUPTION);
}

Test(range_format_rules, ceded_keys) {
    static const uint8_t low[TXN_KEY_BYTES_MAX + 1] = {1}, high[TXN_KEY_BYTES_MAX + 1] = {2};
    entry_kind = RANGE_ENTRY_RAISE_EPOCH;
    cr_assert_eq(entry(BYTES(U64(9), 4, 1, 'c', 0)), STATUS_OK);
    for (int flaw = 0; flaw < 5; flaw++) {
        struct buf bytes = buf_from_slice(BYTES(U64(9), flaw != 1));
        encode_bytes(&bytes, slice_make(low, TXN_KEY_BYTES_MAX + (flaw == 2)));
        encode_bytes(&bytes, slice_make(flaw == 3 ? low : high, TXN_KEY_BYTES_MAX + (flaw == 4)));
        cr_assert_eq(entry(slice_from_buf(&bytes)), flaw ? STATUS_CORRUPTION : STATUS_OK);
        buf_done(&bytes);
    }
}

Test(range_format_rules, a_new_history) {
    entry_kind = RANGE_ENTRY_RAISE_EPOCH;
    cr_assert_eq(entry(BYTES(U64(9), 0, 0, 0, 1, U64(5))), STATUS_OK);
    cr_assert_eq(entry(BYTES(U64(9), 4, 1, 'c', 0, 1, U64(5))), STATUS_OK);
    cr_assert_eq(entry(BYTES(U64(9), 0, 0, 0, 1)), STATUS_CORRUPTION);
    cr_assert_eq(entry(BYTES(U64(9), 0, 0, 0, 1, U64(0))), STATUS_CORRUPTION);
    cr_assert_eq(entry(BYTES(U64(9), 0, 1, 'c', 0, 1, U64(5))), STATUS_CORRUPTION);
}
