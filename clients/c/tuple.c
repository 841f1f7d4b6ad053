/* Tuples, as design/tuple.md of FoundationDB defines them. Each element is a code and a body:
 *
 *   00            null; in a nested tuple 00 ff
 *   01, 02        bytes, text: each 00 becomes 00 ff, and 00 ends them
 *   05            a nested tuple, which 00 ends
 *   14 + n        an integer of n bytes, up to 8, big-endian; 1d n: of more
 *   14 - n        a negative one, with the bits of its magnitude flipped; 0b ~n: of more
 *   20, 21        float, double: big-endian, the sign flipped, or all bits if it was set
 *   26, 27, 30    false, true, the 16 bytes of a UUID */
#include "base/memory.h"
#include "clients/c/internal.h"

enum {
    CODE_NULL = 0x00,
    CODE_BYTES = 0x01,
    CODE_TEXT = 0x02,
    CODE_NESTED = 0x05,
    CODE_LONG_NEGATIVE = 0x0b,
    CODE_ZERO = 0x14,
    CODE_LONG_POSITIVE = 0x1d,
    CODE_FLOAT = 0x20,
    CODE_DOUBLE = 0x21,
    CODE_FALSE = 0x26,
    CODE_TRUE = 0x27,
    CODE_UUID = 0x30,
    CODE_ESCAPE = 0xff,
};

#define UUID_BYTES 16U
#define WORD_BYTES 8U
#define ARENA_BLOCK_BYTES 256U

/* The end of the empty tuple's `prefix`. A deletion knows it by its address. */
static const uint8_t behind_all_tuples[] = {CODE_ESCAPE};

struct tuple {
    struct flotilla_tuple told;
    struct flotilla_interval span;
    struct arena arena;
    struct buf elements; /* an array of struct flotilla_element */
};

static struct slice without_leading_zeros(struct slice bytes) {
    while (bytes.len > 0 && bytes.data[0] == 0)
        bytes = slice_make(bytes.data + 1, bytes.len - 1);
    return bytes;
}

/* ---- packing ---- */

static struct slice big_endian(uint64_t word, size_t len, uint8_t *storage) {
    for (size_t i = 0; i < len; i++)
        storage[i] = (uint8_t)(word >> 8 * (len - 1 - i));
    return slice_make(storage, len);
}

static void pack_string(struct buf *out, uint8_t code, struct slice bytes) {
    buf_append_byte(out, code);
    for (size_t i = 0; i < bytes.len; i++) {
        buf_append_byte(out, bytes.data[i]);
        if (bytes.data[i] == 0) buf_append_byte(out, CODE_ESCAPE);
    }
    buf_append_byte(out, 0);
}

static bool pack_integer(struct buf *out, bool negative, struct slice magnitude) {
    uint8_t flip = negative ? 0xff : 0;
    magnitude = without_leading_zeros(magnitude);
    if (magnitude.len > WORD_BYTES) {
        buf_append_byte(out, negative ? CODE_LONG_NEGATIVE : CODE_LONG_POSITIVE);
        buf_append_byte(out, (uint8_t)(magnitude.len ^ flip));
    } else {
        buf_append_byte(
            out, (uint8_t)(negative ? CODE_ZERO - magnitude.len : CODE_ZERO + magnitude.len));
    }
    for (size_t i = 0; i < magnitude.len; i++)
        buf_append_byte(out, magnitude.data[i] ^ flip);
    return magnitude.len <= UINT8_MAX;
}

static void pack_float(struct buf *out, const struct flotilla_element *element) {
    bool single = element->type == FLOTILLA_ELEMENT_FLOAT;
    size_t len = single ? sizeof(float) : sizeof(double);
    uint32_t half = 0;
    uint64_t bits = 0;
    uint8_t storage[WORD_BYTES];
    memcpy(&half, &element->float32, sizeof(half));
    memcpy(&bits, &element->float64, sizeof(bits));
    if (single) bits = half;
    uint64_t sign = UINT64_C(1) << (8 * len - 1);
    buf_append_byte(out, single ? CODE_FLOAT : CODE_DOUBLE);
    buf_append(out, big_endian(bits & sign ? ~bits : bits | sign, len, storage));
}

