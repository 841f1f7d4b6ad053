/* Groups at their ranges. One store has both: the anchor's, and another that begins at "m". Each
 * file that includes this has its own. */
#ifndef FLOTILLA_TESTS_TXN_GROUP_HARNESS_H
#define FLOTILLA_TESTS_TXN_GROUP_HARNESS_H

#include "tests/txn/harness.h"
#include "txn/group/group.h"
#include "txn/number.h"
#include "txn/participant/transaction.h"

#define MEMBERS_MAX 6

struct group {
    uint8_t id, count;
    struct build members[MEMBERS_MAX];
    uint64_t commit_ts;
    struct slice verdicts[2], decided;
    struct txn_outcome *outcomes;
};

static struct range_under_test range;
static struct group group;

static inline void set_up(void) {
    range_init(&range);
    group = (struct group){.id = 1};
}

static inline void tear_down(void) {
    range_done(&range);
}

static inline struct slice keep(struct buf *bytes) {
    struct slice kept = arena_copy(&range.arena, slice_from_buf(bytes));
    buf_done(bytes);
    return kept;
}

/* In a round of its own, after which nothing is left but what the engine has. */
static inline struct txn_outcome run(struct build *build, const char *start, const char *end) {
    range.span.start = text(start);
    range.span.end = text(end);
    build->command.marks_plain = true;
    struct txn_outcome outcome = range_run(&range, build);
    uint64_t bytes = txn_locks_bytes(range.locks);
    range_end_round(&range);
    range_drop_caches(&range);
    cr_assert_eq(txn_locks_load(range.locks, range.engine, SLICE_EMPTY, SLICE_EMPTY), STATUS_OK);
    cr_assert_eq(txn_locks_bytes(range.locks), bytes);
    return outcome;
}

static inline struct txn_outcome alone(struct build *build) {
    return run(build, "", "");
}

static inline struct txn_part part_of(const struct group *of, enum txn_phase phase, int side) {
    return (struct txn_part){.phase = phase,
                             .id = {{of->id}},
                             .anchor = text("a"),
                             .key = text(side ? "m" : "a"),
                             .from = text("m"),
                             .other_count = 1,
                             .others = text("\1m"),
                             .budgeted = true};
}

static inline struct txn_share share_of(const struct txn_command *member, int side,
                                        struct build *into) {
    struct txn_share share = {0};
    struct buf encoded = {0};
    for (uint32_t i = 0; i < member->op_count; i++) {
        if ((member->ops[i].key.data[0] >= 'm') != side) continue;
        share.positions |= (uint16_t)(1U << i);
        into->ops[into->command.op_count++] = member->ops[i];
    }
    for (uint32_t i = 0; i < member->guard_count; i++) {
        if ((member->guards[i].key.data[0] >= 'm') != side) continue;
        share.guard_positions |= (uint16_t)(1U << i);
        into->guards[into->command.guard_count++] = member->guards[i];
    }
    if ((txn_command_anchor(member).data[0] >= 'm') == side) share.request_id = member->request_id;
    txn_command_encode(&encoded, member);
    share.fingerprint = txn_command_fingerprint(keep(&encoded));
    return share;
}

static inline void prewrite(struct group *of, int side) {
    struct txn_part part = part_of(of, TXN_PREWRITE, side);
    struct buf shares = {0};
    struct build build;
    build_begin(&build, "");
    for (uint8_t i = 0; i < of->count; i++) {
        struct txn_share share = share_of(&of->members[i].command, side, &build);
        share.member = i;
        txn_share_encode(&shares, &share, of->count);
    }
    part.members = of->count;
    part.shares = keep(&shares);
    build.command.part = &part;
    range.next_ts += of->count - 1U;
    struct txn_outcome outcome = run(&build, side ? "m" : "", side ? "" : "m");
    cr_assert_eq(outcome.result, TXN_DONE);
    of->verdicts[side] = outcome.detail;
    of->commit_ts = outcome.commit_ts;
}

static inline void decide(struct group *of) {
    struct buf decided = {0};
    struct txn_decision decision;
    prewrite(of, 0);
    prewrite(of, 1);
    cr_assert_eq(txn_group_decide(of->count, of->verdicts, 2, &range.arena, &decided), STATUS_OK);
    of->decided = keep(&decided);
    cr_assert_eq(txn_decision_decode(of->decided, of->commit_ts, &range.arena, &decision),
                 STATUS_OK);
    of->outcomes = decision.outcomes;
}

