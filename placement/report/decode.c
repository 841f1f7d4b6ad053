#include "placement/report/decode.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

/* 2^64, the first double that no uint64_t holds. */
#define BEYOND_U64 18446744073709551616.0

static const struct placement_field u64_fields[] = {{.kind = PLACEMENT_FIELD_U64}};
static const struct placement_field flag_fields[] = {{.kind = PLACEMENT_FIELD_FLAG}};
const struct placement_shape placement_u64_shape = PLACEMENT_SHAPE(uint64_t, u64_fields);
const struct placement_shape placement_flag_shape =
    PLACEMENT_SHAPE(struct placement_flag, flag_fields);

struct decoder {
    struct arena *arena;
    struct placement_decode_faults faults;
};

static bool read_struct(struct decoder *decoder, const cJSON *json,
                        const struct placement_shape *shape, char *base);

/* Each reader returns false if `item` has another type, and then leaves its output as it is. */

/* base/json.h prints a number above 2^53 as a string. In a tree that was made and not parsed, the
 * others are raw digits. */
static bool read_u64(const cJSON *item, uint64_t *ret_value) {
    if (cJSON_IsNumber(item)) {
        bool fits = item->valuedouble >= 0 && item->valuedouble < BEYOND_U64;
        if (fits) *ret_value = (uint64_t)item->valuedouble;
        return fits;
    }
    if (!cJSON_IsString(item) && !cJSON_IsRaw(item)) return false;
    const char *digits = item->valuestring;
    if (digits[0] == '\0' || digits[strspn(digits, "0123456789")] != '\0') return false;
    errno = 0;
    uint64_t value = strtoull(digits, NULL, 10);
    if (errno == ERANGE) return false;
    *ret_value = value;
    return true;
}

static bool read_double(const cJSON *item, double *ret_value) {
    uint64_t whole = 0;
    if (cJSON_IsNumber(item))
        *ret_value = item->valuedouble;
    else if (cJSON_IsRaw(item))
        *ret_value = strtod(item->valuestring, NULL);
    else if (read_u64(item, &whole))
        *ret_value = (double)whole;
    else
        return false;
    return true;
}

static bool read_bool(const cJSON *item, bool *ret_value) {
    if (!cJSON_IsBool(item)) return false;
    *ret_value = cJSON_IsTrue(item);
    return true;
}

static bool read_text(struct decoder *decoder, const cJSON *item, const char **ret_text) {
    if (!cJSON_IsString(item)) return false;
    *ret_text = arena_copy_text(decoder->arena, slice_from_text(item->valuestring));
    return true;
}

/* An item of another type keeps its place in the list, blank. */
static bool read_list(struct decoder *decoder, const cJSON *list,
                      const struct placement_field *field, char *base) {
    if (!cJSON_IsArray(list)) return false;
    size_t count = (size_t)cJSON_GetArraySize(list);
    if (count == 0) return true;
    char *items = arena_alloc(decoder->arena, count * field->shape->bytes);
    memset(items, 0, count * field->shape->bytes);
    memcpy(base + field->offset, &items, sizeof(items));
    memcpy(base + field->extra_offset, &count, sizeof(count));
    bool readable = true;
    for (const cJSON *item = list->child; item; item = item->next) {
        if (!read_struct(decoder, item, field->shape, items)) readable = false;
        items += field->shape->bytes;
    }
    return readable;
}

static bool read_field(struct decoder *decoder, const cJSON *item,
                       const struct placement_field *field, char *base) {
    void *member = base + field->offset;
    switch (field->kind) {
    case PLACEMENT_FIELD_U64:
        return read_u64(item, member);
    case PLACEMENT_FIELD_BOOL:
        return read_bool(item, member);
    case PLACEMENT_FIELD_TEXT:
        return read_text(decoder, item, member);
    case PLACEMENT_FIELD_FIGURE: {
        struct placement_figure *figure = member;
        figure->known = read_u64(item, &figure->value);
        return figure->known;
    }
    case PLACEMENT_FIELD_DECIMAL: {
        struct placement_decimal *decimal = member;
        decimal->known = read_double(item, &decimal->value);
        return decimal->known;
    }
    case PLACEMENT_FIELD_FLAG: {
        struct placement_flag *flag = member;
        flag->known = read_bool(item, &flag->value);
        return flag->known;
    }
    case PLACEMENT_FIELD_OBJECT: {
        bool *known = (bool *)(base + field->extra_offset);
        *known = read_struct(decoder, item, field->shape, member);
        return *known;
    }
    case PLACEMENT_FIELD_LIST:
        return read_list(decoder, item, field, base);
    }
    return false;
}

/* Makes the texts of a zeroed struct empty, also those of the structs within it. */
static void blank_texts(const struct placement_shape *shape, char *base) {
    for (size_t i = 0; i < shape->field_count; i++) {
        const struct placement_field *field = &shape->fields[i];
        void *member = base + field->offset;
        if (field->kind == PLACEMENT_FIELD_TEXT) *(const char **)member = "";
        if (field->kind == PLACEMENT_FIELD_OBJECT) blank_texts(field->shape, member);
    }
}

/* These members cannot show that they are unknown, and a null must not pass for 0 or none. */
static bool is_never_null(const struct placement_field *field) {
    return field->kind == PLACEMENT_FIELD_U64 || field->kind == PLACEMENT_FIELD_BOOL ||
           field->kind == PLACEMENT_FIELD_LIST;
}

/* Fills a zeroed struct. The tables bound the recursion, whatever the depth of the JSON. */
static bool read_struct(struct decoder *decoder, const cJSON *json,
                        const struct placement_shape *shape, char *base) {
    struct placement_decode_faults *faults = &decoder->faults;
    blank_texts(shape, base);
    if (!shape->fields[0].name) return read_field(decoder, json, &shape->fields[0], base);
    if (!cJSON_IsObject(json)) return false;
    for (size_t i = 0; i < shape->field_count; i++) {
        const struct placement_field *field = &shape->fields[i];
        const cJSON *item = cJSON_GetObjectItemCaseSensitive(json, field->name);
        if (!item && field->required && !faults->missing) faults->missing = field->name;
        if (!item) continue;
        if (cJSON_IsNull(item) && !is_never_null(field)) continue;
        bool readable = read_field(decoder, item, field, base);
        if (!readable && !faults->mistyped) faults->mistyped = field->name;
    }
    return true;
}

struct placement_decode_faults placement_decode(const cJSON *json,
                                                const struct placement_shape *shape,
                                                struct arena *arena, void *ret_value) {
    struct decoder decoder = {.arena = arena};
    memset(ret_value, 0, shape->bytes);
    if (!read_struct(&decoder, json, shape, ret_value))
        decoder.faults.mistyped = shape->fields[0].name;
    return decoder.faults;
}
