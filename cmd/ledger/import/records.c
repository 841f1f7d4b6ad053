/* Records sort by their first fields. They never outlive the process.
 *
 *   movement  made up u8 ‖ id ‖ place u64be ‖ time varint ‖ account varint ‖ other account + 1
 *             varint ‖ amount ‖ has balance u8 ‖ balance ‖ data ‖ fee ‖ day's start varint ‖
 *             is opening u8 ‖ leg's fee ‖ its column varint
 *   transfer  time u64be ‖ place u64be ‖ has balance u8 ‖ balance ‖ id ‖ data ‖ leg count varint ‖
 *             each: (account varint ‖ amount) ‖ day's start varint ‖ is opening u8
 *
 * The place is the line, counted so that it grows with time. */
#include "base/assert.h"
#include "base/codec.h"
#include "base/memory.h"
#include "cmd/ledger/import/job.h"

/* It also gives the line of a place. */
static uint64_t place_of(const struct import_job *job, uint64_t line) {
    return job->forms.order == IMPORT_NEWEST_FIRST ? ~line : line;
}

void import_movement_encode(const struct import_job *job, const struct import_movement *movement,
                            struct buf *out) {
    buf_clear(out);
    encode_u8(out, movement->is_id_made_up);
    encode_bytes(out, movement->id);
    encode_u64_be(out, place_of(job, movement->line));
    encode_varint(out, movement->time_ms);
    encode_varint(out, movement->account->number);
    encode_varint(out, movement->other ? movement->other->number + UINT64_C(1) : 0);
    txn_amount_encode(out, movement->amount);
    encode_u8(out, movement->has_balance);
    txn_amount_encode(out, movement->balance);
    encode_bytes(out, movement->data);
    txn_amount_encode(out, movement->fee);
    encode_varint(out, movement->day_start_ms);
    encode_u8(out, movement->is_opening);
}

static struct import_account *account_at(const struct import_job *job, uint64_t number) {
    ASSERT_CMP(number, <, job->account_count);
    return job->accounts[number];
}

struct import_movement import_movement_decode(const struct import_job *job, struct slice record) {
    struct decoder in = decoder_make(record);
    struct import_movement movement = {.is_id_made_up = decode_u8(&in)};
    movement.id = decode_bytes(&in);
    movement.line = place_of(job, decode_u64_be(&in));
    movement.time_ms = decode_varint(&in);
    movement.account = account_at(job, decode_varint(&in));
    const uint64_t other = decode_varint(&in);
    movement.other = other > 0 ? account_at(job, other - 1) : NULL;
    movement.amount = txn_amount_decode(&in);
    movement.has_balance = decode_u8(&in);
    movement.balance = txn_amount_decode(&in);
    movement.data = decode_bytes(&in);
    movement.fee = txn_amount_decode(&in);
    movement.day_start_ms = decode_varint(&in);
    movement.is_opening = decode_u8(&in);
    ASSERT(decoder_finished(&in));
    return movement;
}

void import_transfer_encode(const struct import_job *job, const struct import_transfer *transfer,
                            struct buf *out) {
    const struct ledger_transfer *content = &transfer->content;
    buf_clear(out);
    encode_u64_be(out, content->time_ms);
    encode_u64_be(out, place_of(job, transfer->line));
    encode_u8(out, transfer->has_balance);
    txn_amount_encode(out, transfer->balance);
    encode_bytes(out, content->id);
    encode_bytes(out, content->data);
    encode_varint(out, content->leg_count);
    for (uint32_t i = 0; i < content->leg_count; i++) {
        encode_varint(out, transfer->accounts[i]->number);
        txn_amount_encode(out, content->legs[i].amount);
    }
    encode_varint(out, transfer->day_start_ms);
    encode_u8(out, transfer->is_opening);
}

static struct slice copy_to(uint8_t *room, struct slice text) {
    if (text.len > 0) memcpy(room, text.data, text.len);
    return slice_make(room, text.len);
}

struct import_transfer *import_transfer_decode(const struct import_job *job, struct slice record) {
    struct decoder in = decoder_make(record);
    struct import_transfer head = {.content.time_ms = decode_u64_be(&in)};
    struct ledger_transfer *content = &head.content;
    head.line = place_of(job, decode_u64_be(&in));
    head.has_balance = decode_u8(&in);
    head.balance = txn_amount_decode(&in);
    const struct slice id = decode_bytes(&in);
    const struct slice data = decode_bytes(&in);
    content->leg_count = (uint32_t)decode_varint(&in);
    const size_t leg_bytes = sizeof(struct ledger_leg) + sizeof(struct import_account *);
    struct import_transfer *transfer =
        memory_alloc(sizeof(head) + content->leg_count * leg_bytes + id.len + data.len);
    struct ledger_leg *legs = (struct ledger_leg *)(transfer + 1);
    struct import_account **accounts = (struct import_account **)(legs + content->leg_count);
    uint8_t *texts = (uint8_t *)(accounts + content->leg_count);
    for (uint32_t i = 0; i < content->leg_count; i++) {
        accounts[i] = account_at(job, decode_varint(&in));
        legs[i] = (struct ledger_leg){accounts[i]->node.key, txn_amount_decode(&in)};
    }
    head.day_start_ms = decode_varint(&in);
    head.is_opening = decode_u8(&in);
    ASSERT(decoder_finished(&in));
    content->id = copy_to(texts, id);
    content->data = copy_to(texts + id.len, data);
    content->legs = legs;
    head.accounts = accounts;
    *transfer = head;
    return transfer;
}
