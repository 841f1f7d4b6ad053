#include "base/text/text.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/encoding.h"
#include "base/text/temporary.h"

#define CHUNK_BYTES 65536U
#define CHARACTER_BYTES_MAX 4U
#define WAIT_MS 100

/* What a pass has read and not yet taken. */
struct pass {
    struct buf chunk;
    bool has_ended;
    uint64_t line; /* in which the chunk begins */
    int copy_fd;
    struct encoding_converter *converter;
    struct buf converted;
    uint64_t utf8_line, other_line; /* the first beyond ASCII of each kind; 0: none */
};

/* Takes bytes off the front of `rest`, and at the end all of them. */
typedef enum status take_fn(struct pass *pass, struct slice *rest, struct buf *error);

static enum status refuse_reading(struct buf *error) {
    buf_printf(error, "it cannot be read: %s", strerror(errno));
    return STATUS_IO;
}

static enum status read_chunk(const struct text_file *text, struct pass *pass, struct buf *error) {
    struct pollfd input = {.fd = text->fd, .events = POLLIN};
    const int ready = poll(&input, 1, WAIT_MS);
    buf_reserve(&pass->chunk, CHUNK_BYTES);
    if (ready != 0) {
        uint8_t *room = pass->chunk.data + pass->chunk.len;
        const ssize_t got = ready > 0 ? read(text->fd, room, CHUNK_BYTES) : -1;
        if (got < 0 && errno != EINTR && errno != EAGAIN) return refuse_reading(error);
        if (got > 0) pass->chunk.len += (size_t)got;
        pass->has_ended = got == 0;
    }
    return text->is_interrupted(text->ctx) ? STATUS_SHUTDOWN : STATUS_OK;
}

static enum status read_all(const struct text_file *text, struct pass *pass, take_fn *take,
                            struct buf *error) {
    enum status status = STATUS_OK;
    pass->line = 1;
    while (status == STATUS_OK && !pass->has_ended) {
        status = read_chunk(text, pass, error);
        struct slice rest = slice_from_buf(&pass->chunk);
        if (status == STATUS_OK) status = take(pass, &rest, error);
        if (rest.len > 0) memmove(pass->chunk.data, rest.data, rest.len);
        pass->chunk.len = rest.len;
    }
    buf_done(&pass->chunk);
    buf_done(&pass->converted);
    return status;
}

static enum status rewind_text(const struct text_file *text, struct buf *error) {
    return lseek(text->fd, 0, SEEK_SET) == 0 ? STATUS_OK : refuse_reading(error);
}

/* Replaces the text by what `take` writes. */
static enum status copy_text(struct text_file *text, struct pass *pass, take_fn *take,
                             struct buf *error) {
    if (temporary_open(error, &pass->copy_fd) != STATUS_OK) return STATUS_IO;
    const enum status status = read_all(text, pass, take, error);
    (void)close(text->fd); /* it has been read */
    text->fd = pass->copy_fd;
    return status == STATUS_OK ? rewind_text(text, error) : status;
}

static enum status take_unchanged(struct pass *pass, struct slice *rest, struct buf *error) {
    const struct slice all = *rest;
    *rest = SLICE_EMPTY;
    return temporary_append(pass->copy_fd, all, error);
}

/* ---- finding the encoding ---- */

static enum status take_for_survey(struct pass *pass, struct slice *rest, struct buf *error) {
    const size_t kept = pass->has_ended ? 0 : CHARACTER_BYTES_MAX;
    size_t at = 0;
    while (at + kept < rest->len) {
        uint32_t code_point;
        pass->line += rest->data[at] == '\n';
        if (rest->data[at] < 0x80) {
            at++;
            continue;
        }
        const size_t len =
            slice_decode_utf8(slice_make(rest->data + at, rest->len - at), &code_point);
        uint64_t *first = len > 0 ? &pass->utf8_line : &pass->other_line;
        if (*first == 0) *first = pass->line;
        at += len > 0 ? len : 1;
    }
    *rest = slice_make(rest->data + at, rest->len - at);
    return STATUS_OK;
}

static enum status look_at_start(struct text_file *text, struct buf *error) {
    uint8_t bytes[ENCODING_START_BYTES];
    const ssize_t got = pread(text->fd, bytes, sizeof(bytes), 0);
    if (got < 0) return refuse_reading(error);
    const struct slice start = slice_make(bytes, (size_t)got);
    const char *advice = encoding_advice_on_binary(start);
    if (advice) {
        buf_printf(error, "%s", advice);
        return STATUS_INVALID;
    }
    text->encoding = encoding_by_mark(start);
    if (!text->encoding) text->encoding = encoding_by_zeros(start);
    return STATUS_OK;
}

static enum status find_encoding(struct text_file *text, struct buf *error) {
    struct pass pass = {0};
    enum status status = look_at_start(text, error);
    if (status != STATUS_OK || text->encoding) return status;
    status = read_all(text, &pass, take_for_survey, error);
    if (status != STATUS_OK) return status;
    if (pass.utf8_line > 0 && pass.other_line > 0) {
        buf_printf(error,
                   "line %" PRIu64 " is not UTF-8, but line %" PRIu64 " seems to be; correct it, "
                   "or give --encoding, such as windows-1252",
                   pass.other_line, pass.utf8_line);
        return STATUS_INVALID;
    }
    if (pass.other_line > 0) text->encoding = "Windows-1252";
    return rewind_text(text, error);
}

/* ---- converting ---- */

static enum status take_converted(struct pass *pass, struct slice *rest, struct buf *error) {
    struct buf *out = &pass->converted;
    buf_clear(out);
    const bool is_valid = encoding_convert(pass->converter, *rest, pass->has_ended, out);
    *rest = SLICE_EMPTY;
    for (size_t i = 0; i < out->len; i++)
        pass->line += out->data[i] == '\n';
    if (is_valid) return temporary_append(pass->copy_fd, slice_from_buf(out), error);
    buf_printf(error, "line %" PRIu64 " ", pass->line);
    return encoding_refuse(pass->converter, error);
}

static enum status convert(struct text_file *text, struct buf *error) {
    struct pass pass = {.converter = encoding_converter_new(text->encoding, error)};
    if (!pass.converter) return STATUS_INVALID;
    const enum status status = copy_text(text, &pass, take_converted, error);
    encoding_converter_free(pass.converter);
    return status;
}

enum status text_file_prepare(struct text_file *text, struct buf *error) {
    struct stat file;
    enum status status = STATUS_OK;
    if (fstat(text->fd, &file) != 0) return refuse_reading(error);
    if (!S_ISREG(file.st_mode) || lseek(text->fd, 0, SEEK_CUR) != 0)
        status = copy_text(text, &(struct pass){0}, take_unchanged, error);
    if (status == STATUS_OK && !text->encoding) status = find_encoding(text, error);
    return status == STATUS_OK && text->encoding ? convert(text, error) : status;
}
