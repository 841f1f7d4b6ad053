#include "cmd/line_reader.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

#define CHUNK_BYTES 65536u
#define WAIT_MS 100

static enum status read_chunk(struct line_reader *reader, struct buf *error) {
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
    pending->len += (size_t)got;
    reader->ended = got == 0;
    return STATUS_OK;
}

/* Advances `searched` to the next LF; false: to the end of what is pending. */
static bool find_end(struct line_reader *reader) {
    const struct buf *pending = &reader->pending;
    size_t left = pending->len - reader->searched;
    const uint8_t *end = left > 0 ? memchr(pending->data + reader->searched, '\n', left) : NULL;
    reader->searched = end ? (size_t)(end - pending->data) : pending->len;
    return end != NULL;
}

static enum status skip_byte_order_mark(struct slice *line, struct buf *error) {
    const struct slice utf8 = SLICE_LITERAL("\xef\xbb\xbf");
    if (slice_has_prefix(*line, utf8))
        *line = slice_make(line->data + utf8.len, line->len - utf8.len);
    if (!slice_has_prefix(*line, SLICE_LITERAL("\xff\xfe")) &&
        !slice_has_prefix(*line, SLICE_LITERAL("\xfe\xff")))
        return STATUS_OK;
    buf_printf(error, "the text is UTF-16; convert it with `iconv -f utf-16 -t utf-8`");
    return STATUS_INVALID;
}

enum status line_reader_next(struct line_reader *reader, struct buf *error,
                             struct slice *ret_line) {
    bool found;
    while (!(found = find_end(reader)) && !reader->ended &&
           reader->searched - reader->start <= reader->line_bytes_max) {
        enum status status = read_chunk(reader, error);
        if (status != STATUS_OK) return status;
    }
    struct slice line =
        slice_make(reader->pending.data + reader->start, reader->searched - reader->start);
    if (!found && line.len == 0) return STATUS_NOT_FOUND;
    if (line.len > reader->line_bytes_max) {
        buf_printf(error, "it is longer than %zu bytes, the most a line may have",
                   reader->line_bytes_max);
        return STATUS_TOO_LARGE;
    }
    if (reader->number == 0 && skip_byte_order_mark(&line, error) != STATUS_OK)
        return STATUS_INVALID;
    if (line.len > 0 && line.data[line.len - 1] == '\r') line.len--;
    if (found) reader->searched++;
    reader->taken_bytes += reader->searched - reader->start;
    reader->start = reader->searched;
    reader->number++;
    *ret_line = line;
    return STATUS_OK;
}

void line_reader_done(struct line_reader *reader) {
    buf_done(&reader->pending);
}
