/* Locks as bytes: in their rows, and in answers (locks.h). */
#include "storage/mvcc.h"
#include "txn/locks/member_writes.h"
#include "txn/reserved/short_form.h"

#define ROW_FORMAT_VERSION 2U
#define ROW_FORMAT_GROUP 4U
#define ROW_FORMAT_TRACKED 5U
#define ROW_FORMAT_EXPIRING 6U
#define ROW_FLAG_SHORT 0x80U
#define ROW_FLAG_JOURNALS 0x40U

bool txn_id_equal(const struct txn_id *a, const struct txn_id *b) {
    return memcmp(a->bytes, b->bytes, sizeof(a->bytes)) == 0;
}

void txn_lock_encode_row_key(struct buf *out, const struct txn_lock *lock) {
    mvcc_encode_key(out, lock->key);
    encode_u64(out, lock->locked_ts);
    encode_u8(out, (uint8_t)lock->kind);
}

static uint8_t row_format_of(const struct txn_lock *lock) {
    if (lock->members.len > 0) return ROW_FORMAT_GROUP;
    if (lock->lifetime.deadline_ms > 0) return ROW_FORMAT_EXPIRING;
    return mvcc_meta_is_set(&lock->meta) ? ROW_FORMAT_TRACKED : ROW_FORMAT_VERSION;
}

static void encode_owner_key(struct buf *out, struct txn_short_key key, bool short_row) {
    if (!key.prefixed) key = txn_key_shorten(key.rest);
    if (short_row)
        txn_short_key_encode(out, key);
    else
        txn_short_key_encode_long(out, key);
}

/* Anchor and part. False: one of them is empty. */
static bool decode_owner(struct decoder *in, struct txn_lock *lock) {
    struct txn_short_key keys[2];
    for (int i = 0; i < 2; i++)
        keys[i] = lock->short_row ? txn_short_key_decode(in) : txn_key_shorten(decode_bytes(in));
    lock->anchor = keys[0].rest;
    lock->anchor_prefixed = keys[0].prefixed;
    lock->part = keys[1].rest;
    lock->part_prefixed = keys[1].prefixed;
    return (lock->anchor_prefixed || lock->anchor.len > 0) &&
           (lock->part_prefixed || lock->part.len > 0);
}

void txn_lock_encode_row(struct buf *out, const struct txn_lock *lock) {
    uint8_t version = row_format_of(lock);
    encode_u8(out, version | (lock->short_row ? ROW_FLAG_SHORT : 0) |
                       (lock->journals ? ROW_FLAG_JOURNALS : 0));
    encode_u8(out, (uint8_t)lock->kind);
    encode_u64(out, lock->ts);
    encode_u64(out, lock->locked_ts);
    buf_append(out, slice_make(lock->id.bytes, sizeof(lock->id.bytes)));
    encode_varint(out, lock->age);
    encode_varint(out, lock->request);
    encode_owner_key(out, (struct txn_short_key){lock->anchor, lock->anchor_prefixed},
                     lock->short_row);
    encode_owner_key(out, (struct txn_short_key){lock->part, lock->part_prefixed}, lock->short_row);
    if (lock->journals) encode_bytes(out, lock->entries);
    if (lock->members.len > 0) {
        encode_bytes(out, lock->members);
        txn_amount_encode(out, lock->down);
    }
    if (version == ROW_FORMAT_TRACKED) mvcc_meta_encode(out, &lock->meta);
    if (version == ROW_FORMAT_EXPIRING) txn_lifetime_encode(out, lock->lifetime);
    if (lock->kind == TXN_LOCK_PUT) buf_append(out, lock->value);
    if (lock->kind == TXN_LOCK_CLEAR) {
        encode_u8(out, lock->is_vacant);
        encode_varint(out, lock->as_of);
    }
    if (lock->kind == TXN_LOCK_INTERVAL || lock->kind == TXN_LOCK_CLEAR) buf_append(out, lock->end);
    if (!txn_lock_is_add(lock)) return;
    txn_amount_encode(out, lock->delta);
    txn_amount_encode(out, lock->minimum);
    txn_amount_encode(out, lock->maximum);
}

