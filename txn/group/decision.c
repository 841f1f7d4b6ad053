/* From the verdicts of all parts to the fate of each member. */
#include "txn/group/group.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "txn/locks/member_writes.h"

#define FOLLOWS_OF_A_GUARD 2U
#define FOLLOWS_FLAG_HIGH_POSITIONS 4U
#define OUTCOME_BYTES_MIN 6U

/* The verdicts of one part, while they are read. */
struct part {
    struct decoder in;
    bool has_next;
    struct txn_member_verdict next;
    bool misled; /* it has counted on a member that does not commit */
};

/* What the parts have said of one member so far. */
struct fate {
    struct txn_outcome outcome;
    bool voided; /* a verdict has counted on a member that does not commit */
    uint16_t positions;
    txn_amount numbers[TXN_MEMBER_OPS_MAX]; /* by position */
};

static bool is_of_a_guard(const struct txn_outcome *outcome) {
    return outcome->result == TXN_REFUSED_GUARD;
}

void txn_member_verdict_encode(struct buf *out, const struct txn_member_verdict *verdict) {
    encode_varint(out, verdict->member);
    ASSERT(!verdict->follows || !is_of_a_guard(&verdict->outcome));
    uint8_t follows = is_of_a_guard(&verdict->outcome) ? FOLLOWS_OF_A_GUARD : verdict->follows;
    if (verdict->positions > UINT8_MAX) {
        encode_u8(out, follows | FOLLOWS_FLAG_HIGH_POSITIONS);
        encode_varint(out, verdict->positions);
    } else {
        encode_u8(out, follows);
        encode_u8(out, (uint8_t)verdict->positions);
    }
    txn_outcome_encode(out, &verdict->outcome);
}

static void read_verdict(struct part *part, struct arena *arena) {
    struct txn_member_verdict *next = &part->next;
    part->has_next = false;
    if (decoder_left(&part->in) == 0) return;
    next->member = txn_member_decode(&part->in);
    uint8_t first = decode_u8(&part->in);
    uint8_t follows = first & (uint8_t)~FOLLOWS_FLAG_HIGH_POSITIONS;
    next->follows = follows == 1;
    next->positions = first == follows ? decode_u8(&part->in) : txn_positions_decode(&part->in);
    part->has_next =
        txn_outcome_decode(&part->in, arena, &next->outcome) == STATUS_OK &&
        (is_of_a_guard(&next->outcome) ? follows == FOLLOWS_OF_A_GUARD : follows <= 1) &&
        next->outcome.number_count == (uint32_t)__builtin_popcount(next->positions);
    if (!part->has_next) part->in.failed = true;
}

bool txn_member_verdict_next(struct decoder *in, struct arena *arena,
                             struct txn_member_verdict *ret_verdict) {
    struct part part = {.in = *in};
    read_verdict(&part, arena);
    *in = part.in;
    if (part.has_next) *ret_verdict = part.next;
    return part.has_next;
}

static bool speaks_of(const struct part *part, uint32_t member) {
    return part->has_next && part->next.member == member;
}

/* A refusal counts only if no part has left the member out: else its anchor might not record it.
 * Of several, that of the first guard counts, or else of the first operation, as in one range. */
static bool overrules(const struct txn_outcome *outcome, const struct txn_outcome *so_far) {
    if (outcome->result == TXN_DONE) return false;
    if (txn_member_is_left_out(so_far))
        return txn_member_is_left_out(outcome) && outcome->result > so_far->result;
    if (txn_member_is_left_out(outcome)) return true;
    if (so_far->result == TXN_DONE) return true;
    if (is_of_a_guard(outcome) != is_of_a_guard(so_far)) return is_of_a_guard(outcome);
    return outcome->index < so_far->index;
}

static void weigh(struct fate *fate, const struct part *part) {
    const struct txn_member_verdict *verdict = &part->next;
    const struct txn_outcome *outcome = &verdict->outcome;
    if (verdict->follows && part->misled && !txn_member_is_left_out(outcome))
        fate->voided = true;
    else if (overrules(outcome, &fate->outcome))
        fate->outcome = (struct txn_outcome){
            .result = outcome->result, .index = outcome->index, .number = outcome->number};
    fate->positions |= verdict->positions;
    for (uint32_t position = 0, at = 0; verdict->positions >> position; position++)
        if (verdict->positions >> position & 1)
            fate->numbers[position] = verdict->outcome.numbers[at++];
}

static void encode_fate(struct buf *out, struct fate *fate) {
    struct txn_outcome *outcome = &fate->outcome;
    outcome->numbers = fate->numbers;
    for (uint32_t position = 0; fate->positions >> position; position++)
        if (outcome->result == TXN_DONE && (fate->positions >> position & 1))
            fate->numbers[outcome->number_count++] = fate->numbers[position];
    txn_outcome_encode(out, outcome);
}

/* A member commits only on verdicts that accept it and still hold. It is refused only if no part,
 * and so not its anchor, has left it out. This is true of any verdicts, however wrong. */
static void check_fate(const struct txn_outcome *fate, const struct part *part) {
    const struct txn_member_verdict *verdict = &part->next;
    if (fate->result == TXN_DONE)
        ASSERT(verdict->outcome.result == TXN_DONE && !(verdict->follows && part->misled));
    ASSERT(txn_member_is_left_out(fate) || !txn_member_is_left_out(&verdict->outcome));
    if (is_of_a_guard(&verdict->outcome))
        ASSERT(txn_member_is_left_out(fate) || is_of_a_guard(fate));
}

