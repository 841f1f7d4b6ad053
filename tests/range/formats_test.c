/* The bytes of requests, replies, frames and entries: what is read back, and what is refused. */
#include "range/erasure.h"
#include "range/formats/entry.h"
#include "range/gc/internal.h"
#include "range/maintenance.h"
#include "range/worker/worker.h"
#include "tests/range/harness/solo.h"
#include "txn/reserved.h"

#define BYTES(text) \
    { (const uint8_t *)(text), sizeof(text) - 1 }
#define REQUEST(kind, body) BYTES("\11" kind "\12\13\14\15" body)
#define REPLY(body) BYTES("\11" body)

SOLO_SUITE(range_formats);

/* Each 'D' stands for a descriptor, and every one is another. */
static struct slice expand(struct slice bytes) {
    struct buf out = {0};
    for (uint32_t i = 0; i < bytes.len; i++) {
        struct range_descriptor descriptor = {
            .range_id = i + 1,
            .start = buf_from_slice(SLICE_LITERAL("a")),
            .end = buf_from_slice(SLICE_LITERAL("b")),
            .epoch = {1, 2},
            .next_replica_id = 2,
            .replica_count = 1,
            .replicas = {{.replica_id = 1, .node_id = 1, .role = RANGE_VOTER}}};
        if (bytes.data[i] == 'D')
            range_descriptor_encode(&out, &descriptor);
        else
            buf_append_byte(&out, bytes.data[i]);
        range_descriptor_done(&descriptor);
    }
    return solo_keep(&out);
}

/* head ‖ count ‖ so many items */
static struct slice repeat(struct slice head, uint32_t count, struct slice item) {
    struct buf out = buf_from_slice(expand(head));
    encode_varint(&out, count);
    for (uint32_t i = 0; i < count; i++)
        buf_append(&out, item);
    return solo_keep(&out);
}

static void expect_only_call(struct buf *frame, struct slice expected) {
    struct decoder calls;
    struct slice call;
    cr_assert(range_frame_open(solo_keep(frame), &calls) == STATUS_OK &&
              range_frame_next(&calls, &call));
    cr_assert(slice_equal(call, expected) && !range_frame_next(&calls, &call) && !calls.failed);
}

/* Whether the bytes are taken. Those that are must be written back as they were. */
typedef bool reads_fn(struct slice bytes);

static bool reads_request(struct slice bytes) {
    struct range_request request;
    struct buf frame = {0};
    if (range_request_decode(bytes, &solo.arena, &request) != STATUS_OK) return false;
    range_frame_begin(&frame);
    range_request_encode(&frame, &request);
    expect_only_call(&frame, bytes);
    return true;
}

static bool reads_reply(struct slice bytes) {
    struct range_reply reply;
    struct range_descriptor descriptor = {0};
    struct buf frame = {0};
    bool taken = range_reply_decode(bytes, &solo.arena, &descriptor, &reply) == STATUS_OK;
    if (taken) {
        range_frame_begin(&frame);
        range_reply_encode(&frame, &reply);
        expect_only_call(&frame, bytes);
    }
    range_descriptor_done(&descriptor);
    return taken;
}

/* The bytes are taken, and neither a part of them nor a byte more. */
static void expect_exactly(reads_fn *reads, struct slice pattern) {
    struct buf bytes = buf_from_slice(expand(pattern));
    buf_append_byte(&bytes, 0);
    for (size_t len = 0; len <= bytes.len; len++)
        cr_assert_eq(reads(slice_make(bytes.data, len)), len == bytes.len - 1, "%zu of %zu", len,
                     bytes.len - 1);
    buf_done(&bytes);
}

