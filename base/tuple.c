/* Walking the elements of a packed tuple. */
#include "base/tuple.h"

#include "base/assert.h"

static struct slice behind(struct slice bytes, size_t len) {
    return slice_make(bytes.data + len, bytes.len - len);
}

static bool take_escape(struct slice *rest) {
    if (rest->len == 0 || rest->data[0] != TUPLE_CODE_ESCAPE) return false;
    *rest = behind(*rest, 1);
    return true;
}

static bool take_body(struct slice *rest, size_t len, struct slice *ret_body) {
    if (rest->len < len) return false;
    *ret_body = slice_make(rest->data, len);
    *rest = behind(*rest, len);
    return true;
}

static bool take_string(struct slice *rest, bool is_text, struct slice *ret_body) {
    const uint8_t *first = rest->data;
    while (rest->len > 0) {
        const uint8_t *at = rest->data;
        uint32_t code_point = 0;
        const size_t len = is_text && *at >= 0x80 ? slice_decode_utf8(*rest, &code_point) : 1;
        if (len == 0) return false;
        *rest = behind(*rest, len);
        if (*at != 0 || take_escape(rest)) continue;
        *ret_body = slice_make(first, (size_t)(at - first));
        return true;
    }
    return false;
}

/* It takes longer forms than the clients write, because other encoders put 2^64 - 1 behind 1d. */
static bool take_integer(struct slice *rest, uint8_t code, struct tuple_element *element) {
    const bool negative = code < TUPLE_CODE_ZERO;
    size_t len = (size_t)(negative ? TUPLE_CODE_ZERO - code : code - TUPLE_CODE_ZERO);
    if (len > TUPLE_WORD_BYTES) {
        if (rest->len == 0) return false;
        len = rest->data[0] ^ (negative ? 0xffU : 0);
        *rest = behind(*rest, 1);
    }
    element->type = negative ? TUPLE_NEGATIVE : TUPLE_POSITIVE;
    return take_body(rest, len, &element->body);
}

static bool take_element(struct tuple_reader *in, struct tuple_element *element) {
    const uint8_t code = in->rest.data[0];
    in->rest = behind(in->rest, 1);
    if (code >= TUPLE_CODE_LONG_NEGATIVE && code <= TUPLE_CODE_LONG_POSITIVE)
        return take_integer(&in->rest, code, element);
    switch (code) {
    case TUPLE_CODE_NULL:
        element->type = in->depth == 0 || take_escape(&in->rest) ? TUPLE_NULL : TUPLE_CLOSE;
        if (element->type == TUPLE_CLOSE) in->depth--;
        return true;
    case TUPLE_CODE_NESTED:
        element->type = TUPLE_OPEN;
        in->depth++;
        return true;
    case TUPLE_CODE_BYTES:
    case TUPLE_CODE_TEXT:
        element->type = code == TUPLE_CODE_TEXT ? TUPLE_TEXT : TUPLE_BYTES;
        return take_string(&in->rest, code == TUPLE_CODE_TEXT, &element->body);
    case TUPLE_CODE_FLOAT:
        element->type = TUPLE_FLOAT;
        return take_body(&in->rest, sizeof(float), &element->body);
    case TUPLE_CODE_DOUBLE:
        element->type = TUPLE_DOUBLE;
        return take_body(&in->rest, sizeof(double), &element->body);
    case TUPLE_CODE_FALSE:
    case TUPLE_CODE_TRUE:
        element->type = code == TUPLE_CODE_TRUE ? TUPLE_TRUE : TUPLE_FALSE;
        return true;
    case TUPLE_CODE_UUID:
        element->type = TUPLE_UUID;
        return take_body(&in->rest, TUPLE_UUID_BYTES, &element->body);
    default:
        return false;
    }
}

bool tuple_next(struct tuple_reader *reader, struct tuple_element *ret_element) {
    struct tuple_reader in = *reader;
    struct tuple_element element = {0};
    if (in.rest.len == 0 || !take_element(&in, &element)) return false;
    *reader = in;
    *ret_element = element;
    return true;
}

size_t tuple_prefix_len(struct slice key, size_t count) {
    struct tuple_reader in = {.rest = key};
    struct tuple_element element;
    while (count > 0) {
        if (!tuple_next(&in, &element)) return 0;
        if (in.depth == 0) count--;
    }
    return key.len - in.rest.len;
}

/* ---- values ---- */

static uint64_t ieee_bits(struct slice body) {
    const uint8_t flip = body.data[0] & 0x80 ? 0 : 0xff;
    uint64_t bits = body.data[0] ^ (flip | 0x80U);
    for (size_t i = 1; i < body.len; i++)
        bits = bits << 8 | (uint8_t)(body.data[i] ^ flip);
    return bits;
}

float tuple_element_float(struct tuple_element element) {
    ASSERT(element.type == TUPLE_FLOAT);
    const uint32_t bits = (uint32_t)ieee_bits(element.body);
    float value = 0;
    memcpy(&value, &bits, sizeof(value));
    return value;
}

double tuple_element_double(struct tuple_element element) {
    ASSERT(element.type == TUPLE_DOUBLE);
    const uint64_t bits = ieee_bits(element.body);
    double value = 0;
    memcpy(&value, &bits, sizeof(value));
    return value;
}

static void append_magnitude(struct buf *out, struct slice body, uint8_t flip) {
    while (body.len > 0 && body.data[0] == flip)
        body = behind(body, 1);
    for (size_t i = 0; i < body.len; i++)
        buf_append_byte(out, body.data[i] ^ flip);
}

static void append_unescaped(struct buf *out, struct slice body) {
    for (size_t i = 0; i < body.len; i += body.data[i] == 0 ? 2 : 1)
        buf_append_byte(out, body.data[i]);
}

void tuple_element_append(struct buf *out, struct tuple_element element) {
    if (element.type == TUPLE_BYTES || element.type == TUPLE_TEXT)
        append_unescaped(out, element.body);
    else if (element.type == TUPLE_POSITIVE || element.type == TUPLE_NEGATIVE)
        append_magnitude(out, element.body, element.type == TUPLE_NEGATIVE ? 0xff : 0);
    else if (element.type == TUPLE_UUID)
        buf_append(out, element.body);
}
