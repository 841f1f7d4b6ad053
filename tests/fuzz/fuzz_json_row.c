/* Any bytes as a line of `flotilla import`: they are refused with a sentence, or give a row within
 * the limits. And any bytes as a key and a value survive being written and read. */
#include "base/assert.h"
#include "cmd/rows/json_row.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trip(struct slice key, struct slice value, uint64_t deadline_ms) {
    struct buf line = {0}, error = {0};
    struct json_row row = {0};
    json_row_append(&line, &(struct json_row_view){key, value, .deadline_ms = deadline_ms}, false);
    line.len--;
    ASSERT(!memchr(line.data, '\n', line.len));
    ASSERT(json_row_parse(slice_from_buf(&line), &row, &error) == STATUS_OK);
    ASSERT(slice_equal(slice_from_buf(&row.key), key));
    ASSERT(slice_equal(slice_from_buf(&row.value), value));
    ASSERT_CMP(row.deadline_ms, ==, deadline_ms);
    json_row_done(&row);
    buf_done(&line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct json_row row = {0};
    struct buf error = {0};
    enum status status = json_row_parse(slice_make(data, size), &row, &error);
    ASSERT((status == STATUS_INVALID) == (error.len > 0));
    if (status == STATUS_OK)
        check_round_trip(slice_from_buf(&row.key), slice_from_buf(&row.value), row.deadline_ms);
    if (size > 0 && size <= TXN_KEY_BYTES_MAX)
        check_round_trip(slice_make(data, size), slice_make(data + 1, size - 1), 0);
    json_row_done(&row);
    buf_done(&error);
    return 0;
}