Test(range_formats, requests) {
    const struct slice good[] = {REQUEST("\1", "\0\2\1a\1b"),
                                 REQUEST("\1", "\202\5\0"),
                                 REQUEST("\1", "\3timestam\1\1a"),
                                 REQUEST("\2", "\1\1\4\5\1a\1b"),
                                 REQUEST("\2", "\2\3\377\377\377\377\17\0\0\0"),
                                 REQUEST("\4", "\3"),
                                 REQUEST("\5", "\2\1\7\4\6"),
                                 REQUEST("\6", ""),
                                 REQUEST("\11", "\0\5\0\1a\1b"),
                                 REQUEST("\11", "\1\5\7\1k\6\1a\0")};
    const struct slice bad[] = {REQUEST("\1", "\4\0"),
                                REQUEST("\1", "\202\0\0"),
                                REQUEST("\1", "\3\0\0\0\0\0\0\0\0\0"),
                                REQUEST("\2", "\0\4\0\0\0\0"),
                                REQUEST("\2", "\0\0\200\200\200\200\20\0\0\0"),
                                REQUEST("\5", "\1\0\7"),
                                REQUEST("\5", "\1\5\7"),
                                REQUEST("\11", "\2\5\0\0\0"),
                                REQUEST("\0", "")};
    const struct slice open_ended[] = {REQUEST("\3", "command"), REQUEST("\7", "key"),
                                       REQUEST("\10", "key")};
    for (size_t i = 0; i < SOLO_COUNT(good); i++)
        expect_exactly(reads_request, good[i]);
    for (size_t i = 0; i < SOLO_COUNT(bad); i++)
        cr_assert(!reads_request(bad[i]), "%zu", i);
    for (size_t i = 0; i < SOLO_COUNT(open_ended); i++)
        cr_assert(reads_request(open_ended[i]));
}

Test(range_formats, a_walk_ends_at_a_call_that_is_empty_or_cut) {
    const struct slice frames[] = {BYTES("\2\0\0\0\0"), BYTES("\2\2\0\0\0x")};
    for (size_t i = 0; i < SOLO_COUNT(frames); i++) {
        struct decoder calls;
        struct slice call;
        cr_assert_eq(range_frame_open(frames[i], &calls), STATUS_OK);
        cr_assert(!range_frame_next(&calls, &call) && calls.failed);
    }
}

Test(range_formats, replies) {
    const struct slice good[] = {REPLY("\0\4"),
                                 REPLY("\0\5D"),
                                 REPLY("\0\6D\3\4\4\1\7\1\2\6\2\3\5\4\4\0\7"),
                                 REPLY("\0\7DD"),
                                 REPLY("\0\10D"),
                                 REPLY("\0\11\1\5\0\0"),
                                 REPLY("\0\11\0\5\7\1k\6\2\1a\6\0\1v\3\1p\1b\7\1\2\0"),
                                 REPLY("\1\3\0"),
                                 REPLY("\1\3\1D"),
                                 REPLY("\2\0"),
                                 REPLY("\2\1D"),
                                 REPLY("\2\2DD"),
                                 REPLY("\3"),
                                 REPLY("\4\77"),
                                 REPLY("\5"),
                                 REPLY("\6"),
                                 REPLY("\7\1t"),
                                 REPLY("\10\1t"),
                                 REPLY("\11\1t")};
    const struct slice rows[] = {REPLY("\0\1\2\0\5\1v"), REPLY("\0\1\1\0\7"),
                                 REPLY("\0\2\1\1r\1\1k\5\1v\7"), REPLY("\0\2\0\1\1k\0\1v"),
                                 REPLY("\0\2\2\0")};
    const struct slice bad[] = {REPLY("\0\77"),
                                REPLY("\77"),
                                REPLY("\0\2\4\0"),
                                REPLY("\0\2\1\0\0"),
                                REPLY("\0\6D\3\4\1\1\7\10"),
                                REPLY("\0\11\2\5\0\0"),
                                REPLY("\0\11\0\5\0\1\1a\6\2\0\0\0"),
                                REPLY("\1\3\2D"),
                                REPLY("\2\3D"),
                                REPLY("\2\2\77D"),
                                REPLY("\2\2D\77"),
                                REPLY("\0\7\77D"),
                                REPLY("\0\6\77\3\4\0"),
                                REPLY("\0\5\77")};
    for (size_t i = 0; i < SOLO_COUNT(good); i++)
        expect_exactly(reads_reply, good[i]);
    for (size_t i = 0; i < SOLO_COUNT(rows); i++)
        cr_assert(reads_reply(rows[i]), "%zu", i);
    for (size_t i = 0; i < SOLO_COUNT(bad); i++)
        cr_assert(!reads_reply(expand(bad[i])), "%zu", i);
}

static bool reads_commands(struct slice body) {
    struct range_entry entry;
    return range_entry_decode(body, &entry) == STATUS_OK;
}

