#include "storage/moment_text.h"

#include "storage/mvcc.h"

struct utc_text moment_format(uint64_t ts) {
    const uint64_t ms = ts >> MVCC_TS_COUNTER_BITS;
    const struct timespec when = {.tv_sec = (time_t)(ms / 1000),
                                  .tv_nsec = (long)(ms % 1000) * 1000000};
    return utc_format(when, 3);
}
