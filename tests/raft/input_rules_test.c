/* What no correct peer sends and no sound disk holds. Each case breaks one rule. */
#include "raft/message_codec.h"
#include "raft/peer.h"
#include "tests/raft/subject.h"

SUBJECT_SUITE(raft_input_rules);

#define MESSAGE(name, ...) \
    { RAFT_MSG_##name, .from = 2, .to = 1, .term = 3, __VA_ARGS__ }
#define ENTRY(...)                                      \
    .entry_count = 1, .entries = &(struct raft_entry) { \
        __VA_ARGS__                                     \
    }
#define SNAPSHOT(term, index, conf)       \
    .snapshot = &(struct raft_snapshot) { \
        {term, index}, subject_conf(conf) \
    }

Test(raft_input_rules, a_malformed_message_changes_nothing) {
    const struct raft_message cases[] = {
        {0, .from = 2, .to = 1, .term = 3},
        {RAFT_MSG_FORGET_LEADER + 1, .from = 2, .to = 1, .term = 3},
        {RAFT_MSG_VOTE, .from = 0, .to = 1, .term = 3},
        {RAFT_MSG_VOTE, .from = 1, .to = 1, .term = 3},
        {RAFT_MSG_VOTE, .from = 2, .to = 3, .term = 3},
        {RAFT_MSG_VOTE, .from = 2, .to = 1, .term = 0},
        {RAFT_MSG_VOTE, .from = 2, .to = 1, .term = RAFT_TERM_STEP_MAX + 2},
        {RAFT_MSG_APPEND_RESPONSE, .from = 1, .to = 1, .term = 3, .reject = true},
        {RAFT_MSG_READ_INDEX, .from = 2, .to = 1},
        MESSAGE(READ_INDEX, .context = 1),
        MESSAGE(VOTE, .log.term = RAFT_TERM_MAX + 1),
        MESSAGE(VOTE, .log.index = RAFT_INDEX_MAX + 1),
        MESSAGE(VOTE, .quiesce = true),
        MESSAGE(VOTE, .truncated = 1),
        MESSAGE(VOTE, .committed = {1, 1}),
        MESSAGE(VOTE, .sent_us = 1, .promised_us = 1),
        MESSAGE(VOTE_RESPONSE, .committed = {1, RAFT_INDEX_MAX + 1}),
        MESSAGE(APPEND_RESPONSE, .promised_us = 1),
        MESSAGE(APPEND_RESPONSE, .reject_hint = RAFT_INDEX_MAX + 1),
        MESSAGE(HEARTBEAT, .reject = true),
        MESSAGE(HEARTBEAT, .quiesce = true, .log = {4, 10}),
        MESSAGE(APPEND, .commit = RAFT_INDEX_MAX + 1),
        MESSAGE(APPEND, .log = {4, 10}),
        MESSAGE(APPEND, .log = {1, 10}, .truncated = 11),
        MESSAGE(APPEND, .log = {1, 10}, .entry_count = 1),
        MESSAGE(APPEND, .log = {1, 10}, ENTRY({1, 11}, .kind = 1)),
        MESSAGE(APPEND, .log = {1, 10}, ENTRY({1, 12})),
        MESSAGE(APPEND, .log = {1, 10}, ENTRY({4, 11})),
        MESSAGE(APPEND, .log = {2, 10}, ENTRY({1, 11})),
        MESSAGE(APPEND, ENTRY({0, 1})),
        MESSAGE(SNAPSHOT, .snapshot = NULL),
        MESSAGE(SNAPSHOT, SNAPSHOT(1, 0, "123")),
        MESSAGE(SNAPSHOT, SNAPSHOT(1, RAFT_INDEX_MAX + 1, "123")),
        MESSAGE(SNAPSHOT, SNAPSHOT(4, 20, "123")),
        MESSAGE(SNAPSHOT, SNAPSHOT(1, 20, "123//3")),
    };
    subject_start("123");
    for (size_t i = 0; i < COUNT(cases); i++) {
        cr_assert_eq(raft_step(subject, &cases[i]), STATUS_INVALID, "case %zu", i);
        cr_assert_not(raft_has_ready(subject), "case %zu", i);
    }
}

Test(raft_input_rules, answers_from_outside_the_group_change_nothing) {
    const enum raft_message_kind kinds[] = {RAFT_MSG_APPEND_RESPONSE, RAFT_MSG_VOTE_RESPONSE,
                                            RAFT_MSG_PRE_VOTE_RESPONSE, RAFT_MSG_HEARTBEAT_RESPONSE,
                                            RAFT_MSG_READ_INDEX_RESPONSE};
    subject_lead("123");
    for (size_t i = 0; i < COUNT(kinds); i++)
        cr_assert_eq(subject_hear((struct raft_message){kinds[i], .from = 7, .term = 9}),
                     STATUS_NOT_FOUND);
    HEAR(TRANSFER_LEADER, .from = 7);
    raft_report_unreachable(subject, 7);
    raft_report_reachable(subject, 7);
    raft_report_snapshot(subject, 7, true);
    cr_assert(subject->role == RAFT_LEADER && !raft_has_ready(subject));
}

Test(raft_input_rules, only_one_replica_speaks_as_the_leader_of_a_term) {
    const struct raft_message rival = {RAFT_MSG_HEARTBEAT, .from = 3};
    subject_lead("123");
    cr_assert_eq(subject_hear(rival), STATUS_INVALID);
    HEAR(HEARTBEAT, .term = 3);
    cr_assert_eq(subject_hear(rival), STATUS_INVALID);
    HEAR(TIMEOUT_NOW, .from = 3);
    cr_assert(subject->leader == 2 && subject->term == 3);
}

static enum status refuse_changes(const struct raft_entry *entry, struct buf *why) {
    buf_printf(why, "a change");
    return entry->kind == RAFT_ENTRY_NORMAL ? STATUS_OK : STATUS_CORRUPTION;
}

static bool passes(const struct raft_message *message, bool snapshots) {
    struct buf why = {0};
    enum status status = raft_peer_check(
        message, &(struct raft_peer_rules){.snapshots = snapshots, .check_entry = refuse_changes},
        &why);
    cr_assert_eq(status, why.len > 0 ? STATUS_INVALID : STATUS_OK);
    buf_done(&why);
    return status == STATUS_OK;
}

Test(raft_input_rules, a_peer_may_send_only_what_peers_send) {
    struct raft_entry entries[3] = {[1].kind = RAFT_ENTRY_CONF_CHANGE};
    const struct raft_message refused[] = {
        {RAFT_MSG_FORGET_LEADER + 1, .from = 2, .to = 1, .term = 3},
        {RAFT_MSG_VOTE, .from = 0, .to = 1, .term = 3},
        {RAFT_MSG_VOTE, .from = 2, .to = 0, .term = 3},
        {RAFT_MSG_VOTE, .from = 1, .to = 1, .term = 3},
        {RAFT_MSG_VOTE, .from = 2, .to = 1, .term = 0},
        {RAFT_MSG_VOTE, .from = 2, .to = 1, .term = RAFT_TERM_MAX + 1},
        MESSAGE(TRANSFER_LEADER, .context = 0),
        MESSAGE(FORGET_LEADER, .context = 0),
        MESSAGE(READ_INDEX, .context = 1),
        MESSAGE(READ_INDEX_RESPONSE, .context = 1),
        MESSAGE(PRE_VOTE, .force = true),
        MESSAGE(VOTE, .reject = true),
        MESSAGE(HEARTBEAT, ENTRY({1, 1})),
        MESSAGE(APPEND, SNAPSHOT(1, 1, "1")),
        MESSAGE(APPEND, .entry_count = 3, .entries = entries),
    };
    const struct raft_message taken[] = {
        MESSAGE(SNAPSHOT, SNAPSHOT(1, 1, "1")),
        MESSAGE(APPEND, ENTRY({1, 1})),
        MESSAGE(VOTE, .force = true),
        MESSAGE(HEARTBEAT_RESPONSE, .reject = true),
    };
    for (size_t i = 0; i < COUNT(refused); i++)
        cr_assert_not(passes(&refused[i], true), "case %zu", i);
    for (size_t i = 0; i < COUNT(taken); i++)
        cr_assert(passes(&taken[i], true) && passes(&taken[i], false) == (i > 0), "case %zu", i);
}

Test(raft_input_rules, a_malformed_change_enters_no_log) {
    const uint8_t too_many[2 * RAFT_REPLICAS_MAX + 4] = {0, RAFT_REPLICAS_MAX + 1};
    const struct slice cases[] = {SLICE_LITERAL("\0"), SLICE_LITERAL("\3\0"),
                                  SLICE_LITERAL("\0\1\0"), SLICE_LITERAL("\0\1\4\1"),
                                  slice_make(too_many, sizeof(too_many))};
    subject_lead("123");
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct raft_entry entry = {.kind = RAFT_ENTRY_CONF_CHANGE,
                                   .payload = payload_copy(cases[i])};
        cr_assert_eq(raft_propose_entries(subject, &entry, 1), STATUS_CORRUPTION, "case %zu", i);
        payload_unref(entry.payload);
    }
    cr_assert_eq(subject->log.last.index, 11);
}

