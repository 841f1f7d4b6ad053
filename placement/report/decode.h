/* Reads the JSON of placement's answers into structs, by tables. A row takes its name and its type
 * from the struct's member, so the compiler checks every use of a name.
 *
 * An answer may come from another release. A name that no row has is passed over. A member whose
 * name is absent stays 0, false, "" or an empty list. Where that must differ from a value, the
 * member is one of the three structs below, or its row is required. Those structs, texts and
 * objects may also be null. */
#ifndef FLOTILLA_PLACEMENT_REPORT_DECODE_H
#define FLOTILLA_PLACEMENT_REPORT_DECODE_H

#include "base/containers/arena.h"
#include "base/json.h"

struct placement_figure {
    bool known;
    uint64_t value;
};

struct placement_decimal {
    bool known;
    double value;
};

struct placement_flag {
    bool known;
    bool value;
};

enum placement_field_kind {
    PLACEMENT_FIELD_U64,     /* uint64_t */
    PLACEMENT_FIELD_BOOL,    /* bool */
    PLACEMENT_FIELD_TEXT,    /* const char *, never NULL */
    PLACEMENT_FIELD_FIGURE,  /* struct placement_figure */
    PLACEMENT_FIELD_DECIMAL, /* struct placement_decimal */
    PLACEMENT_FIELD_FLAG,    /* struct placement_flag */
    PLACEMENT_FIELD_OBJECT,  /* a struct with `bool known` */
    PLACEMENT_FIELD_LIST,    /* a pointer to items, and a size_t that counts them */
};

struct placement_field {
    const char *name; /* NULL: the item of a list is itself the value */
    enum placement_field_kind kind;
    size_t offset;
    bool required;                       /* every release prints it */
    const struct placement_shape *shape; /* of an object, or of a list's items */
    size_t extra_offset;                 /* of an object's `known`, or of a list's count */
};

/* The table of one struct. */
struct placement_shape {
    size_t bytes;
    const struct placement_field *fields;
    size_t field_count;
};

/* clang-format off */
#define PLACEMENT_KIND_OF(value) _Generic((value),     \
    uint64_t: PLACEMENT_FIELD_U64,                     \
    bool: PLACEMENT_FIELD_BOOL,                        \
    const char *: PLACEMENT_FIELD_TEXT,                \
    struct placement_figure: PLACEMENT_FIELD_FIGURE,   \
    struct placement_decimal: PLACEMENT_FIELD_DECIMAL, \
    struct placement_flag: PLACEMENT_FIELD_FLAG)
/* clang-format on */

/* The contents of a row, to which `.required = true` may be added. */
#define PLACEMENT_VALUE(type, member)                                \
    .name = #member, .kind = PLACEMENT_KIND_OF(((type *)0)->member), \
    .offset = offsetof(type, member)
#define PLACEMENT_OBJECT(type, member, its_shape)                                      \
    .name = #member, .kind = PLACEMENT_FIELD_OBJECT, .offset = offsetof(type, member), \
    .shape = &(its_shape), .extra_offset = offsetof(type, member.known)
#define PLACEMENT_LIST(type, member, count, item_shape)                              \
    .name = #member, .kind = PLACEMENT_FIELD_LIST, .offset = offsetof(type, member), \
    .shape = &(item_shape), .extra_offset = offsetof(type, count)

#define PLACEMENT_SHAPE(type, rows) \
    { sizeof(type), rows, sizeof(rows) / sizeof((rows)[0]) }

/* The items of lists of uint64_t, and of struct placement_flag. */
extern const struct placement_shape placement_u64_shape, placement_flag_shape;

/* The first name of each kind that could not be read: static, or NULL if there was none. */
struct placement_decode_faults {
    const char *mistyped; /* its value has another type; the member is left as if it were absent */
    const char *missing;  /* it is required */
};

/* Overwrites the struct `ret_value`, of that shape, whatever the faults. Its texts and lists are
 * allocated in `arena`, and nothing borrows from `json`, which may be NULL. */
struct placement_decode_faults placement_decode(const cJSON *json,
                                                const struct placement_shape *shape,
                                                struct arena *arena, void *ret_value);

#endif
