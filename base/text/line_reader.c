#include "base/text/line_reader.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

#include "base/json.h"

#define CHUNK_BYTES 65536u
#define WAIT_MS 100

/* Takes `len` bytes of the input, which lie just behind `pending`. */
static void take_input(struct line_reader *reader, size_t len) {
    struct buf *pending = &reader->pending;
    if (!reader->converter) {
        pending->len += len;
        return;
    }
    const struct slice piece =
        len > 0 ? slice_make(pending->data + pending->len, len) : SLICE_EMPTY;
    reader->is_garbled = !encoding_convert(reader->converter, piece, reader->ended, pending);
    if (reader->is_garbled) reader->ended = true;
}

static enum status refuse(struct buf *error, const char *sentence) {
    buf_printf(error, "%s", sentence);
    return STATUS_INVALID;
}

/* No mark holds a line end, so a short first line is answered without waiting for more. */
static bool shows_mark(const struct line_reader *reader) {
    const struct slice start = line_reader_ahead(reader);
    return reader->ended || start.len >= ENCODING_START_BYTES ||
           (start.len > 0 && memchr(start.data, '\n', start.len));
}

enum status line_reader_begin(struct line_reader *reader, struct buf *error) {
    if (reader->has_begun || reader->number > 0) return STATUS_OK;
    while (!shows_mark(reader)) {
        const enum status status = line_reader_read_ahead(reader, error);
        if (status != STATUS_OK) return status;
    }
    const struct slice start = line_reader_ahead(reader);
    const char *advice = encoding_advice_on_binary(start), *encoding = encoding_by_mark(start);
    if (advice) return refuse(error, advice);
    reader->has_utf8_mark = line_without_mark(start).len < start.len;
    if (!encoding && !reader->has_utf8_mark) encoding = reader->encoding;
    reader->has_begun = true;
    if (!encoding) return STATUS_OK;
    reader->converter = encoding_converter_new(encoding, error);
    if (!reader->converter) return STATUS_INVALID;
    const bool was_utf8 = json_is_text(start);
    reader->pending.len = 0;
    take_input(reader, start.len);
    if (!was_utf8 || reader->pending.len <= start.len) return STATUS_OK;
    return refuse(error, "it is valid UTF-8, whose letters --encoding would garble; leave out the "
                         "flag, or if the flag is right, convert the file with `iconv`");
}

enum status line_reader_read_ahead(struct line_reader *reader, struct buf *error) {
    struct buf *pending = &reader->pending;
    if (reader->start > 0) {
        memmove(pending->data, pending->data + reader->start, pending->len - reader->start);
        pending->len -= reader->start;
        reader->searched -= reader->start;
        reader->start = 0;
    }
    struct pollfd input = {.fd = reader->fd, .events = POLLIN};
    int ready = poll(&input, 1, WAIT_MS);
    if (ready == 0) return STATUS_BUSY;
    buf_reserve(pending, CHUNK_BYTES);
    ssize_t got = ready > 0 ? read(reader->fd, pending->data + pending->len, CHUNK_BYTES) : -1;
    if (got < 0 && (errno == EINTR || errno == EAGAIN)) return STATUS_BUSY;
    if (got < 0) {
        buf_printf(error, "cannot be read: %s", strerror(errno));
        return STATUS_IO;
    }
    reader->ended = got == 0;
    take_input(reader, (size_t)got);
    return STATUS_OK;
}

/* Advances `searched` to the next line end and returns its length, or as far as none begins and
 * returns 0. */
static size_t find_end(struct line_reader *reader) {
    const struct buf *pending = &reader->pending;
    size_t at = reader->searched;
    while (at < pending->len && pending->data[at] != '\n' &&
           !(pending->data[at] == '\r' && reader->cr_ends_line))
        at++;
    reader->searched = at;
    if (at == pending->len) return 0;
    if (pending->data[at] == '\n') return 1;
    if (at + 1 == pending->len) return reader->ended ? 1 : 0; /* an LF may follow */
    return pending->data[at + 1] == '\n' ? 2 : 1;
}

