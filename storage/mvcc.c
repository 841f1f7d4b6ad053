/* The keys and rows of versions: their encoding, and the writes and reads of one key. */
#include "storage/mvcc.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/containers/padded.h"
#include "base/memory.h"
#include "storage/clears/clears.h"
#include "storage/limits.h"
#include "storage/mvcc_format.h"

static size_t encoded_bytes_max(struct slice user_key) {
    return 2 * user_key.len + TERMINATOR_BYTES;
}

/* Writes enc(user_key) to `out`, which has encoded_bytes_max() bytes; returns how many it used. */
static size_t encode_key(uint8_t *out, struct slice user_key) {
    uint8_t *to = out;
    for (size_t at = 0; at < user_key.len;) {
        const uint8_t *from = user_key.data + at;
        const uint8_t *zero = memchr(from, ESCAPE, user_key.len - at);
        size_t run = zero ? (size_t)(zero - from) : user_key.len - at;
        memcpy(to, from, run);
        to += run;
        at += run;
        if (zero) {
            *to++ = ESCAPE;
            *to++ = ESCAPED_ZERO;
            at++;
        }
    }
    *to++ = ESCAPE;
    *to++ = TERMINATOR;
    return (size_t)(to - out);
}

void mvcc_encode_key(struct buf *out, struct slice user_key) {
    if (padded_known_bytes(user_key) > 0) {
        buf_reserve(out, PADDING_BYTES + encoded_bytes_max(padded_tail(user_key)));
        buf_append(out, slice_make(padded_padding, PADDING_BYTES));
        user_key = padded_tail(user_key);
    }
    buf_reserve(out, encoded_bytes_max(user_key));
    out->len += encode_key(out->data + out->len, user_key);
}

enum status mvcc_decode_key(struct slice *in_out, struct buf *ret_user_key) {
    buf_clear(ret_user_key);
    if (in_out->len == 0) return STATUS_CORRUPTION;
    const uint8_t *at = in_out->data, *end = at + in_out->len;
    for (;;) {
        const uint8_t *escape = at < end ? memchr(at, ESCAPE, (size_t)(end - at)) : NULL;
        if (!escape || escape + 1 == end) return STATUS_CORRUPTION;
        buf_append(ret_user_key, slice_make(at, (size_t)(escape - at)));
        at = escape + 2;
        if (escape[1] == TERMINATOR) break;
        if (escape[1] != ESCAPED_ZERO) return STATUS_CORRUPTION;
        buf_append_byte(ret_user_key, 0);
    }
    *in_out = slice_make(at, (size_t)(end - at));
    return STATUS_OK;
}

void mvcc_append_version(struct buf *out, uint64_t commit_ts) {
    buf_reserve(out, MVCC_VERSION_BYTES);
    encode_version(out->data + out->len, commit_ts);
    out->len += MVCC_VERSION_BYTES;
}

void mvcc_encode_version_key(struct buf *out, struct slice user_key, uint64_t commit_ts) {
    mvcc_encode_key(out, user_key);
    mvcc_append_version(out, commit_ts);
}

enum status mvcc_decode_version_key(struct slice key, struct buf *ret_user_key,
                                    uint64_t *ret_commit_ts) {
    enum status status = mvcc_decode_key(&key, ret_user_key);
    if (status != STATUS_OK) return status;
    if (key.len != MVCC_VERSION_BYTES) return STATUS_CORRUPTION;
    *ret_commit_ts = decode_version(key.data);
    return STATUS_OK;
}

void mvcc_span_bounds(enum storage_family family, struct slice start, struct slice end,
                      struct buf *ret_begin, struct buf *ret_end) {
    ASSERT(family == STORAGE_DATA || family == STORAGE_LOCK || family == STORAGE_META);
    buf_clear(ret_begin);
    buf_clear(ret_end);
    if (family == STORAGE_META) {
        buf_append_byte(ret_begin, MVCC_META_USER_KEYED);
        buf_append_byte(ret_end, end.len > 0 ? MVCC_META_USER_KEYED : MVCC_META_USER_KEYED + 1);
    }
    /* enc(start) sorts at or before every record of `start` and behind those of all smaller keys.
     * No start: from the first record, without an enc("") that would be behind nothing. */
    if (start.len > 0) mvcc_encode_key(ret_begin, start);
    if (end.len > 0) mvcc_encode_key(ret_end, end);
}

/* A key for a point read or write: on the stack unless the user key is long. */
struct version_key {
    uint8_t *data;
    size_t len;
    struct padded_chain slot;
    uint8_t stack[512];
};

/* False: there is no slot for it. */
static bool version_key_pad(struct version_key *key, struct slice tail) {
    key->data = padded_take(&key->slot, encoded_bytes_max(tail) + MVCC_VERSION_BYTES);
    if (key->data) key->len = PADDING_BYTES + encode_key(key->data + PADDING_BYTES, tail);
    return key->data != NULL;
}

