/* Leases over real stores: never early, and nothing is left behind. */
#include <stdio.h>

#include "leases/call.h"
#include "range/audit_rules.h"
#include "storage/mvcc.h"
#include "tests/leases/rig.h"

#define LOGGED_MS (RANGE_RENEW_TTL_MS_MAX + 1000) /* such a lease is renewed by a write */

static void start(void) {
    rig_start(1);
    rig_run_ms(1000); /* the reaper has seen its range, and so inherits no lease */
}

TestSuite(leases, .init = start, .fini = rig_done);

static void lease_a(uint64_t ttl_ms) {
    EXPECT(DONE, GRANT, .id = 7, .ttl_ms = ttl_ms);
    cr_assert_eq(rig_put("a", "1", 7), TXN_DONE);
}

static void expect_end_between(uint64_t first_ms, uint64_t last_ms) {
    rig_run_ms(first_ms);
    cr_assert_str_eq(rig_get("a"), "1");
    rig_run_ms(last_ms - first_ms);
    cr_assert_eq(rig_rows(), 0);
}

/* Runs until the router has sent a write, which waits. */
static void delay_next_write(struct rig_router *router) {
    router->delays_writes = true;
    router->writes = 0;
    for (int i = 0; i < 1000 && router->writes == 0; i++)
        rig_run_ms(10);
    cr_assert_gt(router->writes, 0);
}

Test(leases, expires_a_time_to_live_after_its_last_renewal) {
    lease_a(2000);
    for (int i = 0; i < 3; i++) {
        rig_run_ms(1500);
        cr_assert_eq(ASK(TIME_TO_LIVE, .id = 7)->reply.lease.left_ms / 100, 4);
        EXPECT(DONE, KEEP_ALIVE, .id = 7);
    }
    expect_end_between(1950, 2300);
    EXPECT(NOT_FOUND, KEEP_ALIVE, .id = 7);
    cr_assert_eq(rig_put("a", "1", 7), TXN_REFUSED_GUARD);
}

Test(leases, a_lease_that_lives_on_sheds_the_attachments_of_lost_keys) {
    lease_a(2000);
    uint32_t rows = rig_rows();
    struct txn_op deletion = {.kind = TXN_OP_DELETE, .key = S("b")};
    cr_assert(!rig_put("b", "1", 7) && !rig_write(&deletion, 1));
    cr_assert_eq(rig_rows(), rows + 1);
    for (int i = 0; i < 25; i++) {
        rig_run_ms(1000);
        EXPECT(DONE, KEEP_ALIVE, .id = 7);
    }
    cr_assert_eq(rig_rows(), rows);
    expect_end_between(1900, 2300);
}

Test(leases, a_renewal_overtakes_the_reaper) {
    lease_a(3000);
    delay_next_write(&rig.reaping);
    EXPECT(DONE, KEEP_ALIVE, .id = 7);
    rig.reaping.delays_writes = false;
    expect_end_between(2900, 4000);
}

Test(leases, a_late_renewal_revives_nothing) {
    lease_a(LOGGED_MS);
    rig_run_ms(LOGGED_MS - 1000);
    struct answer *renewal = SUBMIT(KEEP_ALIVE, .id = 7);
    delay_next_write(&rig.client);
    rig_run_ms(2200);
    rig.client.delays_writes = false;
    cr_assert_eq(rig_result(renewal), LEASE_NOT_FOUND);
    cr_assert_eq(rig_rows(), 0);
}

Test(leases, revoking_spares_keys_that_left_the_lease) {
    lease_a(60000);
    EXPECT(EXISTS, GRANT, .id = 7, .ttl_ms = 1000);
    EXPECT(DONE, GRANT, .id = -1, .ttl_ms = 60000);
    cr_assert(!rig_put("b", "1", 7) && !rig_put("b", "2", 0));
    cr_assert(!rig_put("z", "1", 7) && !rig_put("z", "2", -1));
    const struct answer *keys = ASK(TIME_TO_LIVE, .id = 7, .with_keys = true);
    cr_assert_eq(keys->reply.count, 1);
    cr_assert_str_eq(keys->value, "a");
    cr_assert_eq(ASK(LIST)->reply.count, 2);
    cr_assert_eq(ASK(LIST, .id = 7)->first.id, -1);
    EXPECT(DONE, REVOKE, .id = 7);
    EXPECT(NOT_FOUND, REVOKE, .id = 7);
    cr_assert_str_eq(rig_get("a"), "");
    cr_assert_str_eq(rig_get("z"), "2");
    EXPECT(DONE, REVOKE, .id = -1);
    cr_assert_str_eq(rig_get("b"), "2");
    cr_assert_eq(rig_rows(), 1);
}

static uint32_t audit_records;

static void count_record(const void *ctx, const struct audit_event *event) {
    audit_records++;
}

