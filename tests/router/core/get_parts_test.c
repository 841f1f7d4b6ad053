/* A client's get over several ranges is of one moment, and asks for no timestamp unless it must. */
#include "tests/range/harness/router_fake.h"

static struct fake fake;
static struct answer answer;

static void put(const char *key, const char *value) {
    struct answer written;
    fake_put(&fake, key, value, NULL, &written);
    fake_run(&fake, fake.now_us + 100000);
    cr_assert_eq(written.code, ROUTER_OK);
}

static void init(void) {
    fake_start_warm(&fake, 1);
    router_set_cluster_version(fake.router, CLUSTER_VERSION_NEWEST);
    fake_lead(&fake, "h", 2);
    fake_lead(&fake, "q", 3);
    put("a", "1");
    put("h", "2");
    put("q", "3");
}

static void done(void) {
    fake_done(&fake);
}

TestSuite(router_get_parts, .init = init, .fini = done);

/* Returns how many requests it took. */
static uint64_t get(const char *const *names, uint32_t count) {
    struct slice keys[8];
    for (uint32_t i = 0; i < count; i++)
        keys[i] = slice_from_text(names[i]);
    const uint64_t before = fake_requests(&fake);
    fake_submit(&fake,
                &(struct router_request){
                    .op = ROUTER_GET, .key_count = count, .keys = keys, .narrowed = true},
                &answer);
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%s", answer.text);
    return fake_requests(&fake) - before;
}

static const char *const all[] = {"q", "a", "b", "h"};

Test(router_get_parts, parts_that_agree_are_read_once) {
    cr_assert_eq(get(all, 4), 3);
    cr_assert_str_eq(answer.rows, "q=3,a=1,-,h=2,");
    cr_assert_eq(answer.as_of, 0);
}

Test(router_get_parts, only_a_part_that_lags_is_read_again) {
    fake.nodes[1].as_of = 1;
    cr_assert_eq(get(all, 4), 4);
    cr_assert_str_eq(answer.rows, "q=3,a=1,-,h=2,");
    cr_assert_eq(answer.as_of, 0);
}

static void write_engine(const char *key, const char *value) {
    mvcc_put(fake.batch, slice_from_text(key), fake.next_ts++, slice_from_text(value));
    cr_assert_eq(storage_write(fake.engine, fake.batch, STORAGE_BUFFERED), STATUS_OK);
    storage_batch_clear(fake.batch);
}

Test(router_get_parts, it_shows_no_later_write_without_an_earlier_one) {
    const struct slice keys[] = {SLICE_LITERAL("a"), SLICE_LITERAL("q")};
    fake_freeze(&fake, 3);
    fake_submit(
        &fake,
        &(struct router_request){.op = ROUTER_GET, .key_count = 2, .keys = keys, .narrowed = true},
        &answer);
    fake_run(&fake, fake.now_us + 100000);
    write_engine("a", "first");
    write_engine("q", "second");
    fake_thaw(&fake, 3);
    fake_run(&fake, fake.now_us + 2 * FAKE_SECOND);
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%s", answer.text);
    cr_assert_str_eq(answer.rows, "a=first,q=second,");
}

Test(router_get_parts, a_get_that_does_not_fit_becomes_a_snapshot) {
    static char large[(1U << 20) - 1];
    memset(large, 'v', sizeof(large) - 1);
    static const char *const keys[] = {"a", "h", "q", "r"};
    for (uint32_t i = 0; i < 4; i++)
        put(keys[i], large);
    get(keys, 4);
    cr_assert(answer.row_count > 0 && answer.row_count < 4);
    cr_assert_eq(answer.as_of, fake.next_ts - 1);
}

Test(router_get_parts, a_clients_part_is_dated_without_a_timestamp) {
    const struct slice keys[] = {SLICE_LITERAL("a"), SLICE_LITERAL("q")};
    struct router_request request = {
        .op = ROUTER_GET, .key_count = 2, .keys = keys, .narrowed = true, .is_dated = true};
    for (int is_part = 1; is_part >= 0; is_part--) {
        request.is_part = is_part;
        fake_submit(&fake, &request, &answer);
        fake_run(&fake, fake.now_us + FAKE_SECOND);
        cr_assert_str_eq(answer.rows, "a=1,q=3,");
        cr_assert_eq(answer.as_of, is_part ? 0 : fake.next_ts - 1);
    }
}

Test(router_get_parts, a_cluster_that_is_not_finalized_reads_a_snapshot) {
    fake_new_router(&fake);
    router_set_cluster_version(fake.router, CLUSTER_VERSION_OLDEST);
    get(all, 4);
    cr_assert_eq(answer.as_of, fake.next_ts - 1);
}

/* Returns how many requests it took. */
static uint64_t scan_undated(const char *end, uint32_t row_limit) {
    const uint64_t before = fake_requests(&fake);
    fake_submit(&fake,
                &(struct router_request){.op = ROUTER_SCAN,
                                         .start = SLICE_LITERAL("a"),
                                         .end = slice_from_text(end),
                                         .row_limit = row_limit,
                                         .narrowed = true,
                                         .may_be_undated = true},
                &answer);
    fake_run(&fake, fake.now_us + FAKE_SECOND);
    cr_assert(answer.times == 1 && answer.code == ROUTER_OK, "%s", answer.text);
    return fake_requests(&fake) - before;
}

Test(router_get_parts, a_scan_is_undated_only_if_one_piece_is_all_that_it_wants) {
    cr_assert(scan_undated("b", 0) == 1 && answer.as_of == 0, "it ends the span");
    cr_assert(scan_undated("z", 1) == 1 && answer.as_of == 0, "it reaches the limit");
    cr_assert(scan_undated("i", 5) == 3 && answer.as_of > 0, "it begins again");
    cr_assert_str_eq(answer.rows, "a=1,h=2,");
    cr_assert(scan_undated("i", 0) == 2 && answer.as_of > 0, "it does not try in vain");
}

Test(router_get_parts, a_cluster_that_is_not_finalized_dates_every_scan) {
    fake_new_router(&fake);
    router_set_cluster_version(fake.router, CLUSTER_VERSION_OLDEST);
    cr_assert(scan_undated("b", 1) == 1 && answer.as_of > 0);
}
