/* Parts, locks, outcomes and records as bytes: what is read back, and what is refused. */
#include "tests/txn/harness.h"
#include "txn/participant/phases.h"
#include "txn/request_record.h"
#include "txn/status_probe.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static struct arena arena;
static struct buf bytes, other;
static struct txn_command decoded;
static struct txn_outcome outcome;
static struct txn_lock lock;

static void tear_down(void) {
    arena_done(&arena);
    buf_done(&bytes);
    buf_done(&other);
}

TestSuite(txn_formats, .fini = tear_down);

static enum status read_command(struct slice input) {
    uint64_t commit_ts = 1;
    enum status status = txn_command_decode(input, &arena, &decoded);
    cr_assert_eq(txn_command_walk(input, &commit_ts), status);
    cr_assert(status != STATUS_OK || commit_ts == decoded.commit_ts);
    return status;
}

static enum status read_outcome(struct slice input) {
    struct decoder in = decoder_make(input);
    enum status status = txn_outcome_decode(&in, &arena, &outcome);
    if (status == STATUS_OK && decoder_left(&in) > 0) status = STATUS_CORRUPTION;
    cr_assert_eq(txn_outcome_is_sound(input), status == STATUS_OK);
    return status;
}

static enum status read_lock_row(struct slice input) {
    return txn_lock_decode_row(input, &lock);
}

static enum status read_record(struct slice input) {
    return txn_request_record_decode(input, &arena, &(struct txn_request_record){0});
}

static enum status read_prewritten(struct slice input) {
    return txn_prewritten_decode(input, &arena, &(struct txn_prewritten){0});
}

static void expect_whole_only(enum status (*read)(struct slice)) {
    buf_append_byte(&bytes, 0);
    cr_assert_eq(read(slice_from_buf(&bytes)), STATUS_CORRUPTION);
    bytes.len--;
    for (size_t len = 0; len <= bytes.len; len++)
        cr_assert_eq(read(slice_make(bytes.data, len)),
                     len < bytes.len ? STATUS_CORRUPTION : STATUS_OK);
}

static enum status round_trip(struct txn_command command) {
    buf_clear(&bytes);
    txn_command_encode(&bytes, &command);
    cr_assert_eq(txn_command_encoded_bytes(&command), bytes.len);
    return read_command(slice_from_buf(&bytes));
}

static struct txn_part sound_part(enum txn_phase phase) {
    return (struct txn_part){.phase = phase,
                             .id = {{1, [15] = 2}},
                             .age = 128,
                             .anchor = text("a"),
                             .key = text("a"),
                             .from = text("f"),
                             .fingerprint = 4,
                             .other_count = 2,
                             .others = text("\1x\1y"),
                             .number_count = 2,
                             .numbers = text("\2\1"),
                             .commit_ts = 300,
                             .inserts = true,
                             .alive_ts = 70000,
                             .expired = true};
}

Test(txn_formats, parts_of_every_phase_are_read_back) {
    struct build build;
    build_begin(&build, "id");
    build_guard(&build, TXN_GUARD_ANCHOR, "a");
    build_add(&build, "b", -64, -65, 64);
    for (unsigned i = 0; i <= TXN_PUSH; i++) {
        struct txn_part part = sound_part(i == 0 ? TXN_PREWRITE : i);
        if (i == 0) part.key = text("b");
        part.budgeted = i % 2;
        build.command.part = &part;
        cr_assert_eq(round_trip(build.command), STATUS_OK);
        expect_whole_only(read_command);
        cr_assert_eq(decoded.part->budgeted, part.budgeted);
        buf_clear(&other);
        txn_command_encode(&other, &decoded);
        cr_assert(slice_equal(slice_from_buf(&bytes), slice_from_buf(&other)));
    }
}

Test(txn_formats, only_commits_and_forget_are_early) {
    for (unsigned i = 0; i < 4 * TXN_PUSH; i++) {
        struct txn_part part = sound_part((enum txn_phase)(TXN_PREWRITE + i / 4));
        bool at_anchor = i & 2;
        part.early = true;
        part.commit_ts = i & 1;
        part.key = at_anchor ? part.anchor : text("elsewhere");
        bool sound = part.phase == TXN_FORGET ||
                     (part.commit_ts > 0 && part.phase == (at_anchor ? TXN_FINISH : TXN_RELEASE));
        cr_assert_eq(round_trip((struct txn_command){.part = &part}),
                     sound ? STATUS_OK : STATUS_CORRUPTION, "%u", i);
        if (!sound) continue;
        cr_assert(decoded.part->early && decoded.part->phase == part.phase);
        expect_whole_only(read_command);
    }
}