Test(range_formats, counts_are_taken_up_to_their_maximum) {
    const struct {
        reads_fn *reads;
        struct slice head, item;
        uint32_t max;
    } cases[] = {{reads_request, REQUEST("\1", "\0"), BYTES("\0"), RANGE_GET_KEYS_MAX},
                 {reads_request, REQUEST("\5", ""), BYTES("\1\1"), RANGE_REPLICAS_MAX},
                 {reads_reply, REPLY("\0\1"), BYTES("\0"), RANGE_GET_KEYS_MAX},
                 {reads_reply, REPLY("\0\2\0"), BYTES("\1k\1\0"), RANGE_SCAN_ROWS_MAX},
                 {reads_reply, REPLY("\0\6D\3\4"), BYTES("\1\1\1"), RANGE_REPLICAS_MAX},
                 {reads_reply, REPLY("\0\11\0\5\0"), BYTES("\1b\7\1\2\0"), RANGE_EVENTS_MAX},
                 {reads_commands, BYTES("\1"), BYTES("\1c"), RANGE_ENTRY_COMMANDS_MAX}};
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        cr_assert(cases[i].reads(repeat(cases[i].head, cases[i].max, cases[i].item)));
        cr_assert(!cases[i].reads(repeat(cases[i].head, cases[i].max + 1, cases[i].item)));
    }
}

static enum status check_entry(enum raft_entry_kind kind, struct slice bytes) {
    struct raft_entry entry = {.kind = kind, .payload = payload_copy(bytes)};
    struct buf why = {0};
    enum status status = range_entry_check(&entry, &why);
    cr_assert_eq(status == STATUS_OK, why.len == 0);
    payload_unref(entry.payload);
    buf_done(&why);
    return status;
}

Test(range_formats, entries) {
    const uint8_t unknown[][2] = {{3, 1}, {1, 0}, {1, RANGE_ENTRY_KIND_COUNT}};
    enum range_entry_kind kind;
    struct slice body;
    for (size_t i = 0; i < SOLO_COUNT(unknown); i++)
        cr_assert_eq(range_entry_open(slice_make(unknown[i], 2), &kind, &body), STATUS_UNSUPPORTED);
    for (uint32_t i = 0; i < 2; i++)
        cr_assert_eq(range_entry_open(slice_make("\1", i), &kind, &body), STATUS_CORRUPTION);
    expect_exactly(reads_commands, SLICE_LITERAL("\7\2\1a\1b"));
    cr_assert(!reads_commands(SLICE_LITERAL("\7\0")) && !reads_commands(SLICE_LITERAL("\7\1\0")));
    cr_assert_eq(check_entry(RAFT_ENTRY_NORMAL, SLICE_LITERAL("\1\1\7\1\1\177")),
                 STATUS_UNSUPPORTED);
    cr_assert_eq(check_entry(RAFT_ENTRY_CONF_CHANGE, SLICE_LITERAL("\177")), STATUS_CORRUPTION);
}

Test(range_formats, an_entry_has_the_rules_of_the_cluster_version_that_it_states) {
    enum range_entry_kind kind;
    struct slice body;
    struct buf out = {0};
    range_entry_begin(&out, RANGE_ENTRY_SPLIT, CLUSTER_VERSION_UNKNOWN);
    buf_append(&out, SLICE_LITERAL("body"));
    const struct slice entries[] = {SLICE_LITERAL("\1\2body"), SLICE_LITERAL("\2\2\10body"),
                                    SLICE_LITERAL("\2\2\11body"), SLICE_LITERAL("\2\2\12body")};
    cr_assert(slice_equal(solo_keep(&out), entries[3]));
    for (size_t i = 0; i < SOLO_COUNT(entries); i++) {
        cr_assert_eq(range_entry_open(entries[i], &kind, &body), STATUS_OK);
        cr_assert(kind == RANGE_ENTRY_SPLIT && slice_equal(body, SLICE_LITERAL("body")));
        const struct txn_rules rules = range_entry_rules(entries[i]);
        cr_assert(rules.unconfined == (i < 1) && rules.small_members == (i < 1));
        cr_assert(rules.journals_follow_deletions == (i < 2) && rules.charges_guards == (i < 3));
    }
    const uint8_t later[] = {2, RANGE_ENTRY_SPLIT, CLUSTER_VERSION_NEWEST + 1};
    cr_assert_eq(check_entry(RAFT_ENTRY_NORMAL, slice_make(later, 3)), STATUS_UNSUPPORTED);
    cr_assert_eq(check_entry(RAFT_ENTRY_NORMAL, slice_make(later, 2)), STATUS_CORRUPTION);
    cr_assert_eq(range_entry_open(SLICE_LITERAL("\2\2\7"), &kind, &body), STATUS_UNSUPPORTED);
}

