#include "layers/ledger/rows/catalog.h"

#include "base/assert.h"
#include "txn/reserved.h"

#define KIND 'L'
#define NAME_MASK 0x80U
#define FORMAT 1U

_Static_assert(LEDGER_CATALOG_BYTES_MAX <= TXN_VALUE_BYTES_MAX, "an entry is one row");

/* ---- keys ---- */

struct slice ledger_catalog_key(struct arena *arena, struct slice ledger) {
    uint8_t name[1 + ACCESS_NAME_BYTES_MAX] = {KIND};
    ASSERT(ledger_name_is_valid(ledger));
    for (size_t i = 0; i < ledger.len; i++)
        name[1 + i] = (uint8_t)(ledger.data[i] ^ NAME_MASK);
    return txn_reserved_key(arena, slice_make(name, 1 + ledger.len));
}

struct ledger_span ledger_catalog_span(struct arena *arena) {
    static const uint8_t bounds[] = {KIND, KIND + 1};
    return (struct ledger_span){txn_reserved_key(arena, slice_make(&bounds[0], 1)),
                                txn_reserved_key(arena, slice_make(&bounds[1], 1))};
}

bool ledger_catalog_key_decode(struct arena *arena, struct slice key, struct slice *ret_ledger) {
    uint8_t plain[ACCESS_NAME_BYTES_MAX];
    if (!txn_key_is_reserved(key)) return false;
    const struct slice name = txn_reserved_name(key);
    if (name.data[0] != KIND || name.len > 1 + sizeof(plain)) return false;
    for (size_t i = 1; i < name.len; i++)
        plain[i - 1] = (uint8_t)(name.data[i] ^ NAME_MASK);
    const struct slice ledger = slice_make(plain, name.len - 1);
    if (!ledger_name_is_valid(ledger)) return false;
    *ret_ledger = arena_copy(arena, ledger);
    return true;
}

/* ---- fields ---- */

struct field {
    unsigned tag;
    struct slice bytes;
};

/* False: at the end, or the decoder has failed. */
static bool take_field(struct decoder *in, struct field *ret_field) {
    if (decoder_left(in) == 0) return false;
    ret_field->tag = decode_u8(in);
    ret_field->bytes = decode_bytes(in);
    return !in->failed;
}

static void encode_field(struct buf *out, struct field field) {
    if (field.bytes.len == 0) return;
    encode_u8(out, (uint8_t)field.tag);
    encode_bytes(out, field.bytes);
}

static bool are_fields(struct slice bytes) {
    struct decoder in = decoder_make(bytes);
    struct field field;
    for (unsigned last = 0; take_field(&in, &field); last = field.tag)
        if (field.tag <= last || field.bytes.len == 0) return false;
    return decoder_finished(&in);
}

bool ledger_catalog_decode(struct arena *arena, struct slice value, uint64_t version,
                           struct ledger_catalog_entry *ret_entry) {
    if (version == 0) {
        *ret_entry = (struct ledger_catalog_entry){0};
        return true;
    }
    if (value.len == 0 || value.len > LEDGER_CATALOG_BYTES_MAX || value.data[0] != FORMAT)
        return false;
    const struct slice fields = slice_make(value.data + 1, value.len - 1);
    if (!are_fields(fields)) return false;
    *ret_entry = (struct ledger_catalog_entry){version, arena_copy(arena, fields)};
    return true;
}

struct slice ledger_catalog_field(const struct ledger_catalog_entry *entry,
                                  enum ledger_catalog_tag tag) {
    struct decoder in = decoder_make(entry->fields);
    struct field field;
    while (take_field(&in, &field))
        if (field.tag == tag) return field.bytes;
    return SLICE_EMPTY;
}

/* Those with a tag from `first` to `last`. */
static void copy_fields(struct buf *out, struct slice fields, unsigned first, unsigned last) {
    struct decoder in = decoder_make(fields);
    struct field field;
    while (take_field(&in, &field))
        if (field.tag >= first && field.tag <= last) encode_field(out, field);
}

bool ledger_catalog_set(struct arena *arena, struct ledger_catalog_entry *entry,
                        enum ledger_catalog_tag tag, struct slice bytes) {
    struct buf fields = {0};
    ASSERT(tag >= LEDGER_CATALOG_TAG_MIN && tag <= LEDGER_CATALOG_TAG_MAX);
    copy_fields(&fields, entry->fields, LEDGER_CATALOG_TAG_MIN, tag - 1U);
    encode_field(&fields, (struct field){tag, bytes});
    copy_fields(&fields, entry->fields, tag + 1U, LEDGER_CATALOG_TAG_MAX);
    const bool fits = 1 + fields.len <= LEDGER_CATALOG_BYTES_MAX;
    if (fits) entry->fields = arena_copy(arena, slice_from_buf(&fields));
    buf_done(&fields);
    return fits;
}

/* ---- writing ---- */

struct txn_guard ledger_catalog_guard(struct arena *arena, struct slice ledger,
                                      const struct ledger_catalog_entry *entry) {
    return (struct txn_guard){.kind = TXN_GUARD_VERSION,
                              .key = ledger_catalog_key(arena, ledger),
                              .version = entry->version};
}

struct txn_op ledger_catalog_put(struct arena *arena, struct slice ledger,
                                 const struct ledger_catalog_entry *entry) {
    struct buf value = {0};
    encode_u8(&value, FORMAT);
    buf_append(&value, entry->fields);
    const struct txn_op put = {.kind = TXN_OP_PUT,
                               .key = ledger_catalog_key(arena, ledger),
                               .value = arena_copy(arena, slice_from_buf(&value))};
    buf_done(&value);
    return put;
}