static bool pack_element(struct buf *out, const struct flotilla_element *element, size_t *depth) {
    struct slice bytes = library_slice(element->bytes);
    uint64_t word = (uint64_t)element->integer;
    uint8_t storage[WORD_BYTES];
    switch (element->type) {
    case FLOTILLA_ELEMENT_NULL:
        buf_append_byte(out, CODE_NULL);
        if (*depth > 0) buf_append_byte(out, CODE_ESCAPE);
        return true;
    case FLOTILLA_ELEMENT_BYTES:
    case FLOTILLA_ELEMENT_TEXT:
        pack_string(out, element->type == FLOTILLA_ELEMENT_TEXT ? CODE_TEXT : CODE_BYTES, bytes);
        return true;
    case FLOTILLA_ELEMENT_OPEN:
        buf_append_byte(out, CODE_NESTED);
        ++*depth;
        return true;
    case FLOTILLA_ELEMENT_CLOSE:
        if (*depth == 0) return false;
        buf_append_byte(out, 0);
        --*depth;
        return true;
    case FLOTILLA_ELEMENT_INTEGER:
        return pack_integer(out, element->integer < 0,
                            big_endian(element->integer < 0 ? -word : word, WORD_BYTES, storage));
    case FLOTILLA_ELEMENT_BIG_POSITIVE:
    case FLOTILLA_ELEMENT_BIG_NEGATIVE:
        return pack_integer(out, element->type == FLOTILLA_ELEMENT_BIG_NEGATIVE, bytes);
    case FLOTILLA_ELEMENT_FLOAT:
    case FLOTILLA_ELEMENT_DOUBLE:
        pack_float(out, element);
        return true;
    case FLOTILLA_ELEMENT_BOOL:
        buf_append_byte(out, element->boolean ? CODE_TRUE : CODE_FALSE);
        return true;
    case FLOTILLA_ELEMENT_UUID:
        buf_append_byte(out, CODE_UUID);
        buf_append(out, bytes);
        return bytes.len == UUID_BYTES;
    }
    return false;
}

/* Unpacking copies the elements, and checks their texts and that all nested tuples are closed. */
struct flotilla_tuple *flotilla_tuple_pack(const struct flotilla_element *elements, size_t count) {
    struct buf key = {0};
    size_t depth = 0;
    bool sound = true;
    for (size_t i = 0; sound && i < count; i++)
        sound = pack_element(&key, &elements[i], &depth);
    struct flotilla_tuple *tuple =
        sound ? flotilla_tuple_unpack(library_bytes(slice_from_buf(&key))) : NULL;
    buf_done(&key);
    return tuple;
}

/* ---- unpacking ---- */

struct reader {
    struct slice rest;
    struct buf body; /* of the element that is being read */
    size_t depth;
    bool failed;
};

static uint8_t take_byte(struct reader *in) {
    in->failed |= in->rest.len == 0;
    if (in->failed) return 0;
    in->rest.len--;
    return *in->rest.data++;
}

static bool take_escape(struct reader *in) {
    return in->rest.len > 0 && in->rest.data[0] == CODE_ESCAPE && take_byte(in) == CODE_ESCAPE;
}

/* Returns the last bytes of the body as a word. */
static uint64_t take_body(struct reader *in, size_t len, bool flipped) {
    uint64_t word = 0;
    for (size_t i = 0; i < len; i++) {
        uint8_t byte = take_byte(in) ^ (flipped ? 0xff : 0);
        buf_append_byte(&in->body, byte);
        word = word << 8 | byte;
    }
    return word;
}

static struct flotilla_element take_string(struct reader *in, bool is_text) {
    for (uint8_t byte = take_byte(in); byte != 0 || take_escape(in); byte = take_byte(in))
        buf_append_byte(&in->body, byte);
    for (size_t at = 0; is_text && !in->failed && at < in->body.len;) {
        uint32_t code_point = 0;
        size_t len =
            slice_decode_utf8(slice_make(in->body.data + at, in->body.len - at), &code_point);
        in->failed = len == 0;
        at += len;
    }
    return (struct flotilla_element){is_text ? FLOTILLA_ELEMENT_TEXT : FLOTILLA_ELEMENT_BYTES,
                                     library_bytes(slice_from_buf(&in->body))};
}

/* It takes longer forms than it writes, because other encoders write 2^64 - 1 behind 1d. */
static struct flotilla_element take_integer(struct reader *in, uint8_t code) {
    bool negative = code < CODE_ZERO;
    size_t len = (size_t)(negative ? CODE_ZERO - code : code - CODE_ZERO);
    if (len > WORD_BYTES) len = take_byte(in) ^ (negative ? 0xffU : 0);
    uint64_t word = take_body(in, len, negative);
    struct slice magnitude = without_leading_zeros(slice_from_buf(&in->body));
    if (magnitude.len <= WORD_BYTES && word <= (uint64_t)INT64_MAX + negative)
        return (struct flotilla_element){.type = FLOTILLA_ELEMENT_INTEGER,
                                         .integer = (int64_t)(negative ? -word : word)};
    return (struct flotilla_element){negative ? FLOTILLA_ELEMENT_BIG_NEGATIVE
                                              : FLOTILLA_ELEMENT_BIG_POSITIVE,
                                     library_bytes(magnitude)};
}

