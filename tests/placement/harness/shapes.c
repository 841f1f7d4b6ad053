#include "tests/placement/harness/shapes.h"

#include <criterion/criterion.h>
#include <string.h>

#include "base/memory.h"

static void expect_names(const struct placement_shape *shape, const cJSON *json) {
    for (size_t i = 0; i < shape->field_count && shape->fields[i].name; i++) {
        const struct placement_field *field = &shape->fields[i];
        const cJSON *item = cJSON_GetObjectItemCaseSensitive(json, field->name);
        cr_assert_not_null(item, "%s is decoded, but not printed", field->name);
        if (field->kind == PLACEMENT_FIELD_OBJECT) expect_names(field->shape, item);
        if (field->kind != PLACEMENT_FIELD_LIST) continue;
        cr_assert(cJSON_GetArraySize(item) > 0, "the test must fill the list %s", field->name);
        expect_names(field->shape, cJSON_GetArrayItem(item, 0));
    }
}

void shape_expect_printed(const struct placement_shape *shape, const cJSON *json) {
    struct arena arena = {0};
    void *value = memory_alloc(shape->bytes);
    struct placement_decode_faults faults = placement_decode(json, shape, &arena, value);
    memory_free(value);
    arena_done(&arena);
    cr_assert_null(faults.mistyped, "%s is printed with another type", faults.mistyped);
    expect_names(shape, json);
}

static const struct placement_field *find_field(const struct placement_shape *shape,
                                                const char *name) {
    for (size_t i = 0; i < shape->field_count; i++)
        if (strcmp(shape->fields[i].name, name) == 0) return &shape->fields[i];
    return NULL;
}

void shape_list_unread(const struct placement_shape *shape, const cJSON *json, struct buf *out) {
    if (!cJSON_IsObject(json)) return;
    for (const cJSON *item = json->child; item; item = item->next) {
        const struct placement_field *field = find_field(shape, item->string);
        if (!field)
            buf_printf(out, "%s ", item->string);
        else if (field->kind == PLACEMENT_FIELD_OBJECT)
            shape_list_unread(field->shape, item, out);
        else if (field->kind == PLACEMENT_FIELD_LIST)
            shape_list_unread(field->shape, item->child, out);
    }
}
