#include "base/text/encoding.h"

#include <errno.h>
#include <iconv.h>

#include "base/memory.h"

#define STEP_BYTES 65536U

#define BEGINS(start, literal) slice_has_prefix(start, SLICE_LITERAL(literal))

struct encoding_converter {
    const char *encoding;
    iconv_t state;
    struct buf input; /* between two pieces: the beginning of a character */
};

/* ---- the first bytes ---- */

const char *encoding_by_mark(struct slice start) {
    if (BEGINS(start, "\xff\xfe\0\0") || BEGINS(start, "\0\0\xfe\xff")) return "UTF-32";
    if (BEGINS(start, "\xff\xfe")) return "UTF-16LE";
    return BEGINS(start, "\xfe\xff") ? "UTF-16BE" : NULL;
}

const char *encoding_advice_on_binary(struct slice start) {
    if (BEGINS(start, "\x1f\x8b")) return "it is compressed; pipe it through `zcat`";
    if (BEGINS(start, "PK\x03\x04") || BEGINS(start, "\xd0\xcf\x11\xe0"))
        return "it is a workbook or an archive; save the sheet as CSV";
    return NULL;
}

/* ---- converting ---- */

bool encoding_is_utf8(struct slice text) {
    for (size_t at = 0, len; at < text.len; at += len) {
        uint32_t code_point;
        len = slice_decode_utf8(slice_make(text.data + at, text.len - at), &code_point);
        if (len == 0) return false;
    }
    return true;
}

bool encoding_is_known(const char *encoding) {
    iconv_t state = iconv_open("UTF-8", encoding);
    return (intptr_t)state != -1 && iconv_close(state) == 0;
}

struct encoding_converter *encoding_converter_new(const char *encoding, struct buf *error) {
    iconv_t state = iconv_open("UTF-8", encoding);
    if ((intptr_t)state == -1) {
        buf_printf(error,
                   "this machine cannot convert from %s; `iconv -l` lists the names for "
                   "--encoding, or save the file as UTF-8",
                   encoding);
        return NULL;
    }
    struct encoding_converter *converter = MEMORY_NEW(struct encoding_converter);
    converter->encoding = encoding;
    converter->state = state;
    return converter;
}

/* iconv with as much room as it needs. Returns 0, or its errno. */
static int convert_into(iconv_t state, char **from, size_t *left, struct buf *out) {
    int failure;
    do {
        buf_reserve(out, STEP_BYTES);
        char *to = (char *)out->data + out->len;
        size_t room = STEP_BYTES;
        failure = iconv(state, from, left, &to, &room) == (size_t)-1 ? errno : 0;
        out->len += STEP_BYTES - room;
    } while (failure == E2BIG);
    return failure;
}

bool encoding_convert(struct encoding_converter *converter, struct slice piece, bool is_last,
                      struct buf *out) {
    struct buf *input = &converter->input;
    buf_append(input, piece);
    char *from = (char *)input->data;
    if (input->len > 0 && convert_into(converter->state, &from, &input->len, out) == EILSEQ)
        return false;
    if (input->len > 0) memmove(input->data, from, input->len);
    /* Some encodings hold a letter back, in case an accent follows. */
    return !is_last || (input->len == 0 && convert_into(converter->state, NULL, NULL, out) == 0);
}

enum status encoding_refuse(const struct encoding_converter *converter, struct buf *error) {
    buf_printf(error,
               "is not %s; the file may be damaged or cut off. If it has no byte order mark, name "
               "its encoding with --encoding",
               converter->encoding);
    return STATUS_INVALID;
}

void encoding_converter_free(struct encoding_converter *converter) {
    if (!converter) return;
    (void)iconv_close(converter->state); /* it fails only for a wrong descriptor */
    buf_done(&converter->input);
    memory_free(converter);
}
