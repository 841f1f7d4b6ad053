#include "layers/ledger/calls/original.h"

#include "layers/ledger/calls/judge.h"

enum { RECORD_ROW, END_ROW, FIRST_REVERSED_ROW };

#define IS_FULL                                                                                 \
    "the pending transfer has 100 adjustments and postings, which is the limit; end it with a " \
    "last posting or a void"
_Static_assert(LEDGER_OPEN_STEPS_MAX == 100, "IS_FULL states it");
#define HAS_SEVERAL_POSTINGS \
    "the pending transfer has several postings; look it up, and name the one to reverse"

bool ledger_pending_take_end(struct ledger_call *call, const struct range_row *row,
                             struct ledger_pending *pending) {
    const struct ledger_end *end;
    if (!ledger_call_take_end(call, row, pending->record.id, &end)) return false;
    pending->end_version = row->version;
    if (ledger_authorization_of(&call->arena, &pending->record, end, &pending->now)) return true;
    ledger_call_damaged(call, "end of transfer", pending->record.id);
    return false;
}

struct ledger_original *ledger_original_new(struct ledger_call *call) {
    const struct slice id = call->request->transfers->of;
    const struct slice hash = ledger_hash(&call->arena, id);
    struct ledger_original *original = arena_alloc(&call->arena, sizeof(*original));
    *original = (struct ledger_original){.id = id, .hash = hash, .named.hash = hash};
    return original;
}

uint32_t ledger_original_keys(struct ledger_call *call, const struct ledger_original *original,
                              struct slice *ret_keys) {
    struct ledger_key reversed = {.row = LEDGER_ROW_REVERSED, .hash = original->hash};
    ret_keys[RECORD_ROW] = ledger_transfer_key(call, LEDGER_ROW_RECORD, original->hash);
    ret_keys[END_ROW] = ledger_transfer_key(call, LEDGER_ROW_END, original->named.hash);
    if (original->is_known && call->request->transfers->kind == LEDGER_REVERSAL)
        for (; reversed.leg < original->record.leg_count; reversed.leg++)
            ret_keys[FIRST_REVERSED_ROW + reversed.leg] = ledger_call_key(call, reversed);
    return FIRST_REVERSED_ROW + reversed.leg;
}

/* ---- verdicts ---- */

static struct ledger_verdict verdict_of(struct ledger_decline decline) {
    const bool passes = decline.cause == LEDGER_CAUSE_NONE;
    return (struct ledger_verdict){passes ? LEDGER_VERDICT_PASSES : LEDGER_VERDICT_DECLINED,
                                   decline};
}

static struct ledger_verdict declined(enum ledger_cause cause) {
    return verdict_of((struct ledger_decline){.cause = cause});
}

static struct ledger_verdict judge_step(struct ledger_call *call,
                                        const struct ledger_authorization *pending,
                                        struct ledger_record *record) {
    const struct ledger_transfer *asked = call->request->transfers;
    const struct ledger_decline decline = ledger_judge_pending(&pending->rest, &pending->end);
    record->is_late = asked->forced && decline.cause == LEDGER_CAUSE_EXPIRED;
    record->keep_open = asked->keep_open && !record->is_late;
    if (decline.cause != LEDGER_CAUSE_NONE && !record->is_late) return verdict_of(decline);
    if ((asked->keep_open || asked->kind == LEDGER_PENDING) &&
        ledger_authorization_is_full(pending))
        return (struct ledger_verdict){LEDGER_VERDICT_INVALID, .text = IS_FULL};
    if (asked->kind == LEDGER_PENDING)
        return verdict_of(ledger_judge_adjustment(&call->arena, asked, pending, record));
    return verdict_of(ledger_judge_posting(&call->arena, asked, pending, record));
}

static struct ledger_verdict judge_reversal(struct ledger_call *call,
                                            const struct ledger_record *original,
                                            const struct range_row *rows,
                                            struct ledger_record *record) {
    txn_amount *reversed = ARENA_NEW_ARRAY(&call->arena, txn_amount, original->leg_count + 1);
    for (uint32_t i = 0; i < original->leg_count; i++)
        if (!ledger_call_take_counter(call, &rows[i], original->id, &reversed[i]))
            return (struct ledger_verdict){LEDGER_VERDICT_ANSWERED};
    return verdict_of(
        ledger_judge_reversal(&call->arena, call->request->transfers, original, reversed, record));
}

static bool is_named(const struct ledger_original *original) {
    return slice_equal(original->hash, original->named.hash);
}

/* A reversal of a pending transfer is one of its only posting. */
static struct ledger_verdict follow_to_posting(struct ledger_call *call,
                                               struct ledger_original *original) {
    const struct ledger_authorization *now = &original->named.now;
    const struct slice posting = now->posting_count > 0 ? now->postings[0] : now->end.posting;
    if (posting.len == 0 || !is_named(original) || slice_equal(posting, original->id))
        return declined(LEDGER_CAUSE_NOT_POSTED);
    original->id = posting;
    original->hash = ledger_hash(&call->arena, posting);
    original->is_known = false;
    return (struct ledger_verdict){LEDGER_VERDICT_READ_MORE};
}

struct ledger_verdict ledger_original_judge(struct ledger_call *call,
                                            struct ledger_original *original,
                                            const struct range_row *rows,
                                            struct ledger_record *record) {
    const bool was_known = original->is_known;
    if (rows[RECORD_ROW].version == 0) return declined(LEDGER_CAUSE_NO_TRANSFER);
    if (was_known && rows[RECORD_ROW].version != original->version) {
        original->is_known = false; /* a repair, or a discard and an import, may have replaced it */
        return (struct ledger_verdict){LEDGER_VERDICT_READ_MORE};
    }
    original->version = rows[RECORD_ROW].version;
    if (!was_known &&
        !ledger_call_take_record(call, &rows[RECORD_ROW], original->id, &original->record))
        return (struct ledger_verdict){LEDGER_VERDICT_ANSWERED};
    if (original->record.decline.cause != LEDGER_CAUSE_NONE)
        return declined(LEDGER_CAUSE_NO_TRANSFER);
    original->is_known = true;
    if (is_named(original)) {
        original->named.record = original->record;
        original->named.record_version = original->version;
    }
    if (!ledger_pending_take_end(call, &rows[END_ROW], &original->named))
        return (struct ledger_verdict){LEDGER_VERDICT_ANSWERED};
    if (record->kind != LEDGER_REVERSAL) return judge_step(call, &original->named.now, record);
    if (original->named.now.posting_count > 1)
        return (struct ledger_verdict){LEDGER_VERDICT_INVALID, .text = HAS_SEVERAL_POSTINGS};
    if (original->record.kind == LEDGER_PENDING) return follow_to_posting(call, original);
    if (!was_known) return (struct ledger_verdict){LEDGER_VERDICT_READ_MORE};
    return judge_reversal(call, &original->record, rows + FIRST_REVERSED_ROW, record);
}