Test(raft_input_rules, leaving_keeps_its_context_and_an_empty_entry_is_no_leaving) {
    struct raft_conf_change change = {.context = SLICE_LITERAL("owner")};
    struct raft_entry entry = {0};
    cr_assert_eq(raft_decode_conf_change(&entry, &change), STATUS_CORRUPTION);
    entry = (struct raft_entry){.kind = RAFT_ENTRY_CONF_CHANGE,
                                .payload = raft_encode_conf_change(&change)};
    cr_assert_eq(raft_decode_conf_change(&entry, &change), STATUS_OK);
    cr_assert(slice_equal(change.context, SLICE_LITERAL("owner")));
    payload_unref(entry.payload);
}

#define HUGE_VARINT "\377\377\377\377\377\377\377\377\177"

Test(raft_input_rules, damaged_records_are_refused) {
    const char *const states[] = {"\2\1\1\1", "\1\1\1", "\1\1\1\1\1", ("\1" HUGE_VARINT "\1\1"),
                                  ("\1\1\1" HUGE_VARINT)};
    const char *const entries[] = {"\2", "\1\1", ("\2" HUGE_VARINT)};
    const struct slice confs[] = {SLICE_LITERAL("\1\1\0\0\0"),   SLICE_LITERAL("\1\1\0\0\0\2"),
                                  SLICE_LITERAL("\1\1\0\0\0\1"), SLICE_LITERAL("\21\0\0\0\0"),
                                  SLICE_LITERAL("\0\21\0\0\0"),  SLICE_LITERAL("\0\0\21\0\0"),
                                  SLICE_LITERAL("\0\0\0\21\0")};
    struct raft_hard_state state;
    struct raft_entry entry;
    struct raft_conf_state conf;
    for (size_t i = 0; i < COUNT(states); i++)
        cr_assert_eq(raft_decode_hard_state(slice_from_text(states[i]), &state), STATUS_CORRUPTION);
    for (size_t i = 0; i < COUNT(entries); i++)
        cr_assert_eq(raft_decode_entry(slice_from_text(entries[i]), 1, &entry), STATUS_CORRUPTION);
    for (size_t i = 0; i < COUNT(confs); i++) {
        struct decoder in = decoder_make(confs[i]);
        cr_assert_eq(raft_decode_conf_state(&in, &conf), STATUS_CORRUPTION, "case %zu", i);
    }
}

