/* While the cluster is being restored, a store serves no client and forgets nothing. */
#include "tests/range/harness/solo.h"

SOLO_SUITE(range_restoring);

Test(range_restoring, clients_are_refused_until_it_ends_whatever_late_answers_say) {
    solo_start();
    uint64_t written_ts = solo_write(solo_put("h", "1"));
    range_store_set_phase(solo.store, (struct cluster_phase){1});
    range_store_set_phase(solo.store, (struct cluster_phase){0});
    const struct range_request requests[] = {
        solo_put("h", "2"),           solo_lock("h"),      solo_get("h", RANGE_READ_STALE),
        solo_get_at("h", written_ts), solo_scan("h", "i"), solo_watch("h", "i", written_ts)};
    for (size_t i = 0; i < SOLO_COUNT(requests); i++)
        SOLO_EXPECT(solo_ask(requests[i]), RANGE_REPLY_UNAVAILABLE);
    range_store_set_phase(solo.store, (struct cluster_phase){2});
    range_store_set_phase(solo.store, (struct cluster_phase){1});
    cr_assert_str_eq(solo_value("h"), "1");
}

Test(range_restoring, the_safe_point_waits_for_its_end) {
    solo.config.retention_ms = 400;
    solo_start();
    uint64_t written_ts = solo_write(solo_put("h", "1"));
    range_store_set_phase(solo.store, (struct cluster_phase){1});
    solo_run_us(SOLO_SECOND_US);
    cr_assert_eq(solo_replica(SOLO_MIDDLE)->range_state.safe_point, 0);
    range_store_set_phase(solo.store, (struct cluster_phase){2});
    solo_run_us(SOLO_SECOND_US);
    cr_assert_geq(solo_replica(SOLO_MIDDLE)->range_state.safe_point, written_ts);
}
