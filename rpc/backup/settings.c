#include "rpc/backup/settings.h"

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

static struct slice take_line(struct backup_settings *settings) {
    const struct slice rest = settings->rest, bom = SLICE_LITERAL("\xef\xbb\xbf");
    const uint8_t *newline = memchr(rest.data, '\n', rest.len);
    const size_t len = newline ? (size_t)(newline - rest.data) + 1 : rest.len;
    settings->rest = slice_make(rest.data + len, rest.len - len);
    settings->line++;
    return trimmed(rest.data + (slice_has_prefix(rest, bom) ? bom.len : 0), rest.data + len);
}

enum status backup_settings_next(struct backup_settings *settings) {
    while (settings->rest.len > 0) {
        const struct slice line = take_line(settings);
        if (line.len == 0 || line.data[0] == '#' || line.data[0] == ';') continue;
        const uint8_t *end = line.data + line.len, *equals = memchr(line.data, '=', line.len);
        if (line.data[0] == '[' && end[-1] == ']') {
            settings->section = trimmed(line.data + 1, end - 1);
            continue;
        }
        if (!equals || equals == line.data || memchr(line.data, 0, line.len)) return STATUS_INVALID;
        settings->name = trimmed(line.data, equals);
        settings->value = trimmed(equals + 1, end);
        return STATUS_OK;
    }
    return STATUS_NOT_FOUND;
}
