#include "layers/ledger/rows/copy.h"

#include "base/numbers.h"
#include "storage/mvcc.h"
#include "txn/journal/entry.h"

static bool decode_entry(const struct ledger_copy_row *row, struct slice *ret_counter,
                         struct txn_journal_entry *ret_entry) {
    return txn_journal_key_parse(row->key, ret_counter, &ret_entry->name) &&
           txn_journal_value_decode(row->value, ret_entry);
}

/* ---- at the source ---- */

static void remember(struct ledger_copy_source *source, struct slice counter, txn_amount sum,
                     uint64_t version) {
    buf_assign(&source->counter, counter);
    source->sum = sum;
    source->version = version;
}

uint64_t ledger_copy_source_take(struct ledger_copy_source *source,
                                 const struct ledger_copy_row *row) {
    struct txn_journal_entry entry;
    struct slice counter;
    struct slice ledger;
    txn_amount number;
    if (!decode_entry(row, &counter, &entry)) {
        if (txn_amount_parse(row->value, &number)) remember(source, row->key, number, row->version);
        return ledger_of_key(row->key, &ledger) ? row->version : 0;
    }
    const bool would_hide_gap = entry.origin == TXN_JOURNAL_ADDED &&
                                slice_equal(counter, slice_from_buf(&source->counter)) &&
                                source->sum == entry.sum && source->version != entry.name.version;
    remember(source, counter, entry.sum - entry.delta, entry.previous);
    return would_hide_gap ? 0 : row->version;
}

void ledger_copy_source_done(struct ledger_copy_source *source) {
    buf_done(&source->counter);
    *source = (struct ledger_copy_source){0};
}

/* ---- at the target ---- */

enum ledger_copy_kind ledger_copy_kind_of(const struct ledger_copy_row *row) {
    struct txn_journal_entry entry;
    struct slice name;
    if (txn_journal_key_parse(row->key, &name, &entry.name)) {
        if (!txn_journal_value_decode(row->value, &entry)) return LEDGER_COPY_OTHER;
        if (entry.origin != TXN_JOURNAL_ADDED) return LEDGER_COPY_MOVED;
        const bool is_original = row->version > 0 && row->version == entry.name.version;
        return is_original ? LEDGER_COPY_ADDED : LEDGER_COPY_REWRITTEN;
    }
    if (row->version == 0 || !ledger_of_key(row->key, &name)) return LEDGER_COPY_OTHER;
    const bool ends_with_name = name.data + name.len + 1 == row->key.data + row->key.len;
    return ends_with_name ? LEDGER_COPY_MARKER : LEDGER_COPY_BOOKS;
}

uint64_t ledger_copy_moment(const struct ledger_copy_row *row) {
    struct txn_journal_name name;
    struct slice part;
    if (txn_journal_key_parse(row->key, &part, &name)) return min_u64(name.version, row->version);
    return ledger_of_key(row->key, &part) ? row->version : 0;
}

uint64_t ledger_copy_wait_ms(uint64_t moment, uint64_t now_ts) {
    if (moment <= now_ts) return 0;
    return (moment >> MVCC_TS_COUNTER_BITS) - (now_ts >> MVCC_TS_COUNTER_BITS) + 1;
}

static struct slice imported_entry(struct arena *arena, struct slice value) {
    struct txn_journal_entry entry;
    struct buf bytes = {0};
    const bool is_entry = txn_journal_value_decode(value, &entry);
    ASSERT(is_entry);
    entry.origin = TXN_JOURNAL_IMPORTED;
    txn_journal_value_encode(&bytes, &entry);
    value = arena_copy(arena, slice_from_buf(&bytes));
    buf_done(&bytes);
    return value;
}

/* A row that cannot be read stays as it is, for a check to find. */
static struct slice books_value(struct arena *arena, const struct ledger_copy_row *row,
                                uint64_t copy) {
    struct ledger_key key;
    struct ledger_record record;
    struct ledger_end end;
    struct ledger_change_record change;
    struct ledger_terms terms;
    if (!ledger_key_decode(arena, row->key, &key)) return row->value;
    if (key.row == LEDGER_ROW_RECORD &&
        ledger_record_decode(arena, row->value, row->version, &record))
        return ledger_record_encode(arena, &record);
    if (key.row == LEDGER_ROW_END && ledger_end_decode(row->value, row->version, &end))
        return ledger_end_encode(arena, &end);
    if (key.row == LEDGER_ROW_CHANGE && ledger_change_decode(row->value, row->version, &change))
        return ledger_change_encode(arena, &change);
    if (key.row != LEDGER_ROW_TERMS || copy == 0 || !ledger_terms_decode(row->value, &terms))
        return row->value;
    terms.copy = copy;
    return ledger_terms_encode(arena, &terms);
}

