#include "cmd/shell/shell.h"

#include <criterion/criterion.h>

/* `expected`: each word in angle brackets, then the quote that is open. */
static void check(const char *line, const char *expected) {
    struct shell_words words = {0};
    struct buf error = {0}, shown = {0};
    cr_assert_eq(shell_words_split(slice_from_text(line), &words, &error), STATUS_OK, "%s", line);
    for (size_t i = 0; i < words.count; i++)
        buf_printf(&shown, "<%s>", words.words[i]);
    buf_printf(&shown, "%c", words.open_quote);
    cr_expect_str_eq((const char *)shown.data, expected);
    shell_words_done(&words);
    buf_done(&shown);
}

Test(shell_words, quotes_are_those_of_sh) {
    check(" \t", "");
    check(" put\ta  b ", "<put><a><b>");
    check("put '' \"\"", "<put><><>");
    check("a' b \\ \"'c", "<a b \\ \"c>");
    check("\"a \\\" \\\\ \\n '\"", "<a \" \\ \\n '>");
    check("a\\ b \\'", "<a b><'>");
    check("$HOME * ~", "<$HOME><*><~>");
}

Test(shell_words, a_comment_begins_where_a_word_would) {
    check("a#b '#c' # it's", "<a#b><#c>");
}

Test(shell_words, bytes_are_written_as_scan_prints_them) {
    check("\\x41\\xff \"\\x09\" '\\x41'", "<A\xff><\t><\\x41>");
}

Test(shell_words, tells_of_an_open_quote) {
    check("get 'a b", "<get><a b>'");
}

/* As an argument of a process the key would end there, and be another key. */
Test(shell_words, refuses_a_zero_byte) {
    struct shell_words words = {0};
    struct buf error = {0};
    cr_expect_eq(shell_words_split(SLICE_LITERAL("delete a\\x00b"), &words, &error),
                 STATUS_INVALID);
    cr_expect(strstr((const char *)error.data, "--hex"));
    shell_words_done(&words);
    buf_done(&error);
}