static struct flotilla_element take_float(struct reader *in, bool single) {
    struct flotilla_element element = {single ? FLOTILLA_ELEMENT_FLOAT : FLOTILLA_ELEMENT_DOUBLE};
    size_t len = single ? sizeof(float) : sizeof(double);
    uint64_t sign = UINT64_C(1) << (8 * len - 1);
    uint64_t bits = take_body(in, len, false);
    bits = bits & sign ? bits ^ sign : ~bits;
    uint32_t half = (uint32_t)bits;
    if (single)
        memcpy(&element.float32, &half, sizeof(half));
    else
        memcpy(&element.float64, &bits, sizeof(bits));
    return element;
}

/* Its bytes lie in `in->body`. */
static struct flotilla_element take_element(struct reader *in) {
    uint8_t code = take_byte(in);
    buf_clear(&in->body);
    if (code >= CODE_LONG_NEGATIVE && code <= CODE_LONG_POSITIVE) return take_integer(in, code);
    switch (code) {
    case CODE_NULL:
        if (in->depth == 0 || take_escape(in))
            return (struct flotilla_element){FLOTILLA_ELEMENT_NULL};
        in->depth--;
        return (struct flotilla_element){FLOTILLA_ELEMENT_CLOSE};
    case CODE_NESTED:
        in->depth++;
        return (struct flotilla_element){FLOTILLA_ELEMENT_OPEN};
    case CODE_BYTES:
    case CODE_TEXT:
        return take_string(in, code == CODE_TEXT);
    case CODE_FLOAT:
    case CODE_DOUBLE:
        return take_float(in, code == CODE_FLOAT);
    case CODE_FALSE:
    case CODE_TRUE:
        return (struct flotilla_element){FLOTILLA_ELEMENT_BOOL, .boolean = code == CODE_TRUE};
    case CODE_UUID:
        (void)take_body(in, UUID_BYTES, false); /* it is no number */
        return (struct flotilla_element){FLOTILLA_ELEMENT_UUID,
                                         library_bytes(slice_from_buf(&in->body))};
    default:
        in->failed = true;
        return (struct flotilla_element){0};
    }
}

static struct flotilla_bytes extended(struct arena *arena, struct flotilla_bytes key,
                                      uint8_t last) {
    uint8_t *bytes = arena_alloc(arena, key.len + 1);
    if (key.len > 0) memcpy(bytes, key.data, key.len);
    bytes[key.len] = last;
    return (struct flotilla_bytes){bytes, key.len + 1};
}

struct flotilla_tuple *flotilla_tuple_unpack(struct flotilla_bytes key) {
    struct tuple *tuple = MEMORY_NEW(struct tuple);
    struct reader in = {.rest = library_slice(key)};
    arena_init(&tuple->arena, ARENA_BLOCK_BYTES);
    while (!in.failed && (in.rest.len > 0 || in.depth > 0)) {
        struct flotilla_element element = take_element(&in);
        element.bytes = library_copy_terminated(&tuple->arena, library_slice(element.bytes));
        buf_append(&tuple->elements, slice_make(&element, sizeof(element)));
    }
    buf_done(&in.body);
    /* Behind the key, an escape continues its last string, and so belongs to another tuple. */
    tuple->told = (struct flotilla_tuple){
        .key = library_copy_terminated(&tuple->arena, library_slice(key)),
        .elements = (const void *)tuple->elements.data,
        .count = tuple->elements.len / sizeof(struct flotilla_element),
        .prefix = {extended(&tuple->arena, key, 0), extended(&tuple->arena, key, CODE_ESCAPE)}};
    if (key.len == 0)
        tuple->told.prefix.end.data = behind_all_tuples;
    else
        tuple->span = (struct flotilla_interval){tuple->told.key, tuple->told.prefix.end};
    if (!in.failed) return &tuple->told;
    flotilla_tuple_free(&tuple->told);
    return NULL;
}

const struct flotilla_interval *flotilla_tuple_span(const struct flotilla_tuple *tuple) {
    return &((const struct tuple *)tuple)->span; /* `told` is its first member */
}

bool library_is_behind_all_tuples(struct flotilla_bytes end) {
    return end.data == behind_all_tuples;
}

void flotilla_tuple_free(struct flotilla_tuple *tuple) {
    if (!tuple) return;
    struct tuple *own = CONTAINER_OF(tuple, struct tuple, told);
    arena_done(&own->arena);
    buf_done(&own->elements);
    memory_free(own);
}