Test(range_formats, timestamps_grow_within_an_entry) {
    const uint64_t cases[][3] = {{1, 2, 3}, {0, 2, 3}, {2, 2, 3}, {1, 3, 2}};
    struct slice command = solo_put("a", "1").command;
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        struct buf entry = {0};
        range_entry_begin(&entry, RANGE_ENTRY_COMMANDS, CLUSTER_VERSION_NEWEST);
        range_entry_begin_commands(&entry, 1, 3);
        for (int j = 0; j < 3; j++) {
            size_t at = range_entry_add(&entry, command);
            if (cases[i][j] > 0) txn_command_stamp(entry.data + at, command.len, cases[i][j]);
        }
        cr_assert_eq(check_entry(RAFT_ENTRY_NORMAL, solo_keep(&entry)),
                     i == 0 ? STATUS_OK : STATUS_CORRUPTION);
    }
}

static bool reads_safe_point(struct slice body) {
    struct buf why = {0};
    bool taken = range_safe_point_check(body, &why) == STATUS_OK;
    buf_done(&why);
    return taken;
}

static bool reads_maintenance(struct slice bytes) {
    struct range_maintenance request;
    struct buf again = {0};
    if (range_maintenance_decode(bytes, &request) != STATUS_OK) return false;
    range_maintenance_encode(&again, &request);
    cr_assert(slice_equal(solo_keep(&again), bytes));
    return true;
}

static struct slice with_keys(struct slice head, const char *first, const char *second) {
    struct buf out = buf_from_slice(head);
    encode_bytes(&out, slice_from_text(first));
    encode_bytes(&out, slice_from_text(second));
    return solo_keep(&out);
}

Test(range_formats, keys_of_safe_points_and_of_maintenance) {
    const char *too_long = solo_text('k', TXN_KEY_BYTES_MAX + 1);
    const struct {
        const char *first, *second;
        bool safe_point, maintenance;
    } cases[] = {{"", "", true, true},           {"a", "a", true, false},
                 {"b", "a", false, false},       {"", "a", false, true},
                 {"a", "", false, true},         {too_long, "z", false, false},
                 {"a", too_long, false, false},  {too_long + 1, "z", true, true},
                 {"a", too_long + 1, true, true}};
    for (size_t i = 0; i < SOLO_COUNT(cases); i++) {
        struct slice body =
            with_keys(SLICE_LITERAL("two timestamps.."), cases[i].first, cases[i].second);
        cr_assert_eq(reads_safe_point(body), cases[i].safe_point);
        cr_assert_eq(range_safe_point_alone(body), cases[i].safe_point && i > 0);
        cr_assert_eq(reads_maintenance(with_keys(SLICE_LITERAL("\6\0\0\0\1\0\0"), cases[i].first,
                                                 cases[i].second)),
                     cases[i].maintenance);
    }
    expect_exactly(reads_safe_point, SLICE_LITERAL("two timestamps..\1a\1b"));
}

static bool reads_checksum(struct slice bytes) {
    struct range_checksum result = {0};
    bool taken = range_checksum_decode(bytes, &result) == STATUS_OK;
    range_descriptor_done(&result.descriptor);
    return taken;
}