Test(txn_formats, only_the_plain_end_of_a_commit_is_unmarked) {
    for (unsigned i = 0; i < 4 * TXN_PUSH; i++) {
        struct txn_part part = sound_part((enum txn_phase)(TXN_PREWRITE + i / 4));
        part.unmarked = true;
        part.early = i & 2;
        part.commit_ts = i & 1;
        bool sound = !part.early && (part.phase == TXN_FORGET ||
                                     (part.commit_ts > 0 && part.phase == TXN_RELEASE));
        cr_assert_eq(round_trip((struct txn_command){.part = &part}),
                     sound ? STATUS_OK : STATUS_CORRUPTION, "%u", i);
        if (sound) cr_assert(decoded.part->unmarked && decoded.part->phase == part.phase);
    }
}

Test(txn_formats, heartbeats_name_an_id_and_an_anchor_each) {
    struct txn_part part = sound_part(TXN_HEARTBEATS);
    cr_assert_eq(round_trip((struct txn_command){.part = &part}), STATUS_CORRUPTION, "no ids");
    part.others = text("\x11-sixteen--bytes-x\x12-sixteen--bytes-yz");
    for (part.other_count = 0; part.other_count <= 3; part.other_count++)
        cr_assert_eq(round_trip((struct txn_command){.part = &part}),
                     part.other_count == 2 ? STATUS_OK : STATUS_CORRUPTION);
    part.other_count = 2;
    cr_assert_eq(round_trip((struct txn_command){.part = &part}), STATUS_OK);
    cr_assert(slice_equal(decoded.part->others, part.others));
    expect_whole_only(read_command);
}

Test(txn_formats, parts_that_no_router_sends_are_refused) {
    struct txn_part parts[14];
    for (size_t i = 0; i < COUNT(parts); i++)
        parts[i] = sound_part(i < 10 ? TXN_PREWRITE : i < 13 ? TXN_FINISH : TXN_RELEASE);
    txn_outcome_encode(&other, &(struct txn_outcome){.result = TXN_LOCKED});
    parts[0].anchor = parts[1].key = parts[13].from = SLICE_EMPTY;
    parts[2] = (struct txn_part){.phase = TXN_PREWRITE, .anchor = text("a"), .key = text("a")};
    parts[3].other_count = 3;
    parts[4].others = SLICE_LITERAL("\1x\0");
    parts[5].others = text("\1x\1y\1z");
    parts[6].numbers = text("\1\3");
    parts[7].number_count = 1;
    parts[8].number_count = 3;
    parts[9].phase = TXN_HEARTBEATS + 1;
    parts[10].key = text("b");
    parts[11].outcome = text("\1");
    parts[12].outcome = slice_from_buf(&other);
    for (size_t i = 0; i < COUNT(parts); i++)
        cr_assert_eq(round_trip((struct txn_command){.part = &parts[i]}), STATUS_CORRUPTION, "%zu",
                     i);
    for (size_t finishes = 0; finishes < 2; finishes++) {
        parts[0] = sound_part(finishes ? TXN_FINISH : TXN_PUSH);
        cr_assert_eq(round_trip((struct txn_command){.part = parts}), STATUS_OK);
        bytes.data[bytes.len - 4 - finishes] = 2; /* its flag */
        cr_assert_eq(read_command(slice_from_buf(&bytes)), STATUS_CORRUPTION);
    }
}

