/* Any text as a parameter of the console: it is refused, or read within its bounds. And any bytes
 * as a key: what an answer shows of them reads back as the same. */
#include "base/assert.h"
#include "base/json.h"
#include "layers/console/parameters.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Returns whether `key` is what the text says. */
static bool read_all_ways(struct buf *text, struct buf *key) {
    buf_append_byte(text, 0);
    const struct rpc_console_query query = {.count = 1,
                                            .parameters = {{"p", (const char *)text->data}}};
    struct console_parameters parameters = {.query = &query};
    console_key(&parameters, "p", key);
    bool is_key = parameters.error.len == 0;
    uint64_t number = console_number(&parameters, "p", (struct console_bounds){5, 500, 7});
    ASSERT(number >= 5 && number <= 500);
    ASSERT(console_choice(&parameters, "p", (const char *const[]){"a", "b", NULL}) < 2);
    buf_done(&parameters.error);
    buf_clear(text);
    return is_key;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct slice bytes = slice_make(data, size);
    struct buf text = buf_from_slice(bytes), key = {0};
    (void)read_all_ways(&text, &key); /* either is fine */
    buf_clear(&key);
    json_append_escaped(&text, bytes);
    ASSERT(read_all_ways(&text, &key) && slice_equal(slice_from_buf(&key), bytes));
    buf_done(&text);
    buf_done(&key);
    return 0;
}