/* The service passes an empty command from its stack, which is soon used for something else. */
Test(leases, a_revocation_is_audited_whatever_becomes_of_its_request) {
    const struct access_row rule = {.item = S("a")};
    const struct range_auditor auditor = {.rules = {&rule, 1}, .record = count_record};
    struct txn_command command = {0};
    lease_a(60000);
    struct answer *answer = SUBMIT(REVOKE, .id = 7, .command = &command, .auditor = &auditor);
    memset(&command, 0xff, sizeof(command));
    cr_assert_eq(rig_result(answer), LEASE_DONE);
    cr_assert_eq(audit_records, 1);
}

/* The reaper has closed the lease, and its deletion of the key is delayed. */
static void stall_before_deleting(const char *key) {
    EXPECT(DONE, GRANT, .id = 7, .ttl_ms = LOGGED_MS);
    cr_assert_eq(rig_put(key, "1", 7), TXN_DONE);
    rig_run_ms(LOGGED_MS - 500);
    rig.reaping.writes = 0;
    for (int i = 0; i < 5000 && rig.reaping.writes == 0; i++)
        rig_run_ms(1);
    delay_next_write(&rig.reaping);
    cr_assert_eq(rig_put("b", "1", 7), TXN_REFUSED_GUARD);
}

Test(leases, a_key_that_is_overwritten_during_the_expiry_stays) {
    stall_before_deleting("z");
    cr_assert_eq(rig_put("z", "2", 0), TXN_DONE);
    rig.reaping.delays_writes = false;
    rig_run_ms(3000);
    cr_assert_str_eq(rig_get("z"), "2");
    cr_assert_eq(rig_rows(), 1);
}

Test(leases, not_found_means_that_the_keys_are_gone) {
    stall_before_deleting("z");
    EXPECT(NOT_FOUND, TIME_TO_LIVE, .id = 7);
    cr_assert_eq(rig_rows(), 0);
}

/* The closing of the timer is the first change after the tidying has become due. */
Test(leases, a_lease_may_be_half_revoked_when_its_tidying_is_due) {
    lease_a(4000);
    for (int i = 0; i < 13; i++) {
        rig_run_ms(3000);
        EXPECT(DONE, KEEP_ALIVE, .id = 7);
    }
    rig_run_ms(3000);
    rig.client.writes = 0;
    struct answer *revocation = SUBMIT(REVOKE, .id = 7);
    for (int i = 0; i < 5000 && rig.client.writes == 0; i++)
        rig_run_ms(1);
    delay_next_write(&rig.client);
    rig_run_ms(500);
    rig.client.delays_writes = false;
    cr_assert_eq(rig_result(revocation), LEASE_DONE);
    cr_assert_eq(rig_rows(), 0);
}

Test(leases, many_keys_and_large_values_go_in_portions) {
    enum { KEYS = LEASE_PORTION_KEYS + 20, LARGE = 4 };
    static char large[TXN_VALUE_BYTES_MAX], names[KEYS][TXN_KEY_BYTES_MAX];
    static struct txn_op ops[KEYS];
    EXPECT(DONE, GRANT, .id = 7, .ttl_ms = 60000);
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(names[i], sizeof(names[i]), "k%04d", i);
        ops[i] = (struct txn_op){.kind = TXN_OP_PUT,
                                 .tracked = true,
                                 .lease = 7,
                                 .key = slice_make(names[i], i < LARGE ? sizeof(names[i]) : 5),
                                 .value = slice_make(large, i < LARGE ? sizeof(large) : 1)};
    }
    cr_assert_eq(rig_write(ops, KEYS), TXN_DONE);
    cr_assert_eq(ASK(TIME_TO_LIVE, .id = 7, .with_keys = true)->reply.count, KEYS);
    EXPECT(DONE, REVOKE, .id = 7);
    cr_assert_eq(rig_rows(), 0);
}

Test(leases, expiries_that_hang_do_not_hold_up_the_others) {
    for (int64_t id = 1; id <= 100; id++)
        EXPECT(DONE, GRANT, .id = id, .ttl_ms = 3000);
    delay_next_write(&rig.reaping);
    rig_run_ms(1000);
    uint32_t hanging = rig.reaping.writes;
    EXPECT(DONE, GRANT, .id = 101, .ttl_ms = 1000);
    rig_run_ms(1500);
    cr_assert_gt(rig.reaping.writes, hanging);
    rig.reaping.delays_writes = false;
    rig_run_ms(3000);
    cr_assert_eq(rig_rows(), 0);
}