static void version_key_init(struct version_key *key, struct slice user_key, uint64_t ts) {
    size_t bytes_max = encoded_bytes_max(user_key) + MVCC_VERSION_BYTES;
    key->slot = (struct padded_chain){0};
    if (!padded_is(user_key) || !version_key_pad(key, padded_tail(user_key))) {
        key->data = bytes_max <= sizeof(key->stack) ? key->stack : memory_alloc(bytes_max);
        key->len = encode_key(key->data, user_key);
    }
    encode_version(key->data + key->len, ts);
    key->len += MVCC_VERSION_BYTES;
}

static void version_key_done(struct version_key *key) {
    if (key->slot.first != 0)
        padded_give_back(&key->slot);
    else if (key->data != key->stack)
        memory_free(key->data);
}

static struct slice version_key_slice(const struct version_key *key) {
    return slice_make(key->data, key->len);
}

static uint8_t *append(uint8_t *to, struct slice bytes) {
    if (bytes.len > 0) memcpy(to, bytes.data, bytes.len);
    return to + bytes.len;
}

/* A row of two parts. */
static void put_row(struct storage_batch *batch, struct slice user_key, uint64_t commit_ts,
                    struct slice head, struct slice value) {
    struct version_key key;
    version_key_init(&key, user_key, commit_ts);
    uint8_t stack[1024];
    size_t len = head.len + value.len;
    uint8_t *row = len <= sizeof(stack) ? stack : memory_alloc(len);
    (void)append(append(row, head), value);
    storage_batch_put(batch, STORAGE_DATA, version_key_slice(&key), slice_make(row, len));
    if (row != stack) memory_free(row);
    version_key_done(&key);
}

void mvcc_put(struct storage_batch *batch, struct slice user_key, uint64_t commit_ts,
              struct slice value) {
    uint8_t kind = MVCC_PUT;
    put_row(batch, user_key, commit_ts, slice_make(&kind, 1), value);
}

void mvcc_encode_put(struct buf *out, struct slice note, struct slice value) {
    encode_u8(out, note.len > 0 ? NOTED_PUT : MVCC_PUT);
    if (note.len > 0) encode_bytes(out, note);
    buf_append(out, value);
}

void mvcc_put_noted(struct storage_batch *batch, struct slice user_key, uint64_t commit_ts,
                    struct slice note, struct slice value) {
    struct buf head = {0};
    mvcc_encode_put(&head, note, SLICE_EMPTY);
    put_row(batch, user_key, commit_ts, slice_from_buf(&head), value);
    buf_done(&head);
}

void mvcc_put_tracked(struct storage_batch *batch, struct slice user_key, uint64_t commit_ts,
                      const struct mvcc_meta *meta, struct slice value) {
    struct buf head = {0};
    encode_u8(&head, TRACKED_PUT);
    mvcc_meta_encode(&head, meta);
    put_row(batch, user_key, commit_ts, slice_from_buf(&head), value);
    buf_done(&head);
}

void mvcc_put_with_deadline(struct storage_batch *batch, struct slice user_key,
                            const struct mvcc_version *version) {
    struct buf head = {0};
    ASSERT(version->meta.deadline_ms > 0 && !mvcc_meta_is_set(&version->meta));
    encode_u8(&head, version->kind == MVCC_PUT ? EXPIRING_PUT : MVCC_DELETE);
    encode_varint(&head, version->meta.deadline_ms);
    put_row(batch, user_key, version->commit_ts, slice_from_buf(&head), version->value);
    buf_done(&head);
}

void mvcc_delete(struct storage_batch *batch, struct slice user_key, uint64_t commit_ts) {
    struct version_key key;
    version_key_init(&key, user_key, commit_ts);
    uint8_t record = MVCC_DELETE;
    storage_batch_put(batch, STORAGE_DATA, version_key_slice(&key), slice_make(&record, 1));
    version_key_done(&key);
}

enum status mvcc_decode_row(struct slice row, struct mvcc_version *ret_version) {
    return decode_record(row, ret_version);
}

uint64_t mvcc_version_of(struct slice version_key) {
    ASSERT_CMP(version_key.len, >, MVCC_VERSION_BYTES);
    return decode_version(version_key.data + version_key.len - MVCC_VERSION_BYTES);
}

bool mvcc_row_has_note(struct slice row) {
    return row.len > 0 && row.data[0] == NOTED_PUT;
}

bool mvcc_row_is_deletion(struct slice row) {
    return row.len > 0 && row.data[0] == MVCC_DELETE;
}

struct slice mvcc_row_note(struct slice row) {
    struct decoder in = decoder_make(row);
    if (decode_u8(&in) != NOTED_PUT) return SLICE_EMPTY;
    struct slice note = decode_bytes(&in);
    return in.failed ? SLICE_EMPTY : note;
}

void mvcc_behind_key(struct buf *prefix) {
    ASSERT(prefix->len >= TERMINATOR_BYTES && prefix->data[prefix->len - 1] == TERMINATOR);
    prefix->data[prefix->len - 1] = TERMINATOR_SUCCESSOR;
}

