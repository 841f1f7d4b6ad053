#include "placement/report/last_range.h"

/* Less than this troubles nobody, however it compares. */
#define LARGE_BYTES_MIN (UINT64_C(256) << 20)
#define BUSY_WRITES_PER_S_MIN 200U
#define TIMES_THE_MEAN 2U

void placement_last_range_add_json(const struct placement_status *status, cJSON *object) {
    const struct placement_last_range *last = &status->last_range;
    json_add_bool(object, "spread_leases", status->spread_leases);
    if (last->range_id == 0) {
        json_add_null(object, "last_range");
        return;
    }
    const uint64_t others = status->range_count > 0 ? status->range_count - 1 : 0;
    const bool is_large = others > 0 && last->own.data_bytes >= LARGE_BYTES_MIN &&
                          last->own.data_bytes / TIMES_THE_MEAN >= last->others.data_bytes / others;
    const bool is_busy =
        others > 0 && last->own.writes_per_s >= BUSY_WRITES_PER_S_MIN &&
        last->own.writes_per_s / TIMES_THE_MEAN >= last->others.writes_per_s / others;
    cJSON *range = json_add_object(object, "last_range");
    json_add_u64(range, "id", last->range_id);
    json_add_bool(range, "large", is_large || last->oversized);
    json_add_bool(range, "busy", is_busy);
}
