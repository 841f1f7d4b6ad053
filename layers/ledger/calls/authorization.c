#include "layers/ledger/calls/authorization.h"

/* ---- the progress ---- */

static void encode_ids(struct buf *out, const struct slice *ids, uint32_t count) {
    encode_varint(out, count);
    for (uint32_t i = 0; i < count; i++)
        encode_bytes(out, ids[i]);
}

static struct slice encode_progress(struct arena *arena,
                                    const struct ledger_authorization *authorization) {
    const struct ledger_record *rest = &authorization->rest;
    struct buf out = {0};
    encode_varint(&out, rest->moment_ms);
    encode_varint(&out, rest->leg_count);
    for (uint32_t i = 0; i < rest->leg_count; i++)
        txn_amount_encode(&out, rest->legs[i].amount);
    encode_ids(&out, authorization->postings, authorization->posting_count);
    encode_ids(&out, authorization->adjustments, authorization->adjustment_count);
    const struct slice kept = arena_copy(arena, slice_from_buf(&out));
    buf_done(&out);
    return kept;
}

static const struct slice *decode_ids(struct arena *arena, struct decoder *in,
                                      uint32_t *ret_count) {
    const uint64_t count = decode_varint(in);
    if (count > LEDGER_OPEN_STEPS_MAX + 1) in->failed = true;
    *ret_count = in->failed ? 0 : (uint32_t)count;
    struct slice *ids = ARENA_NEW_ARRAY(arena, struct slice, *ret_count + 1);
    for (uint32_t i = 0; i < *ret_count; i++) {
        ids[i] = decode_bytes(in);
        if (!ledger_id_is_valid(ids[i])) in->failed = true;
    }
    return ids;
}

static struct ledger_leg *copy_legs(struct arena *arena, const struct ledger_record *record) {
    struct ledger_leg *legs = ARENA_NEW_ARRAY(arena, struct ledger_leg, record->leg_count + 1);
    for (uint32_t i = 0; i < record->leg_count; i++)
        legs[i] = record->legs[i];
    return legs;
}

static bool decode_progress(struct arena *arena, struct ledger_authorization *authorization) {
    struct ledger_record *rest = &authorization->rest;
    struct decoder in = decoder_make(authorization->end.progress);
    rest->moment_ms = decode_varint(&in);
    if (decode_varint(&in) != rest->leg_count) return false;
    rest->legs = copy_legs(arena, rest);
    for (uint32_t i = 0; i < rest->leg_count; i++) {
        rest->legs[i].amount = txn_amount_decode(&in);
        if (!ledger_amount_fits(rest->legs[i].amount)) return false;
    }
    authorization->postings = decode_ids(arena, &in, &authorization->posting_count);
    authorization->adjustments = decode_ids(arena, &in, &authorization->adjustment_count);
    return decoder_finished(&in) &&
           authorization->posting_count + authorization->adjustment_count > 0;
}

bool ledger_authorization_of(struct arena *arena, const struct ledger_record *pending,
                             const struct ledger_end *end,
                             struct ledger_authorization *ret_authorization) {
    struct ledger_authorization authorization = {
        .rest = *pending, .first_legs = pending->legs, .end.kind = LEDGER_PENDING};
    if (end) authorization.end = *end;
    if (authorization.end.progress.len > 0 && !decode_progress(arena, &authorization)) return false;
    *ret_authorization = authorization;
    return true;
}

/* ---- steps ---- */

static bool are_opposed(txn_amount a, txn_amount b) {
    return (a < 0 && b > 0) || (a > 0 && b < 0);
}

static txn_amount debit_of(txn_amount amount) {
    return amount < 0 ? -amount : 0;
}

txn_amount ledger_authorization_release(const struct ledger_authorization *authorization,
                                        const struct ledger_record *step, uint32_t at,
                                        txn_amount amount) {
    ASSERT_CMP(at, <, authorization->rest.leg_count);
    const txn_amount rest = authorization->rest.legs[at].amount;
    if (step->kind == LEDGER_POSTING) {
        const bool exceeds = debit_of(amount) > debit_of(rest);
        if (exceeds && !step->may_exceed) return -1;
        if (step->is_late) return 0;
        return debit_of(step->keep_open && !exceeds ? amount : rest);
    }
    const txn_amount sum = rest + amount;
    if (!ledger_amount_fits(sum) || are_opposed(sum, rest) ||
        are_opposed(sum, authorization->first_legs[at].amount))
        return -1;
    if (!are_opposed(amount, rest)) return 0;
    return amount < 0 ? -amount : amount;
}