Test(txn_formats, counts_and_kinds_are_checked_at_their_bounds) {
    enum { MOST = TXN_COMMAND_PARTS_MAX };
    static struct txn_guard guards[MOST + 2];
    static struct txn_op ops[MOST + 2];
    static const uint32_t counts[][2] = {
        {MOST + 1, 0}, {MOST + 1, MOST}, {MOST + 2, 0}, {0, MOST + 1}};
    cr_assert_eq(round_trip((struct txn_command){.op_count = 1, .ops = ops}), STATUS_CORRUPTION);
    cr_assert_eq(round_trip((struct txn_command){.guard_count = 1, .guards = guards}),
                 STATUS_CORRUPTION);
    for (size_t i = 0; i < COUNT(ops); i++) {
        guards[i].kind = TXN_GUARD_EXISTS;
        ops[i].kind = TXN_OP_DELETE;
    }
    for (size_t i = 0; i < COUNT(counts); i++)
        cr_assert_eq(round_trip((struct txn_command){.guard_count = counts[i][0],
                                                     .op_count = counts[i][1],
                                                     .guards = guards,
                                                     .ops = ops}),
                     i < 2 ? STATUS_OK : STATUS_CORRUPTION);
}

Test(txn_formats, every_key_and_value_of_a_command_has_its_limit) {
    static uint8_t large[TXN_VALUE_BYTES_MAX + 1] = "z";
    struct txn_part part = sound_part(TXN_RELEASE);
    struct build build;
    build_begin(&build, "");
    build_equals(&build, "a", "");
    build_unchanged(&build, "a", "b", 0);
    build_insert(&build, "a", "");
    build_add(&build, "a", 0, 3, 3);
    build.command.part = &part;
    const struct {
        struct slice *field;
        size_t most;
    } limits[] = {{&part.anchor, TXN_KEY_BYTES_MAX},
                  {&part.key, TXN_KEY_BYTES_MAX},
                  {&part.from, TXN_BOUND_BYTES_MAX},
                  {&build.guards[0].key, TXN_KEY_BYTES_MAX},
                  {&build.guards[0].value, TXN_VALUE_BYTES_MAX},
                  {&build.guards[1].end, TXN_KEY_BYTES_MAX},
                  {&build.ops[0].value, TXN_VALUE_BYTES_MAX},
                  {&build.command.request_id, TXN_REQUEST_ID_BYTES_MAX}};
    for (size_t i = 0; i < COUNT(limits); i++) {
        *limits[i].field = slice_make(large, limits[i].most + 1);
        cr_assert_eq(txn_command_check(&build.command, &other), STATUS_TOO_LARGE, "%zu", i);
        limits[i].field->len--;
        cr_assert_eq(txn_command_check(&build.command, &other), STATUS_OK, "%zu", i);
    }
    build_guard(&build, TXN_GUARD_ANCHOR, "a");
    cr_assert_eq(txn_command_check(&build.command, &other), STATUS_INVALID);
    part.phase = TXN_PREWRITE;
    cr_assert_eq(txn_command_check(&(struct txn_command){.part = &part}, &other), STATUS_INVALID);
}

Test(txn_formats, span_reaches_to_the_end_of_an_interval) {
    struct build build;
    struct slice first, last;
    build_begin(&build, "");
    build_unchanged(&build, "c", "x", 0);
    build_guard(&build, TXN_GUARD_EXISTS, "b");
    txn_command_span(&build.command, &first, &last);
    cr_assert(slice_equal(first, text("b")) && slice_equal(last, text("x")));
}

/* Another command must not be told an outcome that is not its own. */
Test(txn_formats, only_a_probe_is_taken_for_one) {
    struct txn_status_probe probes[11];
    for (size_t i = 0; i < COUNT(probes); i++)
        txn_status_probe_init(&probes[i], text("id"), text("a"), i > 0);
    probes[2].command.part = &(struct txn_part){0};
    probes[3].command.guard_count = 1;
    probes[4].command.op_count = 0;
    probes[5].guards[0].kind = TXN_GUARD_ABSENT;
    probes[6].guards[1].kind = TXN_GUARD_EXISTS;
    probes[7].guards[0].key = probes[8].guards[1].key = probes[9].op.value = text("b");
    probes[10].op.kind = TXN_OP_PUT;
    for (size_t i = 0; i < COUNT(probes); i++)
        cr_assert_eq(txn_is_status_probe(&probes[i].command), i < 2, "%zu", i);
}

