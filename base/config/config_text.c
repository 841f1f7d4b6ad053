#include "base/config/config_text.h"

#include <ctype.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/log.h"

/* ---- lists ---- */

struct slice config_text_trim(struct slice text) {
    const struct slice mark = SLICE_LITERAL("\xef\xbb\xbf");
    if (slice_has_prefix(text, mark)) text = slice_make(text.data + mark.len, text.len - mark.len);
    while (text.len > 0 && isspace(text.data[0]))
        text = slice_make(text.data + 1, text.len - 1);
    while (text.len > 0 && isspace(text.data[text.len - 1]))
        text.len--;
    return text;
}

static bool is_separator(uint8_t byte) {
    return byte == ',' || byte == '=';
}

/* A run of blanks that touches no separator becomes `gap`. */
static void append_closed_up(struct slice text, uint8_t gap, struct buf *out) {
    text = config_text_trim(text);
    for (size_t at = 0; at < text.len;) {
        size_t start = at;
        while (isspace(text.data[at])) /* the text ends with something else */
            at++;
        if (at > start && !is_separator(text.data[start - 1]) && !is_separator(text.data[at]))
            buf_append_byte(out, gap);
        buf_append_byte(out, text.data[at++]);
    }
}

void config_text_words(struct slice text, struct buf *out) {
    append_closed_up(text, ' ', out);
}

void config_text_addresses(struct slice text, struct buf *out) {
    append_closed_up(text, ',', out);
}

static bool is_label(struct slice label) {
    size_t equals_count = 0;
    for (size_t i = 0; i < label.len; i++) {
        if (!isgraph(label.data[i])) return false;
        equals_count += label.data[i] == '=';
    }
    return equals_count == 1 && label.data[0] != '=' && label.data[label.len - 1] != '=';
}

const char *config_text_labels(struct slice text, struct buf *out) {
    size_t start = out->len;
    config_text_words(text, out);
    while (start < out->len) {
        const uint8_t *label = out->data + start, *comma = memchr(label, ',', out->len - start);
        size_t len = comma ? (size_t)(comma - label) : out->len - start;
        if (!is_label(slice_make(label, len)))
            return "has a label that is not KEY=VALUE in ASCII without spaces";
        start += len + 1;
    }
    return NULL;
}

/* ---- paths ---- */

static bool exists(const char *path, size_t len) {
    struct buf text = {0};
    struct stat found;
    buf_printf(&text, "%.*s", (int)len, path);
    bool is_there = lstat((const char *)text.data, &found) == 0;
    buf_done(&text);
    return is_there;
}

/* The length of the first component if that stands for the home directory, else 0. */
static size_t home_len(const char *path) {
    static const char *const spellings[] = {"~", "$HOME", "${HOME}"};
    struct slice first = slice_make(path, strcspn(path, "/"));
    for (size_t i = 0; i < sizeof(spellings) / sizeof(spellings[0]); i++)
        if (slice_equal(first, slice_from_text(spellings[i]))) return first.len;
    return 0;
}

/* What makes a component look like a mistake, or NULL. */
static const char *suspect_component(struct slice name) {
    for (size_t i = 0; i < name.len; i++) {
        if (iscntrl(name.data[i])) return "has a control character, such as a carriage return";
        if (name.data[i] != '$' || i + 1 == name.len) continue;
        uint8_t next = name.data[i + 1];
        if (next == '{' || next == '(' || next == '_' || isupper(next))
            return "has a variable, and only a leading ~ or ${HOME} is expanded (write it out)";
    }
    return NULL;
}

static const char *check_components(const char *path) {
    for (const char *at = path; *at; at += strspn(at, "/")) {
        size_t len = strcspn(at, "/");
        const char *problem = suspect_component(slice_make(at, len));
        at += len;
        if (problem && !exists(path, (size_t)(at - path))) return problem;
    }
    return NULL;
}

const char *config_text_path(const char *text, struct buf *out) {
    size_t start = out->len, skipped = home_len(text);
    const char *home = skipped > 0 ? getenv("HOME") : "";
    if (exists(text, strlen(text))) {
        if (skipped > 0)
            log_warn("path_not_expanded",
                     "path=./%s meaning=\"it exists in the working directory, so it is used\" "
                     "way_out=\"move it away, or begin the path with ./\"",
                     text);
        buf_printf(out, "%s%s", skipped > 0 ? "./" : "", text);
        return NULL;
    }
    if (strcmp(text, "null") == 0) return "means that a value is missing (./null is a path)";
    if (skipped == 0 && text[0] == '~')
        return "begins with another user's home directory (write it out, or ./ before it)";
    if (skipped > 0 && (!home || home[0] != '/'))
        return "needs the home directory, but HOME is not set to one (write the path out)";
    buf_printf(out, "%s%s", home, text + skipped);
    return check_components((const char *)out->data + start);
}
