/* What the first bytes of an input show, and the conversion of text to UTF-8. Encodings have the
 * names of iconv. */
#ifndef FLOTILLA_BASE_TEXT_ENCODING_H
#define FLOTILLA_BASE_TEXT_ENCODING_H

#include "base/slice.h"
#include "base/status.h"

/* The first line of an encrypted file. It is stored. */
#define ENCODING_ENCRYPTED_MARK "flotilla-encrypted-file-1"

/* These look at so many bytes, and return a static text or NULL. */
#define ENCODING_START_BYTES 4U
const char *encoding_by_mark(struct slice start); /* UTF-16 or UTF-32, by a byte order mark */
/* A sentence for a kind of file that is no text, such as a workbook. */
const char *encoding_advice_on_binary(struct slice start);

#define ENCODING_ADVICE                                                                          \
    "name the file's encoding with --encoding, such as windows-1252 or utf-16le, or save it as " \
    "UTF-8"

bool encoding_is_utf8(struct slice text);
/* Whether this machine can convert from an encoding of that name. */
bool encoding_is_known(const char *encoding);

struct encoding_converter;

/* Borrows the name. NULL with a sentence. */
struct encoding_converter *encoding_converter_new(const char *encoding, struct buf *error);
/* Appends the next piece of the input to `out`, in UTF-8. A piece may end inside a character, and
 * may lie in the spare room of `out`. False: some bytes are not of this encoding, and `out` ends
 * before them. */
bool encoding_convert(struct encoding_converter *converter, struct slice piece, bool is_last,
                      struct buf *out) MUST_CHECK;
/* After that, appends "is not ...", with the way out. Returns INVALID. */
enum status encoding_refuse(const struct encoding_converter *converter,
                            struct buf *error) MUST_CHECK;
void encoding_converter_free(struct encoding_converter *converter); /* NULL is fine */

#endif