Test(txn_formats, outcomes_are_checked_at_their_bounds) {
    static txn_amount numbers[TXN_COMMAND_PARTS_MAX + 1];
    txn_outcome_encode(&bytes, &(struct txn_outcome){.result = TXN_ALIVE,
                                                     .replayed = true,
                                                     .other_attempt = true,
                                                     .number_count = 2,
                                                     .numbers = numbers,
                                                     .detail = text("d")});
    expect_whole_only(read_outcome);
    cr_assert(outcome.other_attempt && slice_equal(outcome.detail, text("d")));
    cr_assert_eq(read_outcome(SLICE_LITERAL("\0\10\0\0\0\0")), STATUS_CORRUPTION, "a flag");
    cr_assert_eq(read_outcome(SLICE_LITERAL("\0\2\0\0\0\0\0")), STATUS_CORRUPTION, "no detail");
    for (uint32_t i = 0; i < 3; i++) {
        buf_clear(&bytes);
        txn_outcome_encode(&bytes,
                           &(struct txn_outcome){.index = TXN_ATTEMPT_PARTS_MAX - (i != 1),
                                                 .number_count = TXN_COMMAND_PARTS_MAX + (i == 2),
                                                 .numbers = numbers});
        cr_assert_eq(read_outcome(slice_from_buf(&bytes)), i == 0 ? STATUS_OK : STATUS_CORRUPTION);
    }
}

Test(txn_formats, locks_need_a_kind_and_their_keys) {
    const struct txn_lock sound = {.key = text("k"),
                                   .kind = TXN_LOCK_ADDED,
                                   .anchor = text("a"),
                                   .part = text("p"),
                                   .delta = 1,
                                   .minimum = -2,
                                   .maximum = 3};
    struct txn_lock locks[] = {sound, sound, sound, sound, sound};
    txn_lock_encode_row(&bytes, &sound);
    expect_whole_only(read_lock_row);
    cr_assert(lock.delta == 1 && lock.minimum == -2 && lock.maximum == 3);
    locks[0].key = locks[1].anchor = locks[2].part = SLICE_EMPTY;
    locks[3].kind = 0;
    locks[4].kind = TXN_LOCK_CLEAR + 1;
    for (size_t i = 0; i < COUNT(locks); i++) {
        buf_clear(&bytes);
        buf_clear(&other);
        txn_lock_encode_row(&bytes, &locks[i]);
        txn_lock_encode(&other, &locks[i]);
        cr_assert_eq(read_lock_row(slice_from_buf(&bytes)) == STATUS_OK, i == 0);
        cr_assert_eq(txn_lock_decode(slice_from_buf(&other), &lock) == STATUS_OK, i >= 3);
    }
}

Test(txn_formats, damaged_records_are_refused) {
    const struct txn_part part = sound_part(TXN_PREWRITE);
    struct slice found;
    txn_request_record_encode(&bytes, &(struct txn_request_record){0});
    expect_whole_only(read_record);
    bytes.data[17] = TXN_REFUSED_PROTECTED + 1;
    cr_assert_eq(read_record(slice_from_buf(&bytes)), STATUS_CORRUPTION);
    bytes.data[0] = 4;
    cr_assert_eq(read_record(slice_from_buf(&bytes)), STATUS_UNSUPPORTED);
    buf_clear(&bytes);
    txn_prewritten_encode(&bytes, &(struct txn_command){.part = &part}, &outcome);
    expect_whole_only(read_prewritten);
    bytes.data[4] = TXN_REFUSED_PROTECTED + 1;
    cr_assert_eq(read_prewritten(slice_from_buf(&bytes)), STATUS_CORRUPTION);
    cr_assert_eq(txn_request_record_in_note(text("\3id"), text("id"), &found), STATUS_CORRUPTION);
    cr_assert_eq(txn_request_record_from_note(text("k"), text("\3id"), &bytes, &other),
                 STATUS_CORRUPTION);
}

Test(txn_formats, counts_whose_sum_wraps_are_refused) {
    encode_u8(&bytes, 2);
    encode_u64(&bytes, 0);
    encode_bytes(&bytes, SLICE_EMPTY);
    encode_varint(&bytes, UINT64_MAX);
    encode_varint(&bytes, 1);
    cr_assert(read_command(slice_from_buf(&bytes)) == STATUS_CORRUPTION && arena.used_bytes == 0);
}