Test(leases, only_the_owner_renews_and_revokes) {
    EXPECT(DONE, GRANT, .id = 7, .ttl_ms = 60000, .user = S("ann"));
    cr_assert_eq(ASK(KEEP_ALIVE, .id = 7, .user = S("bob"))->reply.code, ROUTER_DENIED);
    cr_assert_eq(ASK(REVOKE, .id = 7, .user = S("bob"))->reply.code, ROUTER_DENIED);
    cr_assert_eq(ASK(TIME_TO_LIVE, .id = 7, .user = S("bob"), .with_keys = true)->reply.code,
                 ROUTER_DENIED);
    EXPECT(DONE, KEEP_ALIVE, .id = 7, .user = S("ann"));
    EXPECT(DONE, REVOKE, .id = 7, .user = S("bob"), .admin = true);
    EXPECT(DONE, GRANT, .id = 8, .ttl_ms = 60000);
    cr_assert_eq(ASK(REVOKE, .id = 8, .user = S("bob"))->reply.code, ROUTER_DENIED);
}

Test(leases, a_new_leader_adds_the_grace_but_does_not_begin_anew) {
    lease_a(20000);
    rig_run_ms(19000);
    cluster_crash(rig.cluster, cluster_leader(rig.cluster, RIG_LAST_RANGE));
    expect_end_between(10000, 15000);
}

Test(leases, an_outage_of_the_oracle_is_followed_by_the_grace) {
    lease_a(4000);
    rig_run_ms(1500);
    cluster_stop_oracle(rig.cluster, true);
    rig_run_ms(6000);
    cluster_stop_oracle(rig.cluster, false);
    expect_end_between(3900, 6000);
}

Test(leases, an_expiry_that_begins_during_an_outage_yields_to_the_grace) {
    lease_a(4000);
    rig_run_ms(1500);
    EXPECT(DONE, KEEP_ALIVE, .id = 7);
    rig_run_ms(3500);
    cluster_stop_oracle(rig.cluster, true);
    rig_run_ms(3500);
    cluster_stop_oracle(rig.cluster, false);
    expect_end_between(3900, 6000);
}

Test(leases, a_leap_of_the_oracle_ends_nothing) {
    lease_a(4000);
    rig_run_ms(1500);
    cluster_set_oracle(rig.cluster,
                       ASK(LIST)->reply.ts + (UINT64_C(60000) << MVCC_TS_COUNTER_BITS));
    expect_end_between(2400, 4000);
}

static uint64_t read_wall_ms(void *ctx) {
    return rig.client.env.now_us(rig.client.env.ctx) / 1000;
}

/* A restore of placement leaps by a minute, which is more than the next leader's grace. */
Test(leases, nor_does_a_leap_before_an_election) {
    static const struct clock clock = {.wall_ms = read_wall_ms};
    lease_a(30000);
    rig_run_ms(1500);
    for (uint32_t i = 0; i < RIG_NODES; i++)
        lease_reaper_set_clock(rig.reapers[i], &clock);
    cluster_set_oracle(rig.cluster, (read_wall_ms(NULL) + 60000) << MVCC_TS_COUNTER_BITS);
    cluster_crash(rig.cluster, cluster_leader(rig.cluster, RIG_LAST_RANGE));
    expect_end_between(28400, 35000);
}

Test(leases, a_restore_renews_them_on_every_node) {
    lease_a(30000);
    for (uint64_t phase = 1; phase <= 2; phase++) {
        rig_run_ms(phase * 15000);
        for (uint64_t node = 1; node <= RIG_NODES; node++)
            range_store_set_phase(cluster_store(rig.cluster, node), (struct cluster_phase){phase});
    }
    rig_run_ms(2000);
    cluster_crash(rig.cluster, cluster_leader(rig.cluster, RIG_LAST_RANGE));
    expect_end_between(27900, 30000);
}

Test(leases, without_leases_the_reaper_falls_silent) {
    lease_a(1000);
    rig_run_ms(65000);
    cr_assert_eq(rig_put("z", "1", 0), TXN_DONE);
    rig_run_ms(2000);
    rig.reaping.requests = 0;
    rig_run_ms(20000);
    cr_assert_eq(rig.reaping.requests, 0);
    lease_a(1000);
    rig_run_ms(2300);
    cr_assert_eq(rig_rows(), 1);
}

Test(leases, timers_survive_encoding_and_no_prefix_decodes) {
    struct prng *prng = cluster_prng(rig.cluster);
    for (int i = 0; i < 200; i++) {
        struct txn_op add = {.kind = TXN_OP_ADD,
                             .key = S("k"),
                             .delta = (int64_t)prng_next(prng),
                             .minimum = -i,
                             .maximum = i};
        const struct lease_timer timer = {.closed = i % 2,
                                          .refusal = (enum txn_result)(i % 9),
                                          .ttl_ms = prng_below(prng, LEASE_TTL_MS_MAX),
                                          .owner = S("ann"),
                                          .add_count = i % 3 > 0,
                                          .adds = &add};
        struct slice bytes = lease_timer_encode(&rig.arena, &timer);
        struct lease_timer back;
        cr_assert(lease_timer_decode(bytes, &rig.arena, &back));
        cr_assert(slice_equal(lease_timer_encode(&rig.arena, &back), bytes));
        bytes.len = prng_below(prng, bytes.len);
        cr_assert(!lease_timer_decode(bytes, &rig.arena, &back));
    }
}
