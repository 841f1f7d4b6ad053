#include "layers/etcd/import/answers.h"

#include "base/base64.h"
#include "txn/number.h"

static const cJSON *field(const cJSON *object, const char *name) {
    return cJSON_GetObjectItemCaseSensitive(object, name);
}

bool etcd_source_decode_number(const cJSON *object, const char *name, int64_t *ret_number) {
    const cJSON *item = field(object, name);
    const char *text = item ? cJSON_GetStringValue(item) : "0";
    return text && txn_number_parse(slice_from_text(text), ret_number);
}

bool etcd_source_decode_base64(const cJSON *item, struct arena *arena, struct slice *ret_bytes) {
    const char *text = item ? cJSON_GetStringValue(item) : "";
    struct buf bytes = {0};
    const bool is_valid = text && base64_parse(slice_from_text(text), &bytes);
    if (is_valid) *ret_bytes = arena_copy(arena, slice_from_buf(&bytes));
    buf_done(&bytes);
    return is_valid;
}

static bool decode_row(const cJSON *item, struct arena *arena, struct etcd_source_row *row) {
    return etcd_source_decode_base64(field(item, "key"), arena, &row->key) && row->key.len > 0 &&
           etcd_source_decode_base64(field(item, "value"), arena, &row->value) &&
           etcd_source_decode_number(item, "lease", &row->lease);
}

bool etcd_source_decode_page(const cJSON *answer, struct slice from, struct arena *arena,
                             struct etcd_source_page *page) {
    const cJSON *items = field(answer, "kvs");
    *page = (struct etcd_source_page){.more = cJSON_IsTrue(field(answer, "more"))};
    if (!etcd_source_decode_number(field(answer, "header"), "revision", &page->revision) ||
        !etcd_source_decode_number(answer, "count", &page->left) || page->left < 0 ||
        page->revision <= 0 || (items && !cJSON_IsArray(items)))
        return false;
    page->rows =
        ARENA_NEW_ARRAY(arena, struct etcd_source_row, (size_t)cJSON_GetArraySize(items) + 1);
    for (const cJSON *item = items ? items->child : NULL; item; item = item->next) {
        struct etcd_source_row *row = &page->rows[page->count];
        if (!decode_row(item, arena, row) || slice_compare(row->key, from) < 0) return false;
        if (page->count++ > 0 && slice_equal(row->key, from)) return false;
        from = row->key;
    }
    return page->count > 0 || !page->more;
}

bool etcd_source_decode_leases(const cJSON *answer, struct arena *arena,
                               struct etcd_source_leases *leases) {
    const cJSON *items = field(answer, "leases");
    if (!field(answer, "header") || (items && !cJSON_IsArray(items))) return false;
    leases->count = 0;
    leases->ids = ARENA_NEW_ARRAY(arena, int64_t, (size_t)cJSON_GetArraySize(items) + 1);
    for (const cJSON *item = items ? items->child : NULL; item; item = item->next) {
        int64_t *id = &leases->ids[leases->count++];
        if (!etcd_source_decode_number(item, "ID", id) || *id == 0) return false;
    }
    return true;
}
