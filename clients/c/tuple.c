/* The library's tuples: packing, and unpacking into copies. base/tuple.h has the encoding. */
#include "base/tuple.h"

#include "base/memory.h"
#include "clients/c/internal.h"

#define ARENA_BLOCK_BYTES 256U

/* The end of the empty tuple's `prefix`. A deletion knows it by its address. */
static const uint8_t behind_all_tuples[] = {TUPLE_CODE_ESCAPE};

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
        if (bytes.data[i] == 0) buf_append_byte(out, TUPLE_CODE_ESCAPE);
    }
    buf_append_byte(out, 0);
}

static bool pack_integer(struct buf *out, bool negative, struct slice magnitude) {
    uint8_t flip = negative ? 0xff : 0;
    magnitude = without_leading_zeros(magnitude);
    if (magnitude.len > TUPLE_WORD_BYTES) {
        buf_append_byte(out, negative ? TUPLE_CODE_LONG_NEGATIVE : TUPLE_CODE_LONG_POSITIVE);
        buf_append_byte(out, (uint8_t)(magnitude.len ^ flip));
    } else {
        buf_append_byte(out, (uint8_t)(negative ? TUPLE_CODE_ZERO - magnitude.len
                                                : TUPLE_CODE_ZERO + magnitude.len));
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
    uint8_t storage[TUPLE_WORD_BYTES];
    memcpy(&half, &element->float32, sizeof(half));
    memcpy(&bits, &element->float64, sizeof(bits));
    if (single) bits = half;
    uint64_t sign = UINT64_C(1) << (8 * len - 1);
    buf_append_byte(out, single ? TUPLE_CODE_FLOAT : TUPLE_CODE_DOUBLE);
    buf_append(out, big_endian(bits & sign ? ~bits : bits | sign, len, storage));
}

static bool pack_element(struct buf *out, const struct flotilla_element *element, size_t *depth) {
    struct slice bytes = library_slice(element->bytes);
    uint64_t word = (uint64_t)element->integer;
    uint8_t storage[TUPLE_WORD_BYTES];
    switch (element->type) {
    case FLOTILLA_ELEMENT_NULL:
        buf_append_byte(out, TUPLE_CODE_NULL);
        if (*depth > 0) buf_append_byte(out, TUPLE_CODE_ESCAPE);
        return true;
    case FLOTILLA_ELEMENT_BYTES:
    case FLOTILLA_ELEMENT_TEXT:
        pack_string(out,
                    element->type == FLOTILLA_ELEMENT_TEXT ? TUPLE_CODE_TEXT : TUPLE_CODE_BYTES,
                    bytes);
        return true;
    case FLOTILLA_ELEMENT_OPEN:
        buf_append_byte(out, TUPLE_CODE_NESTED);
        ++*depth;
        return true;
    case FLOTILLA_ELEMENT_CLOSE:
        if (*depth == 0) return false;
        buf_append_byte(out, 0);
        --*depth;
        return true;
    case FLOTILLA_ELEMENT_INTEGER:
        return pack_integer(
            out, element->integer < 0,
            big_endian(element->integer < 0 ? -word : word, TUPLE_WORD_BYTES, storage));
    case FLOTILLA_ELEMENT_BIG_POSITIVE:
    case FLOTILLA_ELEMENT_BIG_NEGATIVE:
        return pack_integer(out, element->type == FLOTILLA_ELEMENT_BIG_NEGATIVE, bytes);
    case FLOTILLA_ELEMENT_FLOAT:
    case FLOTILLA_ELEMENT_DOUBLE:
        pack_float(out, element);
        return true;
    case FLOTILLA_ELEMENT_BOOL:
        buf_append_byte(out, element->boolean ? TUPLE_CODE_TRUE : TUPLE_CODE_FALSE);
        return true;
    case FLOTILLA_ELEMENT_UUID:
        buf_append_byte(out, TUPLE_CODE_UUID);
        buf_append(out, bytes);
        return bytes.len == TUPLE_UUID_BYTES;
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

static struct flotilla_element integer_of(bool negative, struct slice magnitude) {
    uint64_t word = 0;
    for (size_t i = 0; i < magnitude.len; i++)
        word = word << 8 | magnitude.data[i];
    if (magnitude.len <= TUPLE_WORD_BYTES && word <= (uint64_t)INT64_MAX + negative)
        return (struct flotilla_element){.type = FLOTILLA_ELEMENT_INTEGER,
                                         .integer = (int64_t)(negative ? -word : word)};
    return (struct flotilla_element){negative ? FLOTILLA_ELEMENT_BIG_NEGATIVE
                                              : FLOTILLA_ELEMENT_BIG_POSITIVE,
                                     library_bytes(magnitude)};
}

/* Its bytes lie in `scratch`. */
static struct flotilla_element element_of(struct tuple_element packed, struct buf *scratch) {
    buf_clear(scratch);
    tuple_element_append(scratch, packed);
    const struct slice bytes = slice_from_buf(scratch);
    switch (packed.type) {
    case TUPLE_NULL:
        break;
    case TUPLE_BYTES:
        return (struct flotilla_element){FLOTILLA_ELEMENT_BYTES, library_bytes(bytes)};
    case TUPLE_TEXT:
        return (struct flotilla_element){FLOTILLA_ELEMENT_TEXT, library_bytes(bytes)};
    case TUPLE_OPEN:
        return (struct flotilla_element){FLOTILLA_ELEMENT_OPEN};
    case TUPLE_CLOSE:
        return (struct flotilla_element){FLOTILLA_ELEMENT_CLOSE};
    case TUPLE_POSITIVE:
    case TUPLE_NEGATIVE:
        return integer_of(packed.type == TUPLE_NEGATIVE, bytes);
    case TUPLE_FLOAT:
        return (struct flotilla_element){FLOTILLA_ELEMENT_FLOAT,
                                         .float32 = tuple_element_float(packed)};
    case TUPLE_DOUBLE:
        return (struct flotilla_element){FLOTILLA_ELEMENT_DOUBLE,
                                         .float64 = tuple_element_double(packed)};
    case TUPLE_FALSE:
    case TUPLE_TRUE:
        return (struct flotilla_element){FLOTILLA_ELEMENT_BOOL,
                                         .boolean = packed.type == TUPLE_TRUE};
    case TUPLE_UUID:
        return (struct flotilla_element){FLOTILLA_ELEMENT_UUID, library_bytes(bytes)};
    }
    return (struct flotilla_element){FLOTILLA_ELEMENT_NULL};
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
    struct tuple_reader in = {.rest = library_slice(key)};
    struct tuple_element packed;
    struct buf scratch = {0};
    arena_init(&tuple->arena, ARENA_BLOCK_BYTES);
    while (tuple_next(&in, &packed)) {
        struct flotilla_element element = element_of(packed, &scratch);
        element.bytes = library_copy_terminated(&tuple->arena, library_slice(element.bytes));
        buf_append(&tuple->elements, slice_make(&element, sizeof(element)));
    }
    buf_done(&scratch);
    /* Behind the key, an escape continues its last string, and so belongs to another tuple. */
    tuple->told =
        (struct flotilla_tuple){.key = library_copy_terminated(&tuple->arena, library_slice(key)),
                                .elements = (const void *)tuple->elements.data,
                                .count = tuple->elements.len / sizeof(struct flotilla_element),
                                .prefix = {extended(&tuple->arena, key, 0),
                                           extended(&tuple->arena, key, TUPLE_CODE_ESCAPE)}};
    if (key.len == 0)
        tuple->told.prefix.end.data = behind_all_tuples;
    else
        tuple->span = (struct flotilla_interval){tuple->told.key, tuple->told.prefix.end};
    if (in.rest.len == 0 && in.depth == 0) return &tuple->told;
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
