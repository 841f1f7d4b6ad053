/* A row's key behind a prefix. */
#include "cmd/rows/key_prefix.h"

#include <criterion/criterion.h>

static void gives(const struct key_prefix *prefix, const char *id, struct slice key) {
    struct json_row row = {0};
    struct buf line = {0}, error = {0};
    buf_printf(&line, "{\"id\":%s}", id);
    cr_assert_eq(json_row_parse_document(slice_from_buf(&line), (struct json_fields){.key = "id"},
                                         &row, &error),
                 STATUS_OK, "%s", id);
    const enum status status = key_prefix_apply(prefix, &row, &error);
    cr_expect(key.len > 0 ? status == STATUS_OK && slice_equal(slice_from_buf(&row.key), key)
                          : status == STATUS_INVALID,
              "%s", id);
    json_row_done(&row);
    buf_done(&line);
    buf_done(&error);
}

Test(key_prefix, stands_before_the_text_of_a_key_within_the_limit) {
    static const uint8_t zeros[TXN_KEY_BYTES_MAX];
    gives(&(struct key_prefix){SLICE_LITERAL("books/")}, "17", SLICE_LITERAL("books/17"));
    gives(&(struct key_prefix){slice_make(zeros, sizeof(zeros))}, "1", SLICE_EMPTY);
}
