/* A log entry of a range from any bytes: refused, or all its commands are there and lie within it.
 */
#include "base/assert.h"
#include "range/formats/entry.h"
#include "range/gc/gc.h"
#include "range/limits.h"
#include "range/protocol/import_message.h"
#include "range/split_merge/split_merge.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_import(struct slice body) {
    struct range_import import;
    struct buf again = {0};
    ASSERT_CMP(range_import_bytes_from(body, SLICE_LITERAL("m")), <=, body.len);
    if (range_import_stages(body, &import)) ASSERT_CMP(import.rows.len, <, body.len);
    if (!range_import_decode(body, &import)) return;
    ASSERT_CMP(range_import_bytes_from(body, import.first_key), ==, import.rows.len);
    range_import_encode(&again, &import);
    /* A table has varints, which may be longer than they need to be. */
    ASSERT(import.table.number ? range_import_decode(slice_from_buf(&again), &import)
                               : slice_equal(slice_from_buf(&again), body));
    buf_done(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct range_entry entry;
    enum range_entry_kind kind;
    struct slice body;
    if (range_entry_open(slice_make(data, size), &kind, &body) != STATUS_OK) return 0;
    if (kind == RANGE_ENTRY_IMPORT || kind == RANGE_ENTRY_INCREMENT) try_import(body);
    if (kind == RANGE_ENTRY_EXPIRY) {
        struct buf why = {0};
        ASSERT((range_expiry_check(body, &why) == STATUS_OK) == (body.len == 3 * sizeof(uint64_t)));
        buf_done(&why);
    }
    if (kind == RANGE_ENTRY_COHESION) {
        struct buf why = {0};
        ASSERT(range_cohesion_check(body, &why) == STATUS_OK ? body.len == 1 : why.len > 0);
        buf_done(&why);
    }
    if (kind != RANGE_ENTRY_COMMANDS || range_entry_decode(body, &entry) != STATUS_OK) return 0;
    ASSERT_CMP(entry.count, >, 0);
    ASSERT_CMP(entry.count, <=, RANGE_ENTRY_COMMANDS_MAX);
    struct range_entry walk = entry, again;
    struct buf bytes = {0};
    range_entry_begin(&bytes, kind, CLUSTER_VERSION_NEWEST);
    range_entry_begin_commands(&bytes, entry.span_version, entry.count);
    for (uint32_t i = 0; i < entry.count; i++) {
        struct slice command = range_entry_next(&walk);
        ASSERT(command.data >= data && command.data + command.len <= data + size);
        size_t at = range_entry_add(&bytes, command);
        ASSERT(slice_equal(slice_make(bytes.data + at, command.len), command));
    }
    enum status status = range_entry_open(slice_from_buf(&bytes), &kind, &body);
    ASSERT(status == STATUS_OK);
    status = range_entry_decode(body, &again);
    ASSERT(status == STATUS_OK);
    ASSERT_CMP(again.count, ==, entry.count);
    ASSERT_CMP(again.span_version, ==, entry.span_version);
    buf_done(&bytes);
    return 0;
}
