/* The answers of an etcd that is imported. */
#include "base/assert.h"
#include "layers/etcd/import/answers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct buf text = buf_from_slice(slice_make(data, size));
    cJSON *answer = cJSON_Parse(buf_text(&text));
    struct arena arena = {0};
    struct etcd_source_page page;
    struct etcd_source_leases leases;
    if (etcd_source_decode_page(answer, SLICE_LITERAL("a"), &arena, &page)) {
        ASSERT(page.count > 0 || !page.more);
        for (uint32_t i = 1; i < page.count; i++)
            ASSERT(slice_compare(page.rows[i - 1].key, page.rows[i].key) < 0);
    }
    if (etcd_source_decode_leases(answer, &arena, &leases))
        for (uint32_t i = 0; i < leases.count; i++)
            ASSERT(leases.ids[i] != 0);
    arena_done(&arena);
    cJSON_Delete(answer);
    buf_done(&text);
    return 0;
}
