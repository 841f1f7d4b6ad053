#include "base/hex.h"
#include "base/memory.h"
#include "base/printable.h"
#include "cmd/shell/shell.h"

/* `rest` follows a backslash. Appends what they mean, and returns how much of `rest` that took. */
static size_t take_escape(struct shell_words *words, struct slice rest) {
    const uint8_t *next = rest.data;
    if (rest.len >= 3 && next[0] == 'x' && hex_parse(slice_make(next + 1, 2), &words->text))
        return 3;
    bool escapes = rest.len > 0 && (!words->open_quote || next[0] == '"' || next[0] == '\\');
    buf_append_byte(&words->text, escapes ? next[0] : '\\');
    return escapes ? 1 : 0;
}

/* Takes the next character of a word from `rest`, and returns how many bytes that was. */
static size_t take_character(struct shell_words *words, struct slice rest) {
    char character = (char)rest.data[0];
    if (character == '\\' && words->open_quote != '\'')
        return 1 + take_escape(words, slice_make(rest.data + 1, rest.len - 1));
    if (words->open_quote && character == words->open_quote)
        words->open_quote = 0;
    else if (!words->open_quote && (character == '\'' || character == '"'))
        words->open_quote = character;
    else
        buf_append_byte(&words->text, rest.data[0]);
    return 1;
}

/* Fills `text` with the words, a zero behind each. */
static void unquote(struct slice line, struct shell_words *words) {
    for (size_t at = 0; at < line.len;) {
        if (!words->open_quote && (line.data[at] == ' ' || line.data[at] == '\t')) {
            if (words->in_word) buf_append_byte(&words->text, 0);
            words->in_word = false;
            at++;
            continue;
        }
        if (!words->in_word && line.data[at] == '#') break;
        if (!words->in_word) words->count++;
        words->in_word = true;
        at += take_character(words, slice_make(line.data + at, line.len - at));
    }
    if (words->in_word) buf_append_byte(&words->text, 0);
}

enum status shell_words_split(struct slice line, struct shell_words *words, struct buf *error) {
    unquote(line, words);
    words->words = memory_zalloc((words->count + 1) * sizeof(words->words[0]));
    size_t at = 0;
    for (size_t i = 0; i < words->count; i++) {
        words->words[i] = (char *)words->text.data + at;
        at += strlen(words->words[i]) + 1;
    }
    if (at == words->text.len) return STATUS_OK;
    buf_printf(error, "a word cannot hold a zero byte; write it in hexadecimal, with --hex");
    return STATUS_INVALID;
}

void shell_words_done(struct shell_words *words) {
    memory_free(words->words);
    buf_done(&words->text);
    *words = (struct shell_words){0};
}

static void append_escaped(struct buf *out, uint8_t byte, char quote) {
    const char *around = quote == '\'' ? "'" : "";
    if (!quote && byte >= ' ' && byte <= '~')
        buf_printf(out, "\\%c", byte);
    else
        buf_printf(out, "%s\\x%02x%s", around, byte, around);
}

void shell_words_append_typed(struct buf *out, struct slice bytes, char quote) {
    const char *special = quote == '\'' ? "'" : quote == '"' ? "\"\\" : " '\"\\#";
    for (size_t at = 0; at < bytes.len;) {
        size_t len = printable_character_len(slice_make(bytes.data + at, bytes.len - at));
        if (len == 0 || strchr(special, bytes.data[at])) {
            append_escaped(out, bytes.data[at++], quote);
        } else {
            buf_append(out, slice_make(bytes.data + at, len));
            at += len;
        }
    }
}