static enum status round_trip(struct raft_message message, uint8_t more_flags) {
    struct buf bytes = {0};
    struct arena arena = {0};
    raft_encode_message(&bytes, &message);
    bytes.data[1] |= more_flags;
    struct decoder in = decoder_make(slice_from_buf(&bytes));
    enum status status = raft_decode_message(&in, &arena, &message);
    if (status == STATUS_OK) raft_message_done(&message);
    arena_done(&arena);
    buf_done(&bytes);
    return status;
}

Test(raft_input_rules, unknown_and_oversized_messages_are_not_decoded) {
    static struct raft_entry many[RAFT_MESSAGE_ENTRIES_MAX + 1];
    const struct raft_message full =
        MESSAGE(APPEND, .entries = many, .entry_count = RAFT_MESSAGE_ENTRIES_MAX);
    const struct raft_message cases[] = {
        {0},
        {RAFT_MSG_FORGET_LEADER + 1},
        MESSAGE(APPEND, ENTRY(.kind = 1)),
        MESSAGE(APPEND, .entries = many, .entry_count = COUNT(many)),
        MESSAGE(SNAPSHOT, SNAPSHOT(1, 1, "21")),
    };
    cr_assert(round_trip(full, 0) == STATUS_OK && round_trip(full, 128) == STATUS_CORRUPTION);
    for (size_t i = 0; i < COUNT(cases); i++)
        cr_assert_eq(round_trip(cases[i], 0), STATUS_CORRUPTION, "case %zu", i);
}
