/* Commands and records: every field comes back, every limit holds, older formats are read. */
#include "placement/state/state.h"
#include "tests/placement/harness/tables.h"

#define U64 "\1\0\0\0\0\0\0\0"
#define UUID "0123456789abcdef"
#define UUID_2 "fedcba9876543210"
#define OVER_U32 "\x81\x80\x80\x80\x10"
#define COMMAND(kind_, ...) \
    { .kind = PLACEMENT_##kind_, __VA_ARGS__ }
#define REGISTRATION(...) \
    COMMAND(REGISTER, .registration = {.incarnation = 1, .range_version = 1, __VA_ARGS__})
#define MEMBER_SET(...) COMMAND(MEMBER, .member = {.change = PLACEMENT_MEMBER_SET, __VA_ARGS__})

static struct buf bytes, list;
static struct placement_state state;

static void teardown(void) {
    buf_done(&bytes);
    buf_done(&list);
    placement_state_done(&state);
}

TestSuite(placement_formats, .fini = teardown);

/* What is accepted must give the same bytes again. */
static bool is_accepted(struct placement_command command) {
    struct buf again = {0};
    buf_clear(&bytes);
    placement_command_encode(&bytes, &command);
    enum status status = placement_command_decode(slice_from_buf(&bytes), &command);
    if (status == STATUS_CORRUPTION) return false;
    cr_assert_eq(status, STATUS_OK);
    placement_command_encode(&again, &command);
    cr_assert(slice_equal(slice_from_buf(&again), slice_from_buf(&bytes)));
    buf_done(&again);
    return true;
}

Test(placement_formats, a_command_may_reach_each_limit_and_pass_none) {
    for (uint32_t over = 0; over <= 1; over++) {
        const uint32_t one = 1 - over;
        const struct slice at = TEXT("a:1"), key = letters(PLACEMENT_KEY_BYTES_MAX + over),
                           name = letters(PLACEMENT_NAME_BYTES_MAX + over),
                           labels = letters(PLACEMENT_LABELS_BYTES_MAX + over),
                           address = letters(PLACEMENT_ADDRESS_BYTES_MAX + over),
                           setting = letters(PLACEMENT_SETTING_BYTES_MAX + over);
        buf_clear(&list);
        encode_bytes(&list, key);
        const struct placement_command commands[] = {
            COMMAND(FORM, .form = {one, 1, 1}),
            COMMAND(FORM, .form = {7, one, 1}),
            COMMAND(FORM, .form = {7, 3, 3 - over}),
            COMMAND(FORM, .form = {7, PLACEMENT_REPLICAS_MAX + over, 99}),
            COMMAND(FORM, .form = {7, 1, PLACEMENT_NODES_MAX + over}),
            COMMAND(FORM, .form = {7, 1, 1, 1, slice_from_buf(&list)}),
            COMMAND(FORM, .form = {7, 1, 1, 2, over ? TEXT("\1a\1a") : TEXT("\1a\1b")}),
            COMMAND(
                REGISTER,
                .registration = {.incarnation = one, .range_version = UINT32_MAX, .address = at}),
            COMMAND(REGISTER,
                    .registration = {.incarnation = 1, .range_version = one, .address = at}),
            REGISTRATION(.address = letters(one), .cluster_id = 2, .node_id = 3,
                         .synced_sequence = 4),
            REGISTRATION(.address = address),
            REGISTRATION(.address = at, .version = letters(PLACEMENT_VERSION_BYTES_MAX + over)),
            REGISTRATION(.address = at, .name = name),
            REGISTRATION(.address = at, .labels = labels),
            COMMAND(BIRTH, .birth = {2, over ? TEXT("\1\1") : TEXT("\1\2")}),
            COMMAND(SYNCED, .synced = {2, over ? TEXT("\1x\1y") : TEXT("\1x\2y")}),
            COMMAND(CONFIRM, .confirm = {one, 1, TEXT("\1")}),
            COMMAND(CONFIRM, .confirm = {1, 1, over ? TEXT("\0") : TEXT("\1")}),
            COMMAND(RANGE_IDS, .range_id_count = one),
            COMMAND(RANGE_IDS, .range_id_count = PLACEMENT_RANGE_IDS_BATCH + over),
            COMMAND(NODE_SET, .node = {one, PLACEMENT_NODE_NAME}),
            COMMAND(NODE_SET, .node = {1, PLACEMENT_NODE_NAME - over}),
            COMMAND(NODE_SET, .node = {1, PLACEMENT_NODE_WEIGHT + over}),
            COMMAND(NODE_SET, .node = {1, PLACEMENT_NODE_WEIGHT,
                                       .weight_millis = PLACEMENT_WEIGHT_MILLIS_MIN - over}),
            COMMAND(NODE_SET, .node = {1, PLACEMENT_NODE_WEIGHT,
                                       .weight_millis = PLACEMENT_WEIGHT_MILLIS_MAX + over}),
            COMMAND(ISOLATE, .isolation = {letters(one), true}),
            COMMAND(ISOLATE, .isolation = {key}),
            COMMAND(CERTIFICATE, .certificate.issued_s = one),
            COMMAND(ISOLATE, .isolation = {over ? TEXT("\xff") : TEXT("\xfe")}),
            COMMAND(NODE_SET,
                    .node = {1, PLACEMENT_NODE_STATE, .state = PLACEMENT_NODE_GONE + over}),
            COMMAND(NODE_SET, .node = {1, PLACEMENT_NODE_NAME, name}),
            COMMAND(NODE_SET, .node = {1, PLACEMENT_NODE_LABELS, labels}),
            COMMAND(SETTING_SET, .setting = {letters(one)}),
            COMMAND(SETTING_SET, .setting = {setting}),
            COMMAND(SETTING_SET, .setting = {at, setting}),
            COMMAND(RULE_SET, .rule.start = key),
            COMMAND(RULE_SET, .rule.end = key),
            COMMAND(RULE_SET, .rule = {letters(1), letters(2 - over)}),
            COMMAND(RULE_SET, .rule.replicas = PLACEMENT_REPLICAS_MAX + over),
            COMMAND(RULE_SET, .rule.spread_over = labels),
            COMMAND(RULE_SET, .rule.replicas_in = labels),
            COMMAND(RULE_SET, .rule.leader_in = labels),
            MEMBER_SET(.address = address, .command_version = 4),
            MEMBER_SET(.name = letters(PLACEMENT_MEMBER_NAME_BYTES_MAX + over)),
            MEMBER_SET(.id_floor = UINT32_MAX - one),
            MEMBER_SET(.founder = true, .id_floor = 3, .member_id = one),
            MEMBER_SET(.founder = true, .id_floor = 3, .member_id = 3 + over),
            COMMAND(MEMBER, .member = {PLACEMENT_MEMBER_ERASE + over, 1}),
            COMMAND(MEMBER, .member = {PLACEMENT_MEMBER_ERASE, one}),
            COMMAND(MEMBER,
                    .member = {PLACEMENT_MEMBER_LEAVE, 1, .fate = PLACEMENT_MEMBER_FORCED + over}),
        };
        for (size_t i = 0; i < COUNT(commands); i++)
            cr_assert_eq(is_accepted(commands[i]), !over, "command %zu", i);
    }
}

Test(placement_formats, lists_in_commands_are_bounded) {
    for (uint32_t over = 0; over <= 1; over++) {
        uint32_t nodes = PLACEMENT_NODES_MAX + over, keys = PLACEMENT_INITIAL_RANGES_MAX - 1 + over;
        buf_clear(&list);
        for (uint32_t i = 1; i <= nodes; i++)
            encode_varint(&list, i);
        cr_assert_eq(is_accepted((struct placement_command)COMMAND(
                         BIRTH, .birth = {nodes, slice_from_buf(&list)})),
                     !over);
        for (uint32_t i = 1; i <= nodes; i++)
            encode_varint(&list, nodes + i);
        cr_assert_eq(is_accepted((struct placement_command)COMMAND(
                         SYNCED, .synced = {nodes, slice_from_buf(&list)})),
                     !over);
        buf_clear(&list);
        for (uint32_t i = 0; i < keys; i++)
            buf_printf(&list, "\4%04x", i);
        cr_assert_eq(is_accepted((struct placement_command)COMMAND(
                         FORM, .form = {7, 1, 1, keys, slice_from_buf(&list)})),
                     !over);
    }
}

Test(placement_formats, registrations_of_older_programs_are_read) {
#define BODY "\2" U64 "\5" UUID U64 "\1a\1v"
    struct placement_command command;
    cr_assert_eq(placement_command_decode(TEXT("\1" BODY), &command), STATUS_OK);
    cr_assert(command.registration.synced_sequence == 0 && command.registration.range_version == 1);
    cr_assert_eq(placement_command_decode(TEXT("\2" BODY "\7"), &command), STATUS_UNSUPPORTED);
    cr_assert_eq(placement_command_decode(TEXT("\0" BODY), &command), STATUS_CORRUPTION);
    cr_assert_eq(placement_command_decode(TEXT("\3" BODY "\7" OVER_U32), &command),
                 STATUS_CORRUPTION);
}

Test(placement_formats, a_descriptor_is_checked_in_every_field) {
    struct placement_descriptor bad[14],
        good = {.range_id = 1, .epoch = {2, 3}, .next_replica_id = PLACEMENT_REPLICAS_MAX + 1};
    for (uint64_t id = 1; id <= PLACEMENT_REPLICAS_MAX; id++)
        good.replicas[good.replica_count++] =
            (struct placement_replica){id, id + 20, PLACEMENT_LEARNER};
    good.start = buf_from_slice(letters(PLACEMENT_KEY_BYTES_MAX + 1));
    good.end = buf_from_slice(letters(PLACEMENT_KEY_BYTES_MAX + 1));
    good.start.len = good.end.len = PLACEMENT_KEY_BYTES_MAX;
    good.end.data[0]++;
    for (size_t i = 0; i < COUNT(bad); i++)
        bad[i] = good;
    bad[0].range_id = 0;
    bad[1].epoch.conf_version = 0;
    bad[2].epoch.span_version = 0;
    bad[3].start.len++;
    bad[4].end.len++;
    bad[5].end = good.start;
    bad[6].replica_count = 0;
    bad[7].next_replica_id--;
    bad[8].replicas[9].replica_id = 0;
    bad[9].replicas[9].node_id = 0;
    bad[10].replicas[9].role = 0;
    bad[11].replicas[9].replica_id = 1;
    bad[12].replicas[9].node_id = 21;
    bad[13].replicas[9].role = PLACEMENT_VOTER_INCOMING;
    for (size_t i = 0; i <= COUNT(bad); i++) {
        const struct placement_descriptor *descriptor = i < COUNT(bad) ? &bad[i] : &good;
        struct placement_descriptor read = {0};
        cr_assert_eq(placement_descriptor_valid(descriptor), descriptor == &good, "%zu", i);
        buf_clear(&bytes);
        placement_descriptor_encode(&bytes, descriptor);
        struct decoder in = decoder_make(slice_from_buf(&bytes));
        cr_assert_eq(placement_descriptor_decode(&in, &read) == STATUS_OK, descriptor == &good);
        cr_assert_eq(read.epoch.span_version, descriptor == &good ? 3 : 0);
        placement_descriptor_done(&read);
    }
    placement_descriptor_done(&good);
}

/* ---- records, byte by byte as state_records.c lays them out ---- */

struct record {
    struct slice key, value;
};

#define RECORD(kind, value) \
    { TEXT("\0p" kind), TEXT(value) }
/* Replication factor, birth nodes, split keys, born, next node id, next range id. */
#define SMALL(counts, range_version) RECORD("s", "\2" U64 counts U64 "\1" range_version)
#define UNBORN SMALL("\1\1\0\0\3\1", "\1")
#define NODE(version, id, uuid, rest) RECORD("n", version id uuid U64 "\1a\1v" rest)
#define NODE_1 NODE("\3", "\1", UUID, "\0\1")
#define BORN SMALL("\1\1\0\1\3\3", "\1"), NODE_1
#define RANGE(confirmed, id, span, node) RECORD("r", "\1" confirmed id span "\1\1\2\1\1" node "\1")
#define MEMBER(id, name) id UUID "\4\0\1a" name
#define RULE(span, replicas) span replicas "\0\0\0"

static enum status restore(const struct record records[4]) {
    buf_assign(&bytes, TEXT("\1"));
    for (size_t i = 0; i < 4 && records[i].key.len; i++) {
        encode_bytes(&bytes, records[i].key);
        encode_bytes(&bytes, records[i].value);
    }
    placement_state_done(&state);
    placement_state_init(&state);
    return placement_state_restore(&state, slice_from_buf(&bytes));
}

Test(placement_formats, records_of_all_versions_are_read) {
    const struct record good[][4] = {
        {RECORD("s", "\1" U64 "\1\1\0\0\3\1" U64 "\1"), NODE("\1", "\1", UUID, "")},
        {SMALL("\1\1\2\0\3\1", "\1"), RECORD("k", "\1\1a\1b")},
        {SMALL("\1\1\0\0\3\1", "\2"), NODE("\4", "\1", UUID, "\0\1\3\0\0\0\0")},
        {BORN, RANGE("\1", "\1", "\0\1m", "\1"), RANGE("\0", "\2", "\1m\0", "\1")},
        {RECORD("m", "\1\3\2" MEMBER("\1", "\0") MEMBER("\2", "\1n"))},
        {RECORD("o", "\1\4\1\1k\1v\2" RULE("\0\1m", "\1") RULE("\1m\0", "\3"))},
        {UNBORN, NODE_1, NODE("\1", "\2", UUID_2, "")},
    };
    for (size_t i = 0; i < COUNT(good); i++) {
        cr_assert_eq(restore(good[i]), STATUS_OK, "state %zu", i);
        placement_state_check(&state);
    }
    cr_assert(state.nodes[1].synced_sequence == 0 && state.nodes[1].range_version == 1);
    placement_state_done(&state);
    placement_state_init(&state);
    cr_assert_eq(placement_state_restore(&state, slice_make(bytes.data, bytes.len - 1)),
                 STATUS_CORRUPTION);
}

Test(placement_formats, a_node_record_that_no_release_wrote_is_refused) {
    cr_assert_eq(restore((struct record[4]){UNBORN, NODE("\2", "\1", UUID, "\7")}),
                 STATUS_UNSUPPORTED);
}

Test(placement_formats, a_record_with_one_fault_is_refused) {
    const struct record bad[][4] = {
        {{TEXT("\0qk"), TEXT("\1")}},
        {RECORD("x", "\1")},
        {RECORD("k", "\0")},
        {RECORD("k", "\2")},
        {SMALL("\1\1\0\0\3\1", "\0")},
        {SMALL("\1\1\0\0\3\1", OVER_U32)},
        {SMALL("\1\1\0\0\3\1", "\1x")},
        {SMALL("\1\1\0\0\0\1", "\1")},
        {SMALL("\x11\1\0\0\3\1", "\1")},
        {UNBORN, NODE("\3", "\1", UUID, "\0\1x")},
        {UNBORN, NODE("\4", "\1", UUID, "\0\1\4\0\0\0\0")},
        {BORN, RANGE("\2", "\1", "\0\0", "\1")},
        {BORN, RANGE("\0", "\1", "\0\0", "\1\1")},
        {UNBORN, RECORD("r", "\1\0\1\0\0\1\1\2\x7f")},
        {RECORD("m", "\1\3\0x")},
        {RECORD("m", "\1\3\1" MEMBER("\3", "\0"))},
        {RECORD("m", "\1\3\2" MEMBER("\1", "\0") MEMBER("\1", "\0"))},
        {RECORD("m", "\1\3\1" MEMBER("\1", "\1\0"))},
        {RECORD("m", "\1\3\1" MEMBER("\1", "\x41" UUID UUID UUID UUID "x"))},
        {RECORD("o", "\1\3\0\0")},
        {RECORD("o", "\1\x7f\0\0")},
        {RECORD("o", "\1\4\0\0x")},
        {RECORD("o", "\1\4\1\0\1v\0")},
        {RECORD("o", "\1\4\1\1k\0\0")},
        {RECORD("o", "\1\4\2\1k\1v\1k\1w\0")},
        {RECORD("o", "\1\4\0\1" RULE("\0\0", "\0"))},
        {RECORD("o", "\1\4\0\1" RULE("\0\0", "\x11"))},
        {RECORD("o", "\1\4\0\2" RULE("\0\0", "\1") RULE("\0\0", "\3"))},
        {RECORD("o", "\1\4\0\2" RULE("\0\0", "\1") RULE("\1m\0", "\3"))},
    };
    for (size_t i = 0; i < COUNT(bad); i++)
        cr_assert_eq(restore(bad[i]), STATUS_CORRUPTION, "state %zu", i);
    buf_printf(&list, "\1\x7f%c", PLACEMENT_MEMBER_RECORDS_MAX + 1);
    for (uint8_t id = 1; id <= PLACEMENT_MEMBER_RECORDS_MAX + 1; id++) {
        encode_u8(&list, id);
        buf_append(&list, TEXT(MEMBER("", "\0")));
    }
    cr_assert_eq(restore((struct record[4]){{TEXT("\0pm"), slice_from_buf(&list)}}),
                 STATUS_CORRUPTION);
}

Test(placement_formats, records_that_do_not_fit_together_are_refused) {
    const struct record bad[][4] = {
        {SMALL("\1\1\2\0\3\1", "\1"), RECORD("k", "\1\1a\1a")},
        {UNBORN, RECORD("k", "\1\1a")},
        {RECORD("s", "\2\0\0\0\0\0\0\0\0\1\1\0\0\3\1" U64 "\1\1"), NODE_1},
        {UNBORN, NODE("\3", "\3", UUID, "\0\1")},
        {UNBORN, NODE_1, NODE("\3", "\1", UUID_2, "\0\1")},
        {UNBORN, NODE_1, NODE("\3", "\2", UUID, "\0\1")},
        {SMALL("\1\1\0\0\3\1", "\2"), NODE_1},
        {BORN},
        {SMALL("\1\1\0\1\3\1", "\1"), NODE_1, RANGE("\0", "\1", "\0\0", "\1")},
        {BORN, RANGE("\0", "\2", "\0\0", "\1")},
        {BORN, RANGE("\0", "\1", "\1a\0", "\1")},
        {BORN, RANGE("\0", "\1", "\0\1m", "\1")},
        {BORN, RANGE("\0", "\1", "\0\0", "\2")},
    };
    for (size_t i = 0; i < COUNT(bad); i++)
        cr_assert_eq(restore(bad[i]), STATUS_CORRUPTION, "state %zu", i);
}

/* Members with older programs get it in snapshots. */
Test(placement_formats, a_plain_state_is_written_in_the_old_format) {
    const struct record plain[4] = {UNBORN, NODE_1};
    cr_assert_eq(restore(plain), STATUS_OK);
    placement_state_snapshot(&state, &list);
    struct decoder in = decoder_make(slice_from_buf(&list));
    cr_assert_eq(decode_u8(&in), 1);
    for (size_t i = 0; i < 2; i++) {
        cr_assert(slice_has_prefix(decode_bytes(&in), plain[i].key));
        cr_assert(slice_equal(decode_bytes(&in), plain[i].value));
    }
    cr_assert(decoder_finished(&in));
}

Test(placement_formats, only_what_people_set_needs_the_newer_version) {
    for (enum placement_command_kind kind = PLACEMENT_FORM; kind <= PLACEMENT_RULE_SET; kind++)
        cr_assert_eq(placement_command_version(&(struct placement_command){.kind = kind}) >
                         PLACEMENT_COMMAND_VERSION_FIRST,
                     kind >= PLACEMENT_NODE_SET);
}

Test(placement_formats, a_grant_of_forcing_needs_cluster_version_9) {
    struct placement_command grant = {.kind = PLACEMENT_ACCESS,
                                      .access = {ACCESS_ROLE_GRANT, .permissions = ACCESS_LEDGER}};
    cr_assert_eq(placement_command_version(&grant), PLACEMENT_COMMAND_VERSION_OF(8));
    grant.access.permissions |= ACCESS_LEDGER_FORCE;
    cr_assert_eq(placement_command_version(&grant), PLACEMENT_COMMAND_VERSION_OF(9));
}
