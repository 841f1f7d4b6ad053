#include "storage/moment_text.h"

#include <stdio.h>
#include <time.h>

#include "base/assert.h"
#include "storage/mvcc.h"

struct moment_text moment_format(uint64_t ts) {
    uint64_t ms = ts >> MVCC_TS_COUNTER_BITS;
    time_t seconds = (time_t)(ms / 1000);
    struct tm parts;
    ASSERT(gmtime_r(&seconds, &parts)); /* the highest timestamp is in the year 4199 */
    struct moment_text out;
    size_t len = strftime(out.text, sizeof(out.text), "%FT%T", &parts);
    ASSERT(snprintf(out.text + len, sizeof(out.text) - len, ".%03uZ", (unsigned)(ms % 1000)) == 5);
    return out;
}
