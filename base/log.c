/* A line is built on the stack and handed over whole, so that lines of several threads do not mix.
 */
#include "base/log.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/hex.h"
#include "base/printable.h"
#include "base/telemetry/log_output.h"
#include "base/utc.h"

#define LOG_LINE_BYTES_MAX 4096u
#define KEY_RING_SLOTS 8u
#define KEY_TEXT_BYTES_MAX 192u

enum log_level log_level_current = LOG_INFO;

static bool user_keys_shown;

static const char *const level_names[] = {
    [LOG_DEBUG] = "debug", [LOG_INFO] = "info", [LOG_WARN] = "warn",
    [LOG_ERROR] = "error", [LOG_NONE] = "none",
};

void log_set_level(enum log_level level) {
    log_level_current = level;
}

bool log_level_parse(const char *text, enum log_level *ret_level) {
    for (int level = LOG_DEBUG; level <= LOG_NONE; level++) {
        if (strcmp(text, level_names[level]) != 0) continue;
        *ret_level = (enum log_level)level;
        return true;
    }
    return false;
}

void log_set_user_keys(bool shown) {
    user_keys_shown = shown;
}

/* "2026-11-21T03:04:05.678901Z info event " into the line, after any priority for the journal;
 * returns its length. */
static size_t write_prefix(char *line, size_t size, enum log_level level, const char *event) {
    size_t len = (size_t)(stpcpy(line, log_output_priority(level)) - line);
    int added = snprintf(line + len, size - len, "%s %s %s ", utc_format_now().text,
                         level_names[level], event);
    return len + (added > 0 ? (size_t)added : 0);
}

void log_write(enum log_level level, const char *event, const char *format, ...) {
    static const char cut_mark[] = " ...";
    int saved_errno = errno;
    char line[LOG_LINE_BYTES_MAX];
    size_t room = sizeof(line) - sizeof(cut_mark); /* for the mark or the line's end */
    size_t len = write_prefix(line, room, level, event);
    if (len >= room) len = room - 1;
    va_list arguments;
    va_start(arguments, format);
    int added = vsnprintf(line + len, room - len, format, arguments);
    va_end(arguments);
    size_t text_start = len;
    bool cut = added >= 0 && (size_t)added >= room - len;
    if (added > 0) len = cut ? room - 1 : len + (size_t)added;
    /* One event, one line, whatever a value contains. */
    for (size_t i = text_start; i < len;) {
        size_t character_len = printable_character_len(slice_make(line + i, len - i));
        if (character_len == 0) line[i++] = '?';
        i += character_len;
    }
    if (cut) {
        memcpy(line + len, cut_mark, sizeof(cut_mark) - 1);
        len += sizeof(cut_mark) - 1;
    }
    line[len++] = '\n';
    log_output_line(slice_make(line, len));
    errno = saved_errno;
}

static char *ring_slot(void) {
    static _Thread_local char ring[KEY_RING_SLOTS][KEY_TEXT_BYTES_MAX];
    static _Thread_local unsigned next;
    return ring[next++ % KEY_RING_SLOTS];
}

/* A byte that can stand unquoted in key=value text. */
static bool is_plain(uint8_t byte) {
    return byte > 0x20 && byte < 0x7f && byte != '\\' && byte != '"' && byte != '=';
}

static const char *escape(struct slice bytes, bool keeps_utf8) {
    char *text = ring_slot();
    size_t len = 0;
    if (bytes.len == 0) return "\"\"";
    for (size_t i = 0; i < bytes.len; i++) {
        if (len + sizeof("\\xff...") > KEY_TEXT_BYTES_MAX) {
            memcpy(text + len, "...", 3);
            len += 3;
            break;
        }
        size_t character_len = printable_character_len(slice_make(bytes.data + i, bytes.len - i));
        if (keeps_utf8 && character_len > 1) {
            memcpy(text + len, bytes.data + i, character_len); /* no longer than an escape */
            len += character_len;
            i += character_len - 1;
        } else if (is_plain(bytes.data[i])) {
            text[len++] = (char)bytes.data[i];
        } else {
            text[len++] = '\\';
            text[len++] = 'x';
            hex_write(slice_make(bytes.data + i, 1), text + len);
            len += 2;
        }
    }
    ASSERT_CMP(len, <, KEY_TEXT_BYTES_MAX);
    text[len] = 0;
    return text;
}

/* Error texts quote keys through this function, so UTF-8 stays readable. */
const char *log_bytes(struct slice bytes) {
    return escape(bytes, true);
}

const char *log_key(struct slice user_key) {
    if (user_keys_shown) return escape(user_key, false);
    char *text = ring_slot();
    (void)snprintf(text, KEY_TEXT_BYTES_MAX, "redacted:%zuB", user_key.len); /* always fits */
    return text;
}