struct slice ledger_copy_value(struct arena *arena, const struct ledger_copy_row *row,
                               uint64_t copy) {
    const enum ledger_copy_kind kind = ledger_copy_kind_of(row);
    if (kind == LEDGER_COPY_ADDED) return imported_entry(arena, row->value);
    return kind == LEDGER_COPY_BOOKS ? books_value(arena, row, copy) : row->value;
}

/* ---- an entry that returns from a ledger's archive ---- */

struct slice ledger_copy_witness(struct arena *arena, const struct ledger_copy_row *entry,
                                 const struct ledger_copy_row *witnesses,
                                 enum ledger_witness which) {
    struct txn_journal_entry decoded;
    struct txn_journal_name opening;
    struct ledger_note note;
    struct ledger_key key = {0};
    struct slice counter;
    if (!decode_entry(entry, &counter, &decoded)) return entry->key;
    if (which == LEDGER_WITNESS_POINTER)
        return txn_journal_key(arena, counter, TXN_JOURNAL_POINTER);
    if (which == LEDGER_WITNESS_OPENING &&
        txn_journal_name_parse(witnesses[LEDGER_WITNESS_POINTER].value, &opening))
        return txn_journal_key(arena, counter, opening);
    if (which != LEDGER_WITNESS_TRANSFER || !ledger_note_decode(decoded.note, &note) ||
        !ledger_of_key(counter, &key.ledger))
        return entry->key;
    key.row = note.kind >= LEDGER_VOID ? LEDGER_ROW_END : LEDGER_ROW_RECORD;
    key.hash = ledger_hash(arena, note.transfer);
    return ledger_key_encode(arena, &key);
}

static bool was_booked(struct arena *arena, const struct txn_journal_entry *entry,
                       const struct ledger_copy_row *transfer) {
    struct ledger_note note;
    struct ledger_record record;
    struct ledger_end end;
    if (transfer->version == 0 || !ledger_note_decode(entry->note, &note)) return false;
    if (note.kind >= LEDGER_VOID)
        return ledger_end_decode(transfer->value, transfer->version, &end) &&
               end.version == entry->name.version;
    return ledger_record_decode(arena, transfer->value, transfer->version, &record) &&
           record.version == entry->name.version && record.decline.cause == LEDGER_CAUSE_NONE;
}

static bool decode_witness(const struct ledger_copy_row *row, struct txn_journal_entry *ret_entry) {
    struct slice counter;
    return row->version > 0 && decode_entry(row, &counter, ret_entry);
}

/* Files return in any order, so an entry's neighbours may be absent. Rows below an opening entry
 * count for nothing yet, so a later file may replace them. */
bool ledger_copy_fits(struct arena *arena, const struct ledger_copy_row *entry,
                      const struct ledger_copy_row witnesses[LEDGER_WITNESSES]) {
    const struct ledger_copy_row *named = &witnesses[LEDGER_WITNESS_OPENING];
    struct txn_journal_entry returning;
    struct txn_journal_entry stored;
    struct txn_journal_entry opening;
    struct slice counter;
    if (!decode_entry(entry, &counter, &returning) ||
        !was_booked(arena, &returning, &witnesses[LEDGER_WITNESS_TRANSFER]))
        return false;
    const bool is_below = slice_compare(entry->key, named->key) > 0;
    if (!decode_witness(&witnesses[LEDGER_WITNESS_STORED], &stored)) return is_below;
    if (is_below && decode_witness(named, &opening) && opening.origin == TXN_JOURNAL_OPENING)
        return true;
    if (stored.origin == TXN_JOURNAL_OPENING) return stored.sum == returning.sum;
    return stored.sum == returning.sum && stored.delta == returning.delta &&
           slice_equal(stored.note, returning.note);
}