/* How long the enc(user key) is that `bytes` begin with; 0: they begin with none. */
static size_t encoded_key_bytes(struct slice bytes) {
    for (size_t at = 0; at + 1 < bytes.len; at++) {
        const uint8_t *escape = memchr(bytes.data + at, ESCAPE, bytes.len - at - 1);
        if (!escape) return 0;
        at = (size_t)(escape + 1 - bytes.data);
        if (bytes.data[at] == TERMINATOR) return at + 1;
    }
    return 0;
}

static const uint8_t dated_prefix[2] = {0xf1, 0x07};
#define DATE_END 8u /* the offset behind the date in an id */

void mvcc_date_transaction(uint8_t id[MVCC_TRANSACTION_ID_BYTES], uint64_t ts) {
    uint64_t ms = ts >> MVCC_TS_COUNTER_BITS;
    memcpy(id, dated_prefix, sizeof(dated_prefix));
    for (size_t at = DATE_END; at > sizeof(dated_prefix); ms >>= 8)
        id[--at] = (uint8_t)ms;
}

uint64_t mvcc_transaction_date(const uint8_t id[MVCC_TRANSACTION_ID_BYTES]) {
    uint64_t ms = 0;
    if (memcmp(id, dated_prefix, sizeof(dated_prefix)) != 0) return MVCC_TS_MAX;
    for (size_t at = sizeof(dated_prefix); at < DATE_END; at++)
        ms = ms << 8 | id[at];
    return ms <= MVCC_TS_MAX >> MVCC_TS_COUNTER_BITS ? ms << MVCC_TS_COUNTER_BITS : MVCC_TS_MAX;
}

bool mvcc_expiring_record(struct slice meta_key, struct slice value,
                          struct mvcc_record *ret_record) {
    if (meta_key.len == 0 || meta_key.data[0] != MVCC_META_USER_KEYED) return false;
    struct slice rest = slice_make(meta_key.data + 1, meta_key.len - 1);
    size_t key_bytes = encoded_key_bytes(rest);
    if (key_bytes == 0 || key_bytes == rest.len) return false;
    uint8_t tag = rest.data[key_bytes];
    if (tag != MVCC_TAG_INSERTING && tag != MVCC_TAG_OTHERS && tag != MVCC_TAG_TRANSACTION)
        return false;
    struct decoder in = decoder_make(value);
    (void)decode_u8(&in); /* every version begins alike */
    *ret_record = (struct mvcc_record){.encoded_key = slice_make(rest.data, key_bytes),
                                       .commit_ts = decode_u64(&in),
                                       .is_mark = tag == MVCC_TAG_TRANSACTION,
                                       .date_ts = MVCC_TS_MAX};
    if (ret_record->is_mark && decode_u8(&in) != MVCC_TRANSACTION_ENDED) return false;
    if (ret_record->is_mark && rest.len - key_bytes > MVCC_TRANSACTION_ID_BYTES)
        ret_record->date_ts = mvcc_transaction_date(rest.data + key_bytes + 1);
    return !in.failed;
}

struct storage_iterator *mvcc_iterator_new(const struct mvcc_reader *reader, struct slice begin,
                                           struct slice end, uint64_t until_ts) {
    return storage_iterator_with_clears(
        storage_iterator_new(reader->engine, reader->snapshot, STORAGE_DATA, begin, end),
        &(struct storage_span){STORAGE_DATA, begin, end},
        storage_clears_of(reader->engine, reader->snapshot), until_ts);
}

static void mind_clears(const struct mvcc_reader *reader, struct slice encoded_key,
                        uint64_t read_ts, struct mvcc_version *version) {
    struct storage_clears *clears = storage_clears_of(reader->engine, reader->snapshot);
    if (!clears) return;
    const uint64_t ts =
        storage_clears_deletion(clears, encoded_key, version->commit_ts, MVCC_TS_MAX);
    if (ts > 0 && ts <= read_ts)
        *version = (struct mvcc_version){.commit_ts = ts, .kind = MVCC_DELETE};
    storage_clears_unref(clears);
}

struct get_ctx {
    struct buf *value_out;
    struct mvcc_version version;
    enum status status;
};

static void on_version(void *ctx, struct slice key, struct slice value) {
    struct get_ctx *get = ctx;
    get->version.commit_ts = decode_version(key.data + key.len - MVCC_VERSION_BYTES);
    get->status = decode_record(value, &get->version);
    if (get->status != STATUS_OK) return;
    buf_assign(get->value_out, get->version.value);
    get->version.value = slice_from_buf(get->value_out);
}

enum status mvcc_get(const struct mvcc_reader *reader, struct slice user_key, uint64_t read_ts,
                     struct buf *value_out, struct mvcc_version *ret_version) {
    struct version_key key;
    version_key_init(&key, user_key, read_ts);
    struct get_ctx get = {.value_out = value_out};
    enum status status = storage_get_version(reader->engine, reader->snapshot,
                                             version_key_slice(&key), on_version, &get);
    if (status == STATUS_OK) status = get.status;
    if (status == STATUS_OK && get.version.kind == MVCC_PUT)
        mind_clears(reader, slice_make(key.data, key.len - MVCC_VERSION_BYTES), read_ts,
                    &get.version);
    version_key_done(&key);
    if (status == STATUS_OK) *ret_version = get.version;
    return status;
}
