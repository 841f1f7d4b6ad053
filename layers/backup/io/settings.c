#include "layers/backup/io/settings.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/access/file_advice.h"

#define FILE_BYTES_MAX (4 << 20)

static bool is_blank(uint8_t byte) {
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

static struct slice trimmed(const uint8_t *start, const uint8_t *end) {
    while (start < end && is_blank(*start))
        start++;
    while (start < end && is_blank(end[-1]))
        end--;
    return slice_make(start, (size_t)(end - start));
}

struct slice backup_settings_trim(struct slice text) {
    const struct slice bom = SLICE_LITERAL("\xef\xbb\xbf");
    return trimmed(text.data + (slice_has_prefix(text, bom) ? bom.len : 0), text.data + text.len);
}

static struct slice take_line(struct backup_settings *settings) {
    const struct slice rest = settings->rest;
    const uint8_t *newline = memchr(rest.data, '\n', rest.len);
    const size_t len = newline ? (size_t)(newline - rest.data) + 1 : rest.len;
    settings->rest = slice_make(rest.data + len, rest.len - len);
    settings->line++;
    const struct slice line = backup_settings_trim(slice_make(rest.data, len));
    settings->indent = (size_t)(line.data - rest.data);
    return line;
}

static bool says_nothing(struct slice text) {
    return text.len == 0 || text.data[0] == '#' || text.data[0] == ';';
}

/* The bracket that closes a [section], which a comment may follow. NULL for other lines. */
static const uint8_t *section_end(struct slice line) {
    if (line.data[0] != '[') return NULL;
    const uint8_t *end = line.data + line.len, *bracket = memchr(line.data, ']', line.len);
    if (bracket && says_nothing(trimmed(bracket + 1, end))) return bracket;
    return end[-1] == ']' ? end - 1 : NULL;
}

enum status backup_settings_next(struct backup_settings *settings) {
    while (settings->rest.len > 0) {
        const struct slice line = take_line(settings);
        if (says_nothing(line)) continue;
        const uint8_t *end = line.data + line.len, *equals = memchr(line.data, '=', line.len);
        const uint8_t *bracket = section_end(line);
        if (bracket) {
            settings->section = trimmed(line.data + 1, bracket);
            continue;
        }
        if (!equals || equals == line.data || memchr(line.data, 0, line.len)) return STATUS_INVALID;
        settings->name = trimmed(line.data, equals);
        settings->value = trimmed(equals + 1, end);
        return STATUS_OK;
    }
    return STATUS_NOT_FOUND;
}

const char *backup_settings_variable(const char *name) {
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

/* Returns what went wrong, or NULL. */
static const char *read_whole(FILE *file, struct secret *text) {
    struct stat found;
    if (setvbuf(file, NULL, _IONBF, 0) != 0 || fstat(fileno(file), &found) != 0)
        return strerror(errno);
    if (!S_ISREG(found.st_mode) || found.st_size > FILE_BYTES_MAX)
        return "it must be a regular file of at most 4 MiB";
    *text = secret_make((size_t)found.st_size);
    text->len = fread(text->data, 1, text->len, file);
    return ferror(file) ? strerror(errno) : NULL;
}

enum status backup_settings_read_file(const char *path, struct buf *error,
                                      struct secret *ret_text) {
    struct secret text = {0};
    errno = 0;
    FILE *file = fopen(path, "re");
    const char *problem = file ? read_whole(file, &text) : strerror(errno);
    const bool may_pass = file_failure_may_pass(errno);
    if (file) (void)fclose(file); /* only read from */
    if (problem) {
        buf_printf(error, "cannot read %s: %s", path, problem);
        secret_done(&text);
        return may_pass ? STATUS_UNAVAILABLE : STATUS_IO;
    }
    *ret_text = text;
    return STATUS_OK;
}
