#include "program/key_form.h"

#include "base/config/config_text.h"
#include "base/hex.h"
#include "base/memory.h"
#include "base/prefix.h"
#include "program/tuple_parse.h"

/* ---- reading ---- */

static bool unescape(struct slice text, struct buf *key) {
    for (size_t at = 0; at < text.len; at++) {
        uint8_t byte;
        if (hex_read_escape(slice_make(text.data + at, text.len - at), &byte)) {
            buf_append_byte(key, byte);
            at += HEX_ESCAPE_BYTES - 1;
            continue;
        }
        if (text.data[at] == '\\') {
            at++;
            if (at == text.len || (text.data[at] != '\\' && text.data[at] != '"')) return false;
        }
        buf_append_byte(key, text.data[at]);
    }
    return true;
}

static bool parse_escaped(struct slice text, struct buf *key, struct buf *problem) {
    if (unescape(text, key)) return true;
    buf_printf(problem, "has a backslash that begins none of \\xHH, \\\\ and \\\"");
    return false;
}

/* Among tuples, any other key is printed in quotes. */
static bool parse_quoted(struct slice text, struct buf *key, struct buf *problem) {
    size_t end = 1;
    while (end < text.len && text.data[end] != '"')
        end += text.data[end] == '\\' ? 2 : 1;
    if (end + 1 == text.len) return parse_escaped(slice_make(text.data + 1, end - 1), key, problem);
    buf_printf(problem, "is not a tuple: put its elements in brackets, as in (\"issuer\", 17)");
    return false;
}

static bool parse_tuple(struct slice text, struct buf *key, struct buf *problem) {
    if (slice_has_prefix(text, SLICE_LITERAL("\""))) return parse_quoted(text, key, problem);
    uint8_t byte;
    if (hex_read_escape(text, &byte)) {
        buf_printf(problem, "is an escaped key; give --escaped in place of --tuple");
        return false;
    }
    struct slice rest = text;
    const char *why = tuple_parse(&rest, key);
    if (!why && rest.len == 0) return true;
    buf_printf(problem, "is not a tuple such as (\"issuer\", 17): at byte %zu, %s",
               text.len - rest.len + 1, why ? why : "more follows its end");
    return false;
}

bool key_form_parse(struct key_form form, struct slice text, struct buf *key, struct buf *problem) {
    const size_t before = key->len;
    if (form.tuple && form.escaped) {
        buf_printf(problem, "cannot be read by both --tuple and --escaped; give one of them");
        return false;
    }
    if (text.len == 0) return true;
    if (form.escaped) return parse_escaped(text, key, problem);
    if (form.tuple) {
        if (!parse_tuple(config_text_trim(text), key, problem)) return false;
        /* Commands ask whether a text is empty before they act on all keys. */
        if (key->len > before) return true;
        buf_printf(problem, "is the empty key; leave it out, or give it as ''");
        return false;
    }
    if (!form.hex) buf_append(key, text);
    if (!form.hex || hex_parse(text, key)) return true;
    buf_printf(problem, "is not hexadecimal (pairs of 0-9 and a-f), which --hex requires");
    return false;
}

/* 0: the line does not begin with a tuple. */
static size_t tuple_len(struct slice line) {
    struct buf key = {0};
    struct slice rest = line;
    const bool is_tuple = tuple_parse(&rest, &key) == NULL;
    buf_done(&key);
    return is_tuple ? line.len - rest.len : 0;
}

size_t key_form_word_len(struct key_form form, struct slice line) {
    size_t len = form.tuple ? tuple_len(line) : 0;
    if (form.tuple && len == 0) return line.len; /* so that its mistake is found again */
    while (len < line.len && line.data[len] != ' ' && line.data[len] != '\t')
        len++;
    return len;
}

/* Also with Python's quotes, or with none after a shell has taken them. In a statement, a blank
 * may have ended the word within the tuple. */
static bool looks_like_tuple(struct slice line, size_t word_len) {
    const struct slice word = config_text_trim(slice_make(line.data, word_len));
    if (word.len == 0) return false;
    const uint8_t last = word.data[word.len - 1];
    return (word.data[0] == '(' && (last == ')' || last == ',')) ||
           slice_has_prefix(word, SLICE_LITERAL("(\"")) ||
           tuple_len(config_text_trim(line)) >= word.len;
}

