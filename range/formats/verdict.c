#include "range/formats/verdict.h"

enum range_verdict_outcome range_verdict_judge(const struct range_answer *answers, uint32_t count,
                                               uint32_t *ret_unreadable) {
    const struct range_answer *first = NULL;
    uint32_t hashes = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (answers[i].state != RANGE_CHECKSUM_DONE) continue;
        if (first && answers[i].hash != first->hash) return RANGE_VERDICT_DIFFER;
        first = &answers[i];
        hashes++;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (answers[i].state != RANGE_CHECKSUM_UNREADABLE) continue;
        *ret_unreadable = i;
        return RANGE_VERDICT_UNREADABLE;
    }
    return hashes == count ? RANGE_VERDICT_AGREE : RANGE_VERDICT_INCOMPLETE;
}

bool range_verdict_find_odd(const struct range_answer *answers, uint32_t count, uint32_t *ret_odd) {
    for (uint32_t odd = 0; odd < count; odd++) {
        if (answers[odd].state != RANGE_CHECKSUM_DONE) continue;
        const struct range_answer *first = NULL;
        uint32_t others = 0;
        uint32_t equal = 0;
        for (uint32_t i = 0; i < count; i++) {
            if (i == odd || answers[i].state != RANGE_CHECKSUM_DONE) continue;
            if (!first) first = &answers[i];
            others++;
            equal += answers[i].hash == first->hash;
        }
        if (!first || first->hash == answers[odd].hash || equal < others || equal <= count / 2)
            continue;
        *ret_odd = odd;
        return true;
    }
    return false;
}

bool range_compared_differ(const struct range_compared *compared) {
    return compared->damaged_ms != 0 && (compared->unreadable_node == 0 || compared->odd_node != 0);
}

void range_verdict_note(const struct range_verdict *verdict, struct range_compared *compared) {
    if (verdict->outcome == RANGE_VERDICT_INCOMPLETE) return;
    /* Placement tells the newer of two reports by it, and leaders only estimate the time. */
    compared->at_ms = verdict->at_ms > compared->at_ms ? verdict->at_ms : compared->at_ms + 1;
    compared->unreadable_node = verdict->unreadable_node;
    /* A comparison that lacks an answer must not clear a replica that an earlier one has named. */
    if (verdict->odd_node != 0 || verdict->outcome == RANGE_VERDICT_AGREE)
        compared->odd_node = verdict->odd_node;
    if (verdict->outcome == RANGE_VERDICT_AGREE)
        compared->damaged_ms = 0;
    else if (compared->damaged_ms == 0)
        compared->damaged_ms = verdict->at_ms;
}

void range_compared_join(struct range_compared *left, const struct range_compared *right) {
    if (right->at_ms < left->at_ms) left->at_ms = right->at_ms;
    if (right->damaged_ms == 0) return;
    if (left->odd_node == 0) left->odd_node = right->odd_node;
    /* A difference is the graver finding. */
    if (left->damaged_ms == 0 || right->unreadable_node == 0)
        left->unreadable_node = right->unreadable_node;
    if (left->damaged_ms == 0 || right->damaged_ms < left->damaged_ms)
        left->damaged_ms = right->damaged_ms;
}

/* ---- bytes ---- */

void range_answer_encode(struct buf *out, const struct range_answer *answer) {
    encode_varint(out, answer->index);
    encode_u8(out, (uint8_t)answer->state);
    encode_u64(out, answer->hash);
}

enum status range_answer_decode(struct slice bytes, struct range_answer *ret_answer) {
    struct decoder in = decoder_make(bytes);
    uint64_t index = decode_varint(&in);
    uint8_t state = decode_u8(&in);
    uint64_t hash = decode_u64(&in);
    if (!decoder_finished(&in) || index == 0 || state > RANGE_CHECKSUM_UNREADABLE)
        return STATUS_CORRUPTION;
    *ret_answer = (struct range_answer){
        .index = index, .state = (enum range_checksum_state)state, .hash = hash};
    return STATUS_OK;
}

void range_verdict_encode(struct buf *out, const struct range_verdict *verdict) {
    encode_varint(out, verdict->index);
    encode_varint(out, verdict->span_version);
    encode_u8(out, (uint8_t)verdict->outcome);
    encode_varint(out, verdict->at_ms);
    encode_varint(out, verdict->unreadable_node);
    if (verdict->odd_node != 0) encode_varint(out, verdict->odd_node);
}

enum status range_verdict_decode(struct slice body, struct range_verdict *ret_verdict) {
    struct decoder in = decoder_make(body);
    struct range_verdict verdict = {.index = decode_varint(&in)};
    verdict.span_version = decode_varint(&in);
    uint8_t outcome = decode_u8(&in);
    verdict.at_ms = decode_varint(&in);
    verdict.unreadable_node = decode_varint(&in);
    if (decoder_left(&in) > 0) {
        verdict.odd_node = decode_varint(&in);
        if (verdict.odd_node == 0 || outcome != RANGE_VERDICT_DIFFER) return STATUS_CORRUPTION;
    }
    if (!decoder_finished(&in) || verdict.index == 0 || verdict.at_ms == 0 ||
        outcome < RANGE_VERDICT_AGREE || outcome > RANGE_VERDICT_INCOMPLETE ||
        (verdict.unreadable_node != 0) != (outcome == RANGE_VERDICT_UNREADABLE))
        return STATUS_CORRUPTION;
    verdict.outcome = (enum range_verdict_outcome)outcome;
    *ret_verdict = verdict;
    return STATUS_OK;
}

enum status range_verdict_check(struct slice body, struct buf *why) {
    struct range_verdict verdict;
    enum status status = range_verdict_decode(body, &verdict);
    if (status != STATUS_OK) buf_printf(why, "its result of a comparison is malformed");
    return status;
}
