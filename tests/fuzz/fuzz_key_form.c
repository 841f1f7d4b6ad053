/* Any text is refused with a reason, or is a key. Any key is printed so that it reads back. */
#include "base/assert.h"
#include "cmd/kv/kv.h"
#include "program/key_form.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_read_back(struct key_form form, struct slice key) {
    struct buf text = {0};
    struct buf again = {0};
    struct buf problem = {0};
    if (key.len == 0) return;
    kv_append_key(&text, key, form);
    ASSERT(key_form_parse(form, slice_from_buf(&text), &again, &problem));
    ASSERT(slice_equal(slice_from_buf(&again), key));
    buf_done(&text);
    buf_done(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static const struct key_form forms[] = {{.tuple = true}, {.escaped = true}, {.hex = true}};
    const struct slice input = slice_make(data, size);
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        struct buf key = {0};
        struct buf problem = {0};
        const bool is_key = key_form_parse(forms[i], input, &key, &problem);
        ASSERT(is_key == (problem.len == 0));
        ASSERT(!is_key || (key.len == 0) == (size == 0));
        if (is_key) check_read_back(forms[i], slice_from_buf(&key));
        check_read_back(forms[i], input);
        const size_t word_len = key_form_word_len(forms[i], input);
        ASSERT_CMP(word_len, <=, size);
        (void)key_form_doubt((struct key_form){0}, input, word_len); /* any answer is right */
        buf_assign(&key, input);
        key_form_show_tuples(forms[i], &key);
        buf_done(&key);
        buf_done(&problem);
    }
    struct buf text = buf_from_slice(input), prefix = {0}, error = {0};
    const bool is_prefix =
        key_form_take((struct key_form){0}, "--prefix", buf_text(&text), &prefix, &error);
    ASSERT(is_prefix == (error.len == 0));
    buf_done(&text);
    buf_done(&prefix);
    buf_done(&error);
    return 0;
}
