/* Any bytes as a line of `flotilla shell` are split or refused. And what Tab would type for any
 * key, in any kind of quote, is read back as that key. */
#include "base/assert.h"
#include "cmd/shell/shell.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_typed(struct slice key, const char *quote) {
    struct buf line = {0}, error = {0};
    struct shell_words words = {0};
    buf_printf(&line, "get %s", quote);
    shell_words_append_typed(&line, key, quote[0]);
    buf_printf(&line, "%s", quote);
    ASSERT(shell_words_split(slice_from_buf(&line), &words, &error) == STATUS_OK);
    ASSERT(words.count == 2 && !words.open_quote);
    ASSERT(slice_equal(slice_from_text(words.words[1]), key));
    shell_words_done(&words);
    buf_done(&line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct shell_words words = {0};
    struct buf error = {0};
    enum status status = shell_words_split(slice_make(data, size), &words, &error);
    ASSERT((status == STATUS_OK) == (error.len == 0));
    shell_words_done(&words);
    buf_done(&error);
    if (size == 0 || memchr(data, 0, size)) return 0;
    check_typed(slice_make(data, size), "");
    check_typed(slice_make(data, size), "'");
    check_typed(slice_make(data, size), "\"");
    return 0;
}