const char *key_form_doubt(struct key_form form, struct slice line, size_t word_len) {
    if (form.hex || form.tuple || form.escaped) return NULL;
    if (looks_like_tuple(line, word_len))
        return "looks like a tuple, but as text it is none of that tuple's keys; give --tuple, or "
               "--escaped if you mean the text";
    uint8_t byte;
    for (size_t at = 0; at < word_len; at++)
        if (hex_read_escape(slice_make(line.data + at, line.len - at), &byte))
            return "looks escaped, but as text it is another key; give --escaped, and write \\\\ "
                   "if you mean a backslash";
    return NULL;
}

bool key_form_take(struct key_form form, const char *what, const char *text, struct buf *key,
                   struct buf *error) {
    const struct slice typed = slice_from_text(text);
    const char *doubt = key_form_doubt(form, typed, typed.len);
    struct buf problem = {0};
    const bool is_read = !doubt && key_form_parse(form, typed, key, &problem);
    if (!is_read) buf_printf(error, "%s '%s' %s", what, text, doubt ? doubt : buf_text(&problem));
    buf_done(&problem);
    return is_read;
}

bool key_form_read(struct key_form form, const char *command, const char *what, const char *text,
                   struct buf *key) {
    struct buf error = {0};
    const bool is_read = key_form_take(form, what, text, key, &error);
    if (!is_read) common_complain(command, &error);
    buf_done(&error);
    return is_read;
}

bool key_form_escape_tuples(const char *what, char **list, struct buf *error) {
    struct buf escaped = {0};
    struct buf key = {0};
    struct slice rest = config_text_trim(slice_from_text(*list));
    const char *why = NULL;
    while (!why && rest.len > 0) {
        buf_clear(&key);
        why = tuple_parse(&rest, &key);
        for (size_t i = 0; i < key.len; i++)
            hex_append_escape(&escaped, key.data[i]);
        rest = config_text_trim(rest);
        if (why || rest.len == 0) break;
        if (rest.data[0] != ',') why = "a comma is missing between two tuples";
        buf_append_byte(&escaped, ',');
        rest = config_text_trim(slice_make(rest.data + 1, rest.len - 1));
    }
    if (why) {
        buf_printf(error, "%s is not a list of tuples such as (\"a\", 1),(\"b\"): %s", what, why);
    } else {
        memory_free(*list);
        *list = memory_copy_text(buf_text(&escaped));
    }
    buf_done(&escaped);
    buf_done(&key);
    return why == NULL;
}

/* ---- prefixes ---- */

bool key_form_is_tuple(struct key_form form, struct slice prefix) {
    return form.tuple && prefix_is_tuple(prefix);
}

void key_form_prefix_end(struct key_form form, struct slice prefix, struct buf *end) {
    prefix_assign_end(end, prefix, key_form_is_tuple(form, prefix));
}

/* ---- printing ---- */

/* Some keys would not read back, such as those with a NaN of their own or a padded integer. */
static bool append_tuple(struct key_form form, struct slice key, struct buf *out) {
    if (!key_form_is_tuple(form, key) && !tuple_is_likely(key)) return false;
    const size_t start = out->len;
    struct buf again = {0};
    tuple_format(out, key);
    struct slice text = slice_make(out->data + start, out->len - start);
    const bool reads_back = !tuple_parse(&text, &again) && slice_equal(slice_from_buf(&again), key);
    if (!reads_back) out->len = start;
    buf_done(&again);
    return reads_back;
}

void key_form_quote(struct key_form form, struct slice key, struct buf *out) {
    if (!form.tuple || !append_tuple(form, key, out)) table_quote(key, out);
}

void key_form_add_cell(struct key_form form, struct table *table, struct slice key) {
    struct buf text = {0};
    if (form.tuple) key_form_quote(form, key, &text);
    table_add(table, form.tuple ? slice_from_buf(&text) : key);
    buf_done(&text);
}

enum table_kind key_form_column(struct key_form form) {
    return form.tuple ? TABLE_TEXT : TABLE_KEY;
}

/* table_quote escapes the quotes in a key, so the next one ends it. */
void key_form_show_tuples(struct key_form form, struct buf *lines) {
    if (!form.tuple) return;
    struct buf out = {0};
    struct buf key = {0};
    for (size_t at = 0; at < lines->len;) {
        const uint8_t *from = lines->data + at;
        const uint8_t *end = *from == '"' ? memchr(from + 1, '"', lines->len - at - 1) : NULL;
        const size_t len = end ? (size_t)(end - from) + 1 : 1;
        buf_clear(&key);
        if (!end || !unescape(slice_make(from + 1, len - 2), &key) ||
            !append_tuple(form, slice_from_buf(&key), &out))
            buf_append(&out, slice_make(from, len));
        at += len;
    }
    buf_assign(lines, slice_from_buf(&out));
    buf_done(&out);
    buf_done(&key);
}
