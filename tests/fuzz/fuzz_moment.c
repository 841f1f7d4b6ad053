/* Any bytes are refused with a reason, or are a moment that reads back from its printed form. */
#include "base/assert.h"
#include "cmd/moment.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct buf error = {0};
    struct moment moment, again;
    enum status status = moment_parse(slice_make(data, size), 1798293900000, &error, &moment);
    ASSERT((status == STATUS_OK) == (error.len == 0));
    if (status == STATUS_OK) {
        struct utc_text printed = moment_format(moment.first_ts);
        ASSERT(moment_parse(slice_from_text(printed.text), 0, &error, &again) == STATUS_OK);
        ASSERT(again.first_ts <= moment.first_ts && moment.last_ts <= again.last_ts);
    }
    buf_done(&error);
    return 0;
}
