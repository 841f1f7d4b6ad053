/* The lines of a text file or a pipe, as editors save them: a line ends with LF or CRLF, the last
 * one perhaps with neither. A byte order mark of UTF-8 is skipped at the start of any line, since
 * files get joined. It holds the longest line and one chunk, however long the input is.
 *
 * The encoding is that of the byte order mark, else the one that the owner names, else UTF-8. It is
 * never guessed. */
#ifndef FLOTILLA_BASE_TEXT_LINE_READER_H
#define FLOTILLA_BASE_TEXT_LINE_READER_H

#include "base/slice.h"
#include "base/status.h"
#include "base/text/byte_order_mark.h"
#include "base/text/encoding.h"

struct line_reader {
    /* Set by the owner; the rest begins as zeros. */
    int fd; /* borrowed */
    size_t line_bytes_max;
    bool cr_ends_line;    /* a CR alone does, too; else it is part of its line */
    bool checks_utf8;     /* else a line may hold any bytes */
    const char *encoding; /* borrowed; of an input without a byte order mark, or NULL */

    uint64_t number;      /* of the line that was returned last, from 1 */
    uint64_t taken_bytes; /* of the input, up to the end of that line */
    struct slice raw;     /* that line with its byte order mark and its end */
    struct buf pending;   /* read from fd */
    size_t start;         /* in `pending`: of the next line */
    size_t searched;      /* in `pending`: no line ends between `start` and this */
    bool has_begun, ended;
    bool has_utf8_mark;
    /* Owned, or NULL. With one, the fields above hold and count the converted text. */
    struct encoding_converter *converter;
    bool is_garbled; /* it has ended at bytes that cannot be converted */
};

/* The next line without its end, valid until the next call. It waits for input only briefly, so
 * that the caller can look after signals. BUSY: call again. NOT_FOUND: there are no more. With a
 * sentence about line `number` + 1: TOO_LARGE, IO, INVALID (it is no text of its encoding, or has
 * only CRs for line ends). */
enum status line_reader_next(struct line_reader *reader, struct buf *error,
                             struct slice *ret_line) MUST_CHECK;
/* What was read from `fd` behind the line that was returned last; valid as long as that. */
struct slice line_reader_ahead(const struct line_reader *reader);
/* Adds a chunk to that, while the input has not ended. BUSY: call again. IO with a sentence. */
enum status line_reader_read_ahead(struct line_reader *reader, struct buf *error) MUST_CHECK;
/* Settles the encoding, for an owner that looks ahead before the first line. It may be repeated.
 * BUSY: call again. With a sentence: IO, INVALID. */
enum status line_reader_begin(struct line_reader *reader, struct buf *error) MUST_CHECK;
void line_reader_done(struct line_reader *reader);

/* Takes a line with its LF, CRLF or CR off the front of `rest`. Empty: no whole line is left. */
struct slice line_take_whole(struct slice *rest);

#endif