/* False: no part knows the member. */
static bool decide_member(uint32_t member, struct part *parts, uint32_t count, struct arena *arena,
                          struct buf *out) {
    struct fate fate = {0};
    bool known = false;
    for (uint32_t i = 0; i < count; i++)
        if (speaks_of(&parts[i], member)) weigh(&fate, &parts[i]);
    /* Another part's refusal stands, or a group would settle only the first of many. */
    if (fate.voided && fate.outcome.result == TXN_DONE) fate.outcome.result = TXN_LOCKED;
    for (struct part *part = parts; part < parts + count; part++) {
        if (!speaks_of(part, member)) continue;
        known = true;
        check_fate(&fate.outcome, part);
        if (part->next.outcome.result == TXN_DONE && fate.outcome.result != TXN_DONE)
            part->misled = true;
        read_verdict(part, arena);
    }
    encode_fate(out, &fate);
    return known;
}

enum status txn_group_decide(uint32_t members, const struct slice *verdicts, uint32_t parts,
                             struct arena *arena, struct buf *out) {
    struct part *all = ARENA_NEW_ARRAY(arena, struct part, parts);
    for (uint32_t i = 0; i < parts; i++) {
        all[i] = (struct part){.in = decoder_make(verdicts[i])};
        read_verdict(&all[i], arena);
        if (!all[i].has_next) return STATUS_CORRUPTION;
    }
    for (uint32_t member = 0; member < members; member++)
        if (!decide_member(member, all, parts, arena, out)) return STATUS_CORRUPTION;
    for (uint32_t i = 0; i < parts; i++)
        if (all[i].has_next || all[i].in.failed) return STATUS_CORRUPTION;
    return STATUS_OK;
}

/* ---- decisions and excerpts as bytes ---- */

void txn_excerpt_encode(struct buf *out, const struct txn_decision *decision,
                        const struct txn_share *shares, uint32_t share_count) {
    encode_u8(out, TXN_EXCERPT_TAG);
    txn_member_count_encode(out, decision->members);
    for (uint32_t i = 0, next = 0; i < share_count; next = shares[i++].member + 1U) {
        struct txn_outcome fate = *txn_decision_on(decision, shares[i].member);
        bool is_plain = fate.result == TXN_DONE && fate.number_count == 0;
        fate.commit_ts = 0;
        encode_varint(out, 2 * (uint64_t)(shares[i].member - next) + !is_plain);
        if (!is_plain) txn_outcome_encode(out, &fate);
    }
}

/* A failure is the decoder's. */
static void decode_fate(struct decoder *in, struct arena *arena, struct txn_outcome *fate) {
    if (txn_outcome_decode(in, arena, fate) != STATUS_OK || fate->replayed || fate->other_attempt ||
        fate->commit_ts > 0 || fate->detail.len > 0)
        in->failed = true;
}

static void decode_excerpt(struct decoder *in, struct arena *arena, struct txn_decision *decision) {
    (void)decode_u8(in); /* its tag */
    decision->members = txn_member_count_decode(in);
    size_t most = min_u64(decoder_left(in), TXN_PART_MEMBERS_MAX);
    decision->outcomes = ARENA_NEW_ARRAY(arena, struct txn_outcome, most);
    decision->excerpt = ARENA_NEW_ARRAY(arena, uint16_t, most);
    for (uint64_t member = 0; !in->failed && decoder_left(in) > 0 && decision->count < most;) {
        struct txn_outcome *fate = &decision->outcomes[decision->count];
        uint64_t step = decode_varint(in);
        member += step / 2;
        *fate = (struct txn_outcome){.result = TXN_DONE};
        if (step % 2 == 1) decode_fate(in, arena, fate);
        if (member >= decision->members) in->failed = true;
        decision->excerpt[decision->count++] = (uint16_t)member++;
    }
}

static void decode_whole(struct decoder *in, struct arena *arena, struct txn_decision *decision) {
    size_t most = min_u64(decoder_left(in) / OUTCOME_BYTES_MIN, TXN_GROUP_MEMBERS_MAX);
    decision->outcomes = ARENA_NEW_ARRAY(arena, struct txn_outcome, most);
    while (!in->failed && decoder_left(in) > 0 && decision->count < most)
        decode_fate(in, arena, &decision->outcomes[decision->count++]);
    decision->members = decision->count;
}

enum status txn_decision_decode(struct slice bytes, uint64_t commit_ts, struct arena *arena,
                                struct txn_decision *ret_decision) {
    struct decoder in = decoder_make(bytes);
    struct txn_decision decision = {0};
    if (txn_decision_is_excerpt(bytes))
        decode_excerpt(&in, arena, &decision);
    else
        decode_whole(&in, arena, &decision);
    if (!decoder_finished(&in) || decision.count == 0 || commit_ts < decision.members)
        return STATUS_CORRUPTION;
    uint64_t first_ts = commit_ts - decision.members + 1;
    for (uint32_t i = 0; i < decision.count; i++)
        if (decision.outcomes[i].result == TXN_DONE)
            decision.outcomes[i].commit_ts =
                first_ts + (decision.excerpt ? decision.excerpt[i] : i);
    *ret_decision = decision;
    return STATUS_OK;
}

static int compare_members(const void *a, const void *b) {
    return *(const uint16_t *)a - *(const uint16_t *)b;
}

const struct txn_outcome *txn_decision_on(const struct txn_decision *decision, uint32_t member) {
    if (member >= decision->members) return NULL;
    if (!decision->excerpt) return &decision->outcomes[member];
    const uint16_t sought = (uint16_t)member;
    const uint16_t *found =
        bsearch(&sought, decision->excerpt, decision->count, sizeof(sought), compare_members);
    return found ? &decision->outcomes[found - decision->excerpt] : NULL;
}
