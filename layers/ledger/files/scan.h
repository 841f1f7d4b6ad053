/* Takes words and digits off the front of a text. */
#ifndef FLOTILLA_LEDGER_FILES_SCAN_H
#define FLOTILLA_LEDGER_FILES_SCAN_H

#include <strings.h>

#include "base/slice.h"

static inline bool scan_is_digit(uint8_t byte) {
    return byte >= '0' && byte <= '9';
}

/* Of ASCII, or a byte of any other character. */
static inline bool scan_is_letter(uint8_t byte) {
    return byte >= 0x80 || ((byte | 0x20) >= 'a' && (byte | 0x20) <= 'z');
}

static inline bool scan_at_digit(struct slice rest) {
    return rest.len > 0 && scan_is_digit(rest.data[0]);
}

static inline struct slice scan_bytes(struct slice *rest, size_t len) {
    const struct slice taken = slice_make(rest->data, len);
    if (len > 0) *rest = slice_make(rest->data + len, rest->len - len);
    return taken;
}

/* The case of ASCII letters does not count. */
static inline bool scan_word(struct slice *rest, const char *word) {
    const size_t len = strlen(word);
    if (rest->len < len || (rest->data[0] | 0x20) != ((uint8_t)word[0] | 0x20) ||
        strncasecmp((const char *)rest->data, word, len) != 0)
        return false;
    scan_bytes(rest, len);
    return true;
}

/* One blank, also one that does not break a line, or a thin one. */
static inline bool scan_blank(struct slice *rest) {
    if (rest->len == 0 || (rest->data[0] > ' ' && rest->data[0] < 0x80)) return false;
    return scan_word(rest, " ") || scan_word(rest, "\t") || scan_word(rest, "\u00a0") ||
           scan_word(rest, "\u202f") || scan_word(rest, "\u2009");
}

static inline void scan_blanks(struct slice *rest) {
    while (scan_blank(rest))
        continue;
}

static inline struct slice scan_digits(struct slice *rest) {
    size_t len = 0;
    while (len < rest->len && scan_is_digit(rest->data[len]))
        len++;
    return scan_bytes(rest, len);
}

static inline bool scan_has_nonzero_digit(struct slice text) {
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] >= '1' && text.data[i] <= '9') return true;
    return false;
}

/* Whether the word is one of those in the list, which has a comma between them. */
static inline bool scan_is_among(struct slice word, const char *list) {
    if (word.len == 0) return false;
    for (struct slice rest = slice_from_text(list); rest.len > 0;) {
        const struct slice item = slice_next_item(&rest);
        if (item.len == word.len &&
            strncasecmp((const char *)item.data, (const char *)word.data, word.len) == 0)
            return true;
    }
    return false;
}

#endif