Test(range_formats, maintenance) {
    expect_exactly(reads_maintenance, SLICE_LITERAL("\1\2\3\4\5\6\1\1a\1b"));
    cr_assert(reads_maintenance(SLICE_LITERAL("\5\1\0\0\0\0\0\0\0\2\1\2")) &&
              !reads_maintenance(SLICE_LITERAL("\5\1\0\0\0\0\0\0\0\2\1\1")) &&
              !reads_maintenance(SLICE_LITERAL("\5\1\0\0\0\0\0\0\0\77\1")));
    cr_assert(!reads_maintenance(SLICE_LITERAL("\6\0\0\0\0\0\0\0\0")) &&
              !reads_maintenance(SLICE_LITERAL("\77\0\0\0\1\0\0\0\0")));
    for (uint32_t i = 0; i < 2; i++) {
        struct buf bytes = {0};
        range_maintenance_encode(&bytes, &(struct range_maintenance){RANGE_MAINTAIN_RECOVER,
                                                                     .floor = RANGE_FLOOR_MAX + i});
        cr_assert_eq(reads_maintenance(solo_keep(&bytes)), i == 0);
    }
    /* An erasure has an id, a prefix and a timestamp. */
    expect_exactly(reads_maintenance, SLICE_LITERAL("\13\0\1\0\0\0\0\1a\0\7"));
    cr_assert(!reads_maintenance(SLICE_LITERAL("\13\0\1\0\0\0\0\0\0\7")) &&
              !reads_maintenance(SLICE_LITERAL("\13\0\0\0\0\0\0\1a\0\7")));
    expect_exactly(reads_checksum, SLICE_LITERAL("\0"));
    expect_exactly(reads_checksum, SLICE_LITERAL("\3\1\2\3D"));
    cr_assert(!reads_checksum(expand(SLICE_LITERAL("\4\1\2\3D"))) &&
              !reads_checksum(SLICE_LITERAL("\3\1\2\3\77")));
}

/* The rows of leases have users' keys in their names, and a range may be cut at one. */
Test(range_formats, an_erasure_finds_its_prefix_in_reserved_keys) {
    const struct slice prefix = SLICE_LITERAL("customer/17/");
    struct range_descriptor descriptor = {.end = buf_from_slice(txn_reserved_prefix())};
    buf_append(&descriptor.end, SLICE_LITERAL("k12345678customer/17/name"));
    cr_assert(range_erasure_in_bounds(&descriptor, prefix));
    cr_assert_not(range_erasure_in_bounds(&descriptor, SLICE_LITERAL("customer/18/")));
    cr_assert(range_erasure_in_key(SLICE_LITERAL("customer/17/name"), prefix));
    cr_assert_not(range_erasure_in_key(SLICE_LITERAL("old/customer/17/name"), prefix));
    range_descriptor_done(&descriptor);
}

static bool reads_envelope(struct slice bytes) {
    struct buf frame = {0};
    struct decoder messages;
    struct range_raft_envelope envelope;
    struct range_removed_notice notice;
    range_raft_frame_begin(&frame);
    encode_u32(&frame, (uint32_t)bytes.len);
    buf_append(&frame, bytes);
    struct slice whole = solo_keep(&frame);
    if (range_raft_frame_open(whole, &messages) != STATUS_OK) return false;
    cr_assert(range_raft_frame_next(&messages, &envelope));
    range_raft_frame_begin(&frame);
    range_raft_frame_copy(&frame, &envelope);
    cr_assert(slice_equal(solo_keep(&frame), whole));
    if (!envelope.removed) return true;
    if (range_raft_frame_decode_removed(envelope.message, &notice) != STATUS_OK) return false;
    range_raft_frame_begin(&frame);
    range_raft_frame_add_removed(&frame, envelope.range_id, &notice);
    cr_assert(slice_equal(solo_keep(&frame), whole));
    range_descriptor_done(&notice.descriptor);
    return true;
}

Test(range_formats, raft_frames) {
    const struct slice bad[] = {BYTES("\0\0\0\1"), BYTES("\0\7\1\1"), BYTES("\0\7\0\101"),
                                BYTES("\5\1\0\0\4\6D")};
    struct decoder messages;
    struct range_removed_notice notice;
    expect_exactly(reads_envelope, SLICE_LITERAL("\0\7\0\1"));
    expect_exactly(reads_envelope, SLICE_LITERAL("\5\1\0\3\4\6D"));
    cr_assert(reads_envelope(SLICE_LITERAL("\5\2message")));
    for (size_t i = 0; i < SOLO_COUNT(bad); i++)
        cr_assert(!reads_envelope(expand(bad[i])), "%zu", i);
    cr_assert_eq(range_raft_frame_open(SLICE_EMPTY, &messages), STATUS_CORRUPTION);
    cr_assert_eq(range_raft_frame_open(SLICE_LITERAL("\2"), &messages), STATUS_UNSUPPORTED);
    cr_assert_eq(range_raft_frame_decode_removed(expand(SLICE_LITERAL("\1\3\4\6D")), &notice),
                 STATUS_CORRUPTION);
}