enum status txn_lock_decode_row(struct slice row, struct txn_lock *ret_lock) {
    struct decoder in = decoder_make(row);
    uint8_t first = decode_u8(&in),
            version = first & (uint8_t) ~(ROW_FLAG_SHORT | ROW_FLAG_JOURNALS);
    if (in.failed) return STATUS_CORRUPTION;
    if (version != ROW_FORMAT_VERSION && version != ROW_FORMAT_GROUP &&
        version != ROW_FORMAT_TRACKED && version != ROW_FORMAT_EXPIRING)
        return STATUS_UNSUPPORTED;
    struct txn_lock lock = {.kind = (enum txn_lock_kind)decode_u8(&in)};
    lock.short_row = first & ROW_FLAG_SHORT;
    lock.journals = first & ROW_FLAG_JOURNALS;
    lock.ts = decode_u64(&in);
    lock.locked_ts = decode_u64(&in);
    struct slice id = decode_fixed(&in, sizeof(lock.id.bytes));
    lock.age = decode_varint(&in);
    lock.request = decode_varint(&in);
    if (!decode_owner(&in, &lock)) return STATUS_CORRUPTION;
    if (lock.journals) lock.entries = decode_bytes(&in);
    if (version == ROW_FORMAT_GROUP) {
        lock.members = decode_bytes(&in);
        lock.down = txn_amount_decode(&in);
        if (!txn_member_writes_are_sound(&lock)) return STATUS_CORRUPTION;
    }
    if (version >= ROW_FORMAT_TRACKED && lock.kind != TXN_LOCK_PUT) return STATUS_CORRUPTION;
    if (version == ROW_FORMAT_TRACKED) lock.meta = mvcc_meta_decode(&in);
    if (version == ROW_FORMAT_EXPIRING) lock.lifetime = txn_lifetime_decode(&in);
    if (lock.kind == TXN_LOCK_PUT) lock.value = decode_fixed(&in, decoder_left(&in));
    if (lock.kind == TXN_LOCK_CLEAR) {
        const uint8_t is_vacant = decode_u8(&in);
        if (is_vacant > 1 || version != ROW_FORMAT_VERSION) return STATUS_CORRUPTION;
        lock.is_vacant = is_vacant;
        lock.as_of = decode_varint(&in);
    }
    if (lock.kind == TXN_LOCK_INTERVAL || lock.kind == TXN_LOCK_CLEAR)
        lock.end = decode_fixed(&in, decoder_left(&in));
    if (txn_lock_is_add(&lock)) {
        lock.delta = txn_amount_decode(&in);
        lock.minimum = txn_amount_decode(&in);
        lock.maximum = txn_amount_decode(&in);
    }
    if (!decoder_finished(&in) || lock.kind < TXN_LOCK_PUT || lock.kind > TXN_LOCK_CLEAR)
        return STATUS_CORRUPTION;
    memcpy(lock.id.bytes, id.data, id.len);
    *ret_lock = lock;
    return STATUS_OK;
}

void txn_lock_encode(struct buf *out, const struct txn_lock *lock) {
    encode_bytes(out, lock->key);
    encode_varint(out, lock->ts);
    buf_append(out, slice_make(lock->id.bytes, sizeof(lock->id.bytes)));
    encode_varint(out, lock->age);
    encode_bytes(out, lock->anchor);
    encode_bytes(out, lock->part);
}

enum status txn_lock_decode(struct slice bytes, struct txn_lock *ret_lock) {
    struct decoder in = decoder_make(bytes);
    return txn_lock_decode_next(&in, ret_lock);
}

enum status txn_lock_decode_next(struct decoder *in, struct txn_lock *ret_lock) {
    struct txn_lock lock = {.key = decode_bytes(in)};
    lock.ts = decode_varint(in);
    struct slice id = decode_fixed(in, sizeof(lock.id.bytes));
    lock.age = decode_varint(in);
    lock.anchor = decode_bytes(in);
    lock.part = decode_bytes(in);
    if (in->failed || lock.key.len == 0 || lock.anchor.len == 0 || lock.part.len == 0)
        return STATUS_CORRUPTION;
    memcpy(lock.id.bytes, id.data, id.len);
    *ret_lock = lock;
    return STATUS_OK;
}
