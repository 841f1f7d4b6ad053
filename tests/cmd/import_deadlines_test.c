#include "cmd/kv/import_deadlines.h"

#include <criterion/criterion.h>

#define CLUSTER_MS UINT64_C(1798761600000)

static uint64_t now_ms(uint64_t local_ms) {
    return import_deadlines_now_ms(
        (struct import_clocks){.cluster_ms = CLUSTER_MS, .local_ms = local_ms});
}

/* A wrong clock of the importing machine neither drops live keys nor brings back old ones. */
Test(import_deadlines, the_local_clock_only_decides_within_the_margin) {
    cr_expect_eq(now_ms(CLUSTER_MS + 3600000), CLUSTER_MS);
    cr_expect_eq(now_ms(CLUSTER_MS - 3000), CLUSTER_MS - 3000);
    cr_expect_eq(now_ms(CLUSTER_MS - 3600000), CLUSTER_MS - 5000);
}