bool ledger_authorization_is_full(const struct ledger_authorization *authorization) {
    return authorization->posting_count + authorization->adjustment_count >= LEDGER_OPEN_STEPS_MAX;
}

static bool keeps_open(const struct ledger_record *step) {
    return step->keep_open || step->kind == LEDGER_PENDING;
}

static bool may_follow(const struct ledger_authorization *authorization,
                       const struct ledger_record *step) {
    const struct ledger_end *end = &authorization->end;
    if (!ledger_is_authorization(&authorization->rest) ||
        step->decline.cause != LEDGER_CAUSE_NONE || !slice_equal(step->of, authorization->rest.id))
        return false;
    if (step->kind != LEDGER_PENDING &&
        (step->kind != LEDGER_POSTING || step->leg_count != authorization->rest.leg_count))
        return false;
    if (keeps_open(step) && ledger_authorization_is_full(authorization)) return false;
    return end->kind == (step->is_late ? LEDGER_EXPIRY : LEDGER_PENDING) && end->posting.len == 0;
}

static txn_amount rest_after(const struct ledger_record *step, txn_amount rest, txn_amount amount) {
    if (step->kind == LEDGER_PENDING) return rest + amount;
    if (!step->keep_open || rest == 0 || are_opposed(amount, rest)) return rest;
    return are_opposed(rest - amount, rest) ? 0 : rest - amount;
}

static const struct slice *with_id(struct arena *arena, const struct slice *ids, uint32_t count,
                                   struct slice id) {
    struct slice *all = ARENA_NEW_ARRAY(arena, struct slice, count + 1);
    for (uint32_t i = 0; i < count; i++)
        all[i] = ids[i];
    all[count] = id;
    return all;
}

static void note_step(struct arena *arena, struct ledger_authorization *authorization,
                      const struct ledger_record *step) {
    struct ledger_end *end = &authorization->end;
    if (!keeps_open(step)) end->posting = step->id;
    if (!step->is_late) {
        end->kind = keeps_open(step) ? LEDGER_PENDING : LEDGER_POSTING;
        end->version = step->version;
    }
    if (end->kind == LEDGER_POSTING && end->progress.len == 0) return;
    if (step->kind == LEDGER_POSTING) {
        authorization->postings =
            with_id(arena, authorization->postings, authorization->posting_count++, step->id);
    } else {
        authorization->adjustments =
            with_id(arena, authorization->adjustments, authorization->adjustment_count++, step->id);
        if (step->moment_ms > 0) authorization->rest.moment_ms = step->moment_ms;
    }
    end->progress = encode_progress(arena, authorization);
}

bool ledger_authorization_advance(struct arena *arena, struct ledger_authorization *authorization,
                                  const struct ledger_record *step) {
    const struct ledger_record *rest = &authorization->rest;
    if (!may_follow(authorization, step)) return false;
    struct ledger_leg *legs = copy_legs(arena, rest);
    for (uint32_t i = 0; i < step->leg_count; i++) {
        const struct ledger_leg *leg = &step->legs[i];
        const uint32_t at = step->kind == LEDGER_POSTING ? i : ledger_find_leg(rest, leg->account);
        if (at == rest->leg_count || !slice_equal(leg->account, rest->legs[at].account) ||
            leg->released < 0 ||
            leg->released != ledger_authorization_release(authorization, step, at, leg->amount))
            return false;
        legs[at].amount = rest_after(step, rest->legs[at].amount, leg->amount);
    }
    authorization->rest.legs = legs;
    note_step(arena, authorization, step);
    return true;
}

/* ---- answers ---- */

bool ledger_history_follow(struct arena *arena, struct ledger_history *history,
                           const struct ledger_end *end) {
    struct ledger_authorization now;
    if (!ledger_authorization_of(arena, &history->record, end, &now)) return false;
    history->end = now.end.kind == LEDGER_PENDING ? NULL : end;
    history->record.moment_ms = now.rest.moment_ms;
    history->posting_count = now.posting_count;
    history->postings = now.postings;
    history->adjustment_count = now.adjustment_count;
    history->adjustments = now.adjustments;
    history->remaining = NULL;
    for (uint32_t i = 0; !history->end && i < now.rest.leg_count; i++)
        if (now.rest.legs[i].amount != now.first_legs[i].amount) history->remaining = now.rest.legs;
    return true;
}