struct slice line_take_whole(struct slice *rest) {
    for (size_t len = 1; len <= rest->len; len++) {
        const bool has_lf_next = len < rest->len && rest->data[len] == '\n';
        if (rest->data[len - 1] != '\n' && (rest->data[len - 1] != '\r' || has_lf_next)) continue;
        const struct slice line = slice_make(rest->data, len);
        *rest = slice_make(rest->data + len, rest->len - len);
        return line;
    }
    return SLICE_EMPTY;
}

static enum status check_first_line(struct slice line, bool has_end, struct buf *error) {
    if (slice_equal(line, SLICE_LITERAL(ENCODING_ENCRYPTED_MARK)))
        return refuse(error, "the input is an encrypted archive; import it with --key-file");
    if (!has_end && line.len > 0 && memchr(line.data, '\r', line.len))
        return refuse(error, "the lines end with CR alone; convert them with `tr '\\r' '\\n'`");
    return STATUS_OK;
}

/* UTF-16 can pass for UTF-8 with zero bytes, so the first line must have none. */
static enum status check_utf8(const struct line_reader *reader, struct slice line,
                              struct buf *error) {
    if (!reader->checks_utf8) return STATUS_OK;
    if (reader->taken_bytes < ENCODING_START_BYTES && line.len > 0 &&
        memchr(line.data, 0, line.len))
        return refuse(error, "it has zero bytes; for UTF-16 without a byte order mark, give "
                             "--encoding utf-16le or --encoding utf-16be");
    if (reader->converter || encoding_is_utf8(line)) return STATUS_OK;
    return refuse(error, reader->has_utf8_mark
                             ? "it is not UTF-8, although the file's byte order mark says so; "
                               "correct the line, or remove the mark and give --encoding"
                             : "it is not UTF-8; " ENCODING_ADVICE);
}

enum status line_reader_next(struct line_reader *reader, struct buf *error,
                             struct slice *ret_line) {
    const enum status begun = line_reader_begin(reader, error);
    if (begun != STATUS_OK) return begun;
    size_t end_len;
    while ((end_len = find_end(reader)) == 0 && !reader->ended &&
           reader->searched - reader->start <= reader->line_bytes_max) {
        enum status status = line_reader_read_ahead(reader, error);
        if (status != STATUS_OK) return status;
    }
    struct slice line =
        slice_make(reader->pending.data + reader->start, reader->searched - reader->start);
    if (end_len == 0 && reader->is_garbled) {
        buf_printf(error, "it ");
        return encoding_refuse(reader->converter, error);
    }
    if (end_len == 0 && line.len == 0) return STATUS_NOT_FOUND;
    if (line.len > reader->line_bytes_max) {
        buf_printf(error, "it is longer than %zu bytes, the limit for a line",
                   reader->line_bytes_max);
        return STATUS_TOO_LARGE;
    }
    reader->raw = slice_make(line.data, line.len + end_len);
    while (line.len > 0 && line.data[line.len - 1] == '\r')
        line.len--;
    if (reader->number == 0 && check_first_line(line, end_len > 0, error) != STATUS_OK)
        return STATUS_INVALID;
    if (check_utf8(reader, line, error) != STATUS_OK) return STATUS_INVALID;
    reader->taken_bytes += reader->raw.len;
    reader->searched += end_len;
    reader->start = reader->searched;
    reader->number++;
    *ret_line = line_without_mark(line);
    return STATUS_OK;
}

struct slice line_reader_ahead(const struct line_reader *reader) {
    size_t len = reader->pending.len - reader->start;
    return len > 0 ? slice_make(reader->pending.data + reader->start, len) : SLICE_EMPTY;
}

void line_reader_done(struct line_reader *reader) {
    buf_done(&reader->pending);
    encoding_converter_free(reader->converter);
    reader->converter = NULL;
}
