/* Outcomes as bytes, on the wire and inside request records.
 *
 *   result u8 ‖ flags u8 (bit 0: replayed, bit 1: with a detail, bit 2: of another attempt) ‖
 *   commit_ts varint ‖ index varint ‖ number zigzag ‖ number_count varint ‖
 *   numbers (zigzag each) ‖ detail (varint length, bytes) */
#include "txn/command.h"

#define FLAG_REPLAYED 1u
#define FLAG_DETAIL 2u
#define FLAG_OTHER_ATTEMPT 4u

_Static_assert(TXN_COMMAND_STEPS_MAX == 20000u, "the text of TXN_REFUSED_WORK says so");

void txn_outcome_encode(struct buf *out, const struct txn_outcome *outcome) {
    encode_u8(out, (uint8_t)outcome->result);
    encode_u8(out, (uint8_t)((outcome->replayed ? FLAG_REPLAYED : 0) |
                             (outcome->other_attempt ? FLAG_OTHER_ATTEMPT : 0) |
                             (outcome->detail.len > 0 ? FLAG_DETAIL : 0)));
    encode_varint(out, outcome->commit_ts);
    encode_varint(out, outcome->index);
    txn_amount_encode(out, outcome->number);
    encode_varint(out, outcome->number_count);
    for (uint32_t i = 0; i < outcome->number_count; i++)
        txn_amount_encode(out, outcome->numbers[i]);
    if (outcome->detail.len > 0) encode_bytes(out, outcome->detail);
}

/* All but the numbers and the detail, which follow. */
static inline enum status decode_head(struct decoder *in, struct txn_outcome *outcome,
                                      uint8_t *ret_flags) {
    *outcome = (struct txn_outcome){.result = (enum txn_result)decode_u8(in)};
    uint8_t flags = decode_u8(in);
    outcome->replayed = flags & FLAG_REPLAYED;
    outcome->other_attempt = flags & FLAG_OTHER_ATTEMPT;
    outcome->commit_ts = decode_varint(in);
    uint64_t index = decode_varint(in);
    outcome->number = txn_amount_decode(in);
    uint64_t count = decode_varint(in);
    if (in->failed || flags > (FLAG_REPLAYED | FLAG_DETAIL | FLAG_OTHER_ATTEMPT) ||
        outcome->result > TXN_REFUSED_PROTECTED)
        return STATUS_CORRUPTION;
    if (index >= TXN_ATTEMPT_PARTS_MAX || count > TXN_COMMAND_PARTS_MAX || count > decoder_left(in))
        return STATUS_CORRUPTION;
    outcome->index = (uint32_t)index;
    outcome->number_count = (uint32_t)count;
    *ret_flags = flags;
    return STATUS_OK;
}

static enum status decode_detail(struct decoder *in, uint8_t flags, struct txn_outcome *outcome) {
    if (flags & FLAG_DETAIL) {
        outcome->detail = decode_bytes(in);
        if (outcome->detail.len == 0) return STATUS_CORRUPTION;
    }
    return in->failed ? STATUS_CORRUPTION : STATUS_OK;
}

enum status txn_outcome_decode(struct decoder *in, struct arena *arena,
                               struct txn_outcome *ret_outcome) {
    struct txn_outcome outcome;
    uint8_t flags;
    enum status status = decode_head(in, &outcome, &flags);
    if (status != STATUS_OK) return status;
    if (outcome.number_count > 0)
        outcome.numbers = ARENA_NEW_ARRAY(arena, txn_amount, outcome.number_count);
    for (uint32_t i = 0; i < outcome.number_count; i++)
        outcome.numbers[i] = txn_amount_decode(in);
    status = decode_detail(in, flags, &outcome);
    if (status == STATUS_OK) *ret_outcome = outcome;
    return status;
}

bool txn_outcome_is_sound(struct slice bytes) {
    struct decoder in = decoder_make(bytes);
    struct txn_outcome outcome;
    uint8_t flags;
    if (decode_head(&in, &outcome, &flags) != STATUS_OK) return false;
    for (uint32_t i = 0; i < outcome.number_count && !in.failed; i++)
        (void)txn_amount_decode(&in);
    return decode_detail(&in, flags, &outcome) == STATUS_OK && decoder_finished(&in);
}

const char *txn_result_text(enum txn_result result) {
    switch (result) {
    case TXN_DONE:
        return "done";
    case TXN_REFUSED_GUARD:
        return "a guard does not hold";
    case TXN_REFUSED_EXISTS:
        return "the key to insert already exists";
    case TXN_REFUSED_NOT_A_NUMBER:
        return "the value is not a number";
    case TXN_REFUSED_OVERFLOW:
        return "the number or the sum does not fit in 64 bits; a wide add takes 128";
    case TXN_REFUSED_BOUND:
        return "the sum would leave the stated bounds";
    case TXN_REFUSED_REQUEST_ID_REUSED:
        return "the request id or idempotency key was used before for a different request, which "
               "may be done";
    case TXN_REFUSED_WRONG_RANGE:
        return "a key is no longer in this range";
    case TXN_REFUSED_WORK:
        return "the guards and operations read too much: their keys plus KiB of values exceed "
               "20,000";
    case TXN_REFUSED_TOO_OLD:
        return "a guard refers to a version that is older than the retained history";
    case TXN_LOCKED:
        return "another transaction has locked a key";
    case TXN_ENDED:
        return "the transaction is rolled back";
    case TXN_COMMITTED:
        return "the transaction is committed";
    case TXN_ALIVE:
        return "the coordinator of the transaction is alive";
    case TXN_REFUSED_MISSING:
        return "the key does not exist";
    case TXN_REFUSED_JOURNAL_KEYS:
        return "other keys lie between the key and its journal; they begin with the key and a zero "
               "byte. If they are entries from a cluster whose clock was ahead, keep them, and "
               "wait until their time has come; rename any other key";
    case TXN_REFUSED_JOURNAL_BOUND:
        return "a range begins between the key and its journal; find its start with `flotilla "
               "admin ranges`, and join the two with `flotilla admin range merge --hex`";
    case TXN_REFUSED_MISMATCH:
        return "the idempotency key was used before for another request, which may be done; this "
               "one was not";
    case TXN_REFUSED_HOLD_ENDED:
        return "the hold has ended, or never existed";
    case TXN_REFUSED_PROTECTED:
        return "the span has protected rows";
    }
    return "unknown result";
}
