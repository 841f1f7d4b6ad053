/* Any bytes as a key or a value of a ledger. Keys, terms and notes have one form each. What a
 * record or an end says survives being written again. */
#include "base/assert.h"
#include "layers/ledger/calls/authorization.h"
#include "layers/ledger/calls/cursor.h"
#include "layers/ledger/rows/catalog.h"
#include "layers/ledger/rows/imports.h"
#include "layers/ledger/rows/marker.h"
#include "layers/ledger/rows/rows.h"
#include "layers/ledger/rows/traces.h"
#include "txn/reserved.h"

static void try_imports(struct arena *arena, struct slice bytes) {
    struct ledger_imports imports;
    struct buf text = {0};
    if (bytes.len == 0 || !ledger_imports_decode(bytes, &imports)) return;
    ASSERT(slice_equal(ledger_imports_encode(arena, &imports), bytes));
    for (uint32_t i = 0; i < imports.count; i++) {
        ASSERT(ledger_imports_obstacle(&imports, &imports.traces[i]));
        ledger_import_trace_explain(&text, &imports.traces[i], SLICE_LITERAL("shop"), SLICE_EMPTY);
    }
    buf_done(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_cursor(struct arena *arena, struct slice text) {
    struct ledger_position position, again;
    if (!ledger_position_decode(arena, text, &position) || position.key.len > LEDGER_ID_BYTES_MAX)
        return;
    ASSERT(ledger_position_decode(arena, ledger_position_encode(arena, &position), &again));
    ASSERT(slice_equal(again.key, position.key) && again.moment == position.moment);
}

static void try_record(struct arena *arena, struct slice bytes) {
    struct ledger_record record;
    if (!ledger_record_decode(arena, bytes, 0, &record)) return;
    const struct slice written = ledger_record_encode(arena, &record);
    ASSERT(ledger_record_decode(arena, written, 0, &record));
    ASSERT(slice_equal(ledger_record_encode(arena, &record), written));
    ASSERT(ledger_kind_name(record.kind) && ledger_cause_name(record.decline.cause));
    for (uint32_t i = 0; i < record.leg_count; i++)
        ASSERT(ledger_amount_fits(ledger_movement_of(record.kind, &record.legs[i]).held));
}

/* Whatever progress can be read can be read again after one more step. */
static void try_progress(struct arena *arena, struct slice bytes) {
    struct ledger_leg legs[] = {{SLICE_LITERAL("x"), -1}, {SLICE_LITERAL("y"), 1}};
    const struct ledger_record pending = {LEDGER_PENDING, .id = SLICE_LITERAL("p"), .leg_count = 2,
                                          .legs = legs};
    const struct ledger_end end = {LEDGER_PENDING, .progress = bytes};
    struct ledger_record raise = pending;
    struct ledger_authorization now;
    raise.of = pending.id;
    if (ledger_authorization_of(arena, &pending, &end, &now) &&
        ledger_authorization_advance(arena, &now, &raise))
        ASSERT(ledger_authorization_of(arena, &pending, &now.end, &now));
}

static void try_catalog(struct arena *arena, struct slice bytes) {
    const struct slice shop = SLICE_LITERAL("shop");
    struct ledger_catalog_entry entry;
    struct slice ledger;
    if (bytes.len > 0 && bytes.len <= TXN_RESERVED_NAME_BYTES_MAX &&
        ledger_catalog_key_decode(arena, txn_reserved_key(arena, bytes), &ledger))
        ASSERT(slice_equal(txn_reserved_name(ledger_catalog_key(arena, ledger)), bytes));
    if (!ledger_catalog_decode(arena, bytes, 1, &entry)) return;
    ASSERT(slice_equal(ledger_catalog_put(arena, shop, &entry).value, bytes));
    if (!ledger_catalog_set(arena, &entry, 5, shop)) return;
    ASSERT(ledger_catalog_decode(arena, ledger_catalog_put(arena, shop, &entry).value, 2, &entry));
    ASSERT(slice_equal(ledger_catalog_field(&entry, 5), shop));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const struct slice bytes = slice_make(data, size);
    struct arena arena = {0};
    struct ledger_key key;
    struct ledger_terms terms;
    struct ledger_note note;
    struct ledger_end end;
    struct ledger_change_record change;
    struct ledger_decision decision;
    if (ledger_key_decode(&arena, bytes, &key))
        ASSERT(slice_equal(ledger_key_encode(&arena, &key), bytes));
    if (ledger_terms_decode(bytes, &terms))
        ASSERT(slice_equal(ledger_terms_encode(&arena, &terms), bytes));
    if (ledger_note_decode(bytes, &note))
        ASSERT(slice_equal(ledger_note_encode(&arena, &note), bytes));
    if (ledger_end_decode(bytes, 0, &end))
        ASSERT(slice_equal(ledger_end_encode(&arena, &end), bytes));
    if (ledger_change_decode(bytes, 0, &change))
        ASSERT(slice_equal(ledger_change_encode(&arena, &change), bytes));
    if (ledger_decision_decode(bytes, &decision))
        ASSERT(slice_equal(ledger_decision_encode(&arena, &decision), bytes));
    const struct ledger_marker marker = ledger_marker_decode(bytes);
    const struct ledger_marker again = ledger_marker_decode(ledger_marker_encode(&arena, &marker));
    ASSERT(again.kind == marker.kind && again.source == marker.source &&
           again.moment == marker.moment);
    struct ledger_traces traces;
    if (ledger_traces_decode(&arena, bytes, &traces))
        ASSERT(slice_equal(ledger_traces_encode(&arena, &traces), bytes));
    try_catalog(&arena, bytes);
    try_imports(&arena, bytes);
    try_record(&arena, bytes);
    try_progress(&arena, bytes);
    try_cursor(&arena, bytes);
    try_cursor(&arena, ledger_cursor_encode(&arena, bytes));
    arena_done(&arena);
    return 0;
}