static inline struct txn_outcome ask_within(const struct group *of, enum txn_phase phase,
                                            const char *start, const char *end) {
    struct txn_part part = part_of(of, phase, start[0] >= 'm');
    struct build build;
    part.from = text(start);
    if (phase == TXN_FINISH || phase == TXN_RELEASE) {
        part.commit_ts = of->commit_ts;
        part.decision = of->decided;
    }
    build_begin(&build, "");
    build.command.part = &part;
    return run(&build, start, end);
}

static inline struct txn_outcome ask(const struct group *of, enum txn_phase phase, int side) {
    return ask_within(of, phase, side ? "m" : "", side ? "" : "m");
}

static inline void release(const struct group *of) {
    cr_assert_eq(ask(of, TXN_FINISH, 0).result, of->commit_ts > 0 ? TXN_COMMITTED : TXN_ENDED);
    cr_assert_eq(ask(of, TXN_RELEASE, 1).result, TXN_DONE);
}

/* Adds to "a", up to 10, and inserts `row`, which is the request id too. */
static inline struct build *reserve(struct group *of, const char *row, int64_t delta, bool escrow) {
    struct build *member = &of->members[of->count++];
    build_begin(member, row);
    build_add(member, "a", delta, 0, 10);
    member->ops[0].escrow = escrow;
    build_insert(member, row, "row");
    return member;
}

static inline int64_t number_at(struct slice key, uint64_t ts, uint64_t *ret_version) {
    struct mvcc_reader reader = {.engine = range.engine};
    struct mvcc_version version = {0};
    struct buf scratch = {0};
    int64_t number = 0;
    if (mvcc_get(&reader, key, ts, &scratch, &version) == STATUS_OK && version.kind == MVCC_PUT)
        cr_assert(txn_number_parse(version.value, &number));
    buf_done(&scratch);
    *ret_version = version.commit_ts;
    return number;
}

/* Its retry hears the same, and each of its adds has made a version of its own. */
static inline void expect_decided(struct group *of, uint32_t index) {
    const struct txn_outcome *told = &of->outcomes[index];
    struct build *member = &of->members[index];
    struct txn_outcome again = alone(member);
    cr_assert(again.replayed && again.result == told->result && again.index == told->index);
    cr_assert(again.commit_ts == told->commit_ts && again.number_count == told->number_count);
    for (uint32_t i = 0, at = 0; told->result == TXN_DONE && i < member->command.op_count; i++) {
        const struct txn_op *op = &member->ops[i];
        uint64_t version;
        if (member->command.guard_count > 0 && slice_equal(op->key, member->guards[0].key) &&
            member->guards[0].kind <= TXN_GUARD_ABSENT)
            cr_assert_eq(number_at(op->key, told->commit_ts - 1, &version),
                         member->guards[0].kind == TXN_GUARD_EXISTS);
        if (op->kind != TXN_OP_ADD) continue;
        int64_t sum = number_at(op->key, told->commit_ts - 1, &version) + op->delta;
        cr_assert_eq(number_at(op->key, told->commit_ts, &version), sum);
        cr_assert(version == told->commit_ts && sum >= op->minimum && sum <= op->maximum);
        if (op->escrow) continue;
        cr_assert(told->numbers[at] == sum && again.numbers[at] == sum);
        at++;
    }
}

/* Like `reserve`, but its anchor is "a", and it puts a row that must be absent. */
static inline struct build *hold(struct group *of, const char *id, const char *row, int64_t delta) {
    struct build *member = &of->members[of->count++];
    build_begin(member, id);
    build_version(member, row, 0);
    build_add(member, "a", delta, 0, 10);
    member->ops[0].escrow = true;
    build_put(member, row, id);
    return member;
}

/* Adds to "a", if the flag in the other range is absent. */
static inline struct build *pay(struct group *of, const char *id, const char *flag) {
    struct build *member = &of->members[of->count++];
    build_begin(member, id);
    build_guard(member, TXN_GUARD_ABSENT, flag);
    build_add(member, "a", 1, 0, 10);
    member->ops[0].escrow = true;
    return member;
}

#endif
