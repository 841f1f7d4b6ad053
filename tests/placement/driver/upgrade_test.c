/* Until an upgrade is finalized, placement replicates nothing that the last release cannot read. */
#include <stdio.h>

#include "base/prng.h"
#include "placement/report/upgrade.h"
#include "placement/router_poll.h"
#include "placement/service/service.h"
#include "tests/placement/harness/calls.h"

#define OLD CLUSTER_VERSION_OLDEST
#define NEW CLUSTER_VERSION_NEWEST

static struct placement_register_request nodes[4]; /* by id: the process that started last */
static struct buf versions[4];

static void end(void) {
    for (size_t id = 1; id <= 3; id++)
        buf_done(&versions[id]);
    calls_end();
}

TestSuite(placement_upgrade, .init = calls_begin_unborn, .fini = end);

static void begin_start(uint64_t id, uint32_t version, struct result *result) {
    if (nodes[id].incarnation)
        group_start_again(&nodes[id]);
    else
        nodes[id] = group_node(id);
    buf_clear(&versions[id]);
    nodes[id].range_version = placement_program_announce(
        (struct placement_program){TEXT("0.1.0"), version}, &versions[id]);
    nodes[id].version = slice_from_buf(&versions[id]);
    call_register(nodes[id], result);
}

static enum status start(uint64_t id, uint32_t version) {
    struct result result;
    begin_start(id, version, &result);
    return settled(&result);
}

static uint32_t version_told_to(uint64_t id) {
    return call_heartbeat((struct placement_heartbeat_request){
                              .node_id = id, .incarnation = nodes[id].incarnation})
        .range_version;
}

static void bear(uint32_t version_of_node_1) {
    for (uint64_t id = 1; id <= 3; id++)
        cr_assert_eq(start(id, id == 1 ? version_of_node_1 : NEW), STATUS_OK);
    for (uint64_t id = 1; id <= 3; id++)
        version_told_to(id);
    group_run(&group, 100000);
    cr_assert(driver->state.born);
}

/* Everything runs the new program, in a cluster that began with the old one. */
static void roll(void) {
    bear(OLD);
    announce_founders(PLACEMENT_COMMAND_VERSION);
    cr_assert_eq(start(1, NEW), STATUS_OK);
}

/* With the consent, so that nothing waits for routers. */
static void begin_finalize(struct result *result) {
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_UPGRADE_FINALIZE,
                                                .key = TEXT(PLACEMENT_ALLOW_OLD_ROUTERS)},
               result);
}

static void expect_refusal(const char *words) {
    struct result result;
    uint64_t before = last_index();
    begin_finalize(&result);
    cr_assert_eq(result.status, STATUS_INVALID);
    cr_assert(strstr(result.text, words), "%s", result.text);
    cr_assert_eq(last_index(), before);
}

static struct placement_join_request join_of(uint8_t id, uint32_t version) {
    return (struct placement_join_request){
        .member_id = id, .uuid = {{id}}, .command_version = PLACEMENT_COMMAND_VERSION_OF(version)};
}

Test(placement_upgrade, a_new_cluster_is_final_from_its_birth) {
    bear(NEW);
    cr_assert_eq(version_told_to(1), NEW);
    cr_assert_eq(start(1, OLD), STATUS_MISMATCH);
}

Test(placement_upgrade, an_old_member_keeps_a_new_cluster_open) {
    announce_founders(PLACEMENT_COMMAND_VERSION_OF(OLD));
    bear(NEW);
    cr_assert_eq(version_told_to(1), OLD);
}

Test(placement_upgrade, nothing_newer_is_replicated_before_finalizing) {
    roll();
    struct result result;
    group_start_again(&nodes[2]);
    nodes[2].range_version = NEW;
    call_register(nodes[2], &result);
    cr_assert_eq(settled(&result), STATUS_OK);
    for (uint32_t i = 0; i < 3; i++)
        cr_assert_eq(driver->state.nodes[i].range_version, OLD);
    cr_assert_eq(version_told_to(1), OLD);
    cr_assert_eq(driver->state.command_version, PLACEMENT_COMMAND_VERSION_OF(OLD));
    cr_assert_not(placement_driver_understood(driver, PLACEMENT_COMMAND_VERSION));
    cr_assert_eq(start(1, OLD), STATUS_OK);
}

Test(placement_upgrade, finalizing_names_old_and_unheard_nodes) {
    roll();
    cr_assert_eq(start(2, OLD), STATUS_OK);
    expect_refusal("node 2 at 10.0.0.2:7101 runs an old binary");
    cr_assert_eq(start(2, NEW), STATUS_OK);
    group_run(&group, 5000000);
    version_told_to(1);
    version_told_to(2);
    expect_refusal("node 3 at 10.0.0.3:7101 is not heard. ");
}

Test(placement_upgrade, finalizing_names_old_and_unheard_members) {
    struct result result;
    uint8_t id = (uint8_t)follower(0)->id;
    bear(OLD);
    cr_assert_eq(start(1, NEW), STATUS_OK);
    expect_refusal("has not announced its version");
    announce_founders(PLACEMENT_COMMAND_VERSION);
    call_join(join_of(id, OLD), &result);
    cr_assert_eq(settled(&result), STATUS_OK);
    expect_refusal("runs an old binary");
    announce_founders(PLACEMENT_COMMAND_VERSION);
    group.cut[id] = true;
    group_run(&group, 1200000);
    expect_refusal("is not heard");
}

Test(placement_upgrade, finalizing_waits_for_a_start_that_is_in_the_log) {
    struct result started, finalized;
    roll();
    begin_start(1, OLD, &started);
    begin_finalize(&finalized);
    cr_assert_eq(finalized.status, STATUS_BUSY);
    cr_assert_eq(settled(&started), STATUS_OK);
    cr_assert_eq(start(1, NEW), STATUS_OK);
    call_join(join_of((uint8_t)follower(0)->id, OLD), &started);
    begin_finalize(&finalized);
    cr_assert_eq(finalized.status, STATUS_BUSY);
    cr_assert_eq(settled(&started), STATUS_OK);
}

Test(placement_upgrade, old_programs_behind_it_in_the_log_are_refused) {
    struct result finalized, started, joined;
    roll();
    begin_finalize(&finalized);
    begin_start(1, OLD, &started);
    call_join(join_of((uint8_t)follower(0)->id, OLD), &joined);
    cr_assert_eq(settled(&finalized), STATUS_OK);
    cr_assert(strstr(finalized.text, "\"finalized\":true"), "%s", finalized.text);
    cr_assert(settled(&started) == STATUS_MISMATCH && strstr(started.text, "too old"));
    cr_assert(settled(&joined) == STATUS_MISMATCH && strstr(joined.text, "too old"));
    cr_assert_eq(start(1, NEW), STATUS_OK);
    cr_assert_eq(version_told_to(1), NEW);
}

Test(placement_upgrade, finalizing_survives_restarts_and_is_done_once) {
    struct result result;
    roll();
    begin_finalize(&result);
    cr_assert_eq(settled(&result), STATUS_OK);
    for (uint32_t i = 0; i < 3; i++) {
        group_crash(&group, i);
        group_start(&group, i);
    }
    driver = group_wait_leader(&group)->driver;
    cr_assert_eq(version_told_to(1), NEW);
    uint64_t before = last_index();
    begin_finalize(&result);
    cr_assert(result.answered && result.status == STATUS_OK && last_index() == before);
}

Test(placement_upgrade, a_new_cluster_admits_no_program_below_the_oldest_version) {
    struct result result;
    cr_assert_eq(start(1, OLD - 1), STATUS_MISMATCH);
    call_join(join_of(1, OLD - 1), &result);
    cr_assert(settled(&result) == STATUS_MISMATCH && strstr(result.text, "too old"));
}

Test(placement_upgrade, a_node_of_a_later_release_waits_for_placement) {
    bear(NEW);
    announce_founders(PLACEMENT_COMMAND_VERSION);
    for (uint64_t id = 1; id <= 3; id++)
        cr_assert_eq(start(id, NEW + 1), STATUS_OK);
    cr_assert_eq(version_told_to(1), NEW);
    expect_refusal("placement member 1 at member:1 runs an old binary");
}

/* ---- routers ---- */

#define ROUTER "10.0.1.1:50001"

static const struct placement_poll released_poll;
static const struct placement_poll early_poll = {.newest_version = NEW, .known_version = OLD};
static const struct placement_poll informed_poll = {.newest_version = NEW, .known_version = NEW};

static void poll_from(const char *connection, struct placement_poll poll) {
    const struct placement_ranges_query query = placement_poll_query(poll);
    struct placement_range_map map;
    cr_assert_eq(placement_driver_ranges(driver, group.now_us, &query, &map), STATUS_OK);
    placement_driver_hear_poll(
        driver, (struct placement_caller){.connection = slice_from_text(connection)}, &query);
}

/* `poll` NULL: the router is silent. */
static void pass_a_second(const struct placement_poll *poll) {
    group_run(&group, 1000000);
    for (uint64_t id = 1; id <= 3; id++)
        version_told_to(id);
    if (poll) poll_from(ROUTER, *poll);
}

/* As the command does, without the consent. */
static struct result finalize_beside(const struct placement_poll *poll) {
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_UPGRADE_FINALIZE,
                                                    .key = TEXT(PLACEMENT_LISTEN_FOR_ROUTERS)};
    struct result result;
    for (int seconds = 0; seconds < 3; seconds++) {
        call_admin(request, &result);
        cr_assert_eq(settled(&result), STATUS_BUSY, "%s", result.text);
        pass_a_second(poll);
    }
    call_admin(request, &result);
    cr_assert_neq(settled(&result), STATUS_BUSY);
    return result;
}

static void expect_in_status(const char *words) {
    struct result result;
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_UPGRADE}, &result);
    cr_assert(strstr(result.text, words), "%s", result.text);
}

Test(placement_upgrade, an_old_router_is_named_until_it_stops) {
    roll();
    poll_from(ROUTER, released_poll);
    placement_driver_name_router(driver, TEXT(ROUTER),
                                 &(struct placement_router_role){PLACEMENT_ROUTER_STAND_ALONE,
                                                                 TEXT("db1:7000"),
                                                                 TEXT("0.6.0\n")});
    expect_in_status("\"ready\":false");
    expect_in_status("{\"kind\":\"stand-alone\",\"address\":\"db1:7000\"");
    const struct result refused = finalize_beside(&released_poll);
    cr_assert_eq(refused.status, STATUS_INVALID);
    cr_assert(strstr(refused.text, "router at db1:7000 (0.6.0\\x0a), connected from " ROUTER), "%s",
              refused.text);
    cr_assert_eq(version_told_to(1), OLD);
    cr_assert_eq(finalize_beside(NULL).status, STATUS_OK);
    expect_in_status("\"routers\":[]");
}

Test(placement_upgrade, a_new_leader_listens_for_old_routers) {
    roll();
    transfer_lead_to(follower(0));
    driver = group_wait_leader(&group)->driver;
    pass_a_second(NULL);
    expect_in_status("\"routers_know\":false,\"routers\":[]");
    cr_assert_eq(finalize_beside(&released_poll).status, STATUS_INVALID);
}

static enum status finalize_as_released(void) {
    struct result result;
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_UPGRADE_FINALIZE}, &result);
    return settled(&result);
}

Test(placement_upgrade, a_released_caller_need_not_ask_twice) {
    roll();
    for (int seconds = 0; seconds < 3; seconds++)
        pass_a_second(&early_poll);
    cr_assert_eq(finalize_as_released(), STATUS_OK);
    cr_assert_eq(version_told_to(1), NEW);
}

Test(placement_upgrade, a_released_caller_passes_no_old_router) {
    roll();
    transfer_lead_to(follower(0));
    driver = group_wait_leader(&group)->driver;
    pass_a_second(NULL);
    cr_assert_eq(finalize_as_released(), STATUS_BUSY, "the leader is new");
    for (int seconds = 0; seconds < 3; seconds++)
        pass_a_second(&released_poll);
    cr_assert_eq(finalize_as_released(), STATUS_INVALID);
    cr_assert_eq(finalize_as_released(), STATUS_BUSY, "the router may have stopped since");
}

Test(placement_upgrade, the_consent_passes_an_old_router) {
    struct result result;
    roll();
    cr_assert_eq(finalize_beside(&released_poll).status, STATUS_INVALID);
    begin_finalize(&result);
    cr_assert_eq(settled(&result), STATUS_OK);
    expect_in_status("\"routers_know\":true,\"routers\":[{\"kind\":\"embedded\"");
}

Test(placement_upgrade, a_router_is_awaited_until_it_knows_the_version_or_is_silent) {
    roll();
    cr_assert_eq(finalize_beside(&early_poll).status, STATUS_OK);
    expect_in_status("\"routers_know\":false,\"routers\":[{");
    poll_from(ROUTER, informed_poll);
    expect_in_status("\"routers_know\":true,\"routers\":[]");
    poll_from(ROUTER, early_poll);
    for (int seconds = 0; seconds < 3; seconds++) {
        expect_in_status("\"routers_know\":false");
        pass_a_second(NULL);
    }
    expect_in_status("\"routers_know\":true");
}

Test(placement_upgrade, many_routers_hide_no_old_one) {
    char connection[32];
    roll();
    for (uint32_t i = 0; i < 2 * PLACEMENT_ROUTERS_MAX; i++) {
        (void)snprintf(connection, sizeof(connection), "10.0.2.1:%u", i);
        poll_from(connection, early_poll);
    }
    poll_from(ROUTER, released_poll);
    cr_assert_eq(driver->view.routers.count, PLACEMENT_ROUTERS_MAX);
    expect_in_status(ROUTER);
}

Test(placement_upgrade, any_announcement_is_read_back) {
    static const char alphabet[] = "/cluster-0159";
    struct prng prng;
    struct buf text = {0}, announced = {0};
    prng_init(&prng, 1);
    for (int round = 0; round < 10000; round++) {
        buf_clear(&text);
        buf_clear(&announced);
        for (uint64_t left = prng_below(&prng, PLACEMENT_VERSION_BYTES_MAX + 1); left > 0; left--)
            buf_append_byte(&text, (uint8_t)alphabet[prng_below(&prng, sizeof(alphabet) - 1)]);
        const struct placement_program program = {slice_from_buf(&text),
                                                  NEW + (uint32_t)prng_below(&prng, 1000)};
        cr_assert_eq(placement_program_announce(program, &announced), CLUSTER_VERSION_AUTOMATIC);
        cr_assert_leq(announced.len, PLACEMENT_VERSION_BYTES_MAX);
        struct placement_program read =
            placement_program_of(slice_from_buf(&announced), CLUSTER_VERSION_AUTOMATIC);
        cr_assert_eq(read.cluster_version, program.cluster_version);
        cr_assert(slice_has_prefix(program.version, read.version));
    }
    cr_assert_eq(
        placement_program_of(TEXT("0.1.0~959.g747247"), CLUSTER_VERSION_AUTOMATIC).cluster_version,
        CLUSTER_VERSION_AUTOMATIC);
    cr_assert_eq(placement_program_of(TEXT("/cluster-"), CLUSTER_VERSION_AUTOMATIC).cluster_version,
                 CLUSTER_VERSION_AUTOMATIC);
    cr_assert_eq(placement_program_of(TEXT("/cluster-4294967301"), CLUSTER_VERSION_AUTOMATIC)
                     .cluster_version,
                 CLUSTER_VERSION_AUTOMATIC);
    buf_done(&text);
    buf_done(&announced);
}

static enum status set_setting(const char *name, const char *value) {
    struct result result;
    call_admin((struct placement_admin_request){.what = PLACEMENT_ADMIN_SETTING_SET,
                                                .key = slice_from_text(name),
                                                .value = slice_from_text(value)},
               &result);
    return settled(&result);
}

/* What a node with these flags makes of the next answer. */
static struct cluster_settings heard_with(struct cluster_settings flags) {
    const struct placement_heartbeat_request request = {.node_id = 1,
                                                        .incarnation = nodes[1].incarnation};
    settings_set_list(&flags, call_heartbeat(request).settings);
    return flags;
}

Test(placement_upgrade, nodes_hear_their_settings) {
    const struct cluster_settings flags = {.retention_ms = 5, .request_window_ms = 6};
    roll();
    cr_assert_eq(set_setting("retention", "1h"), STATUS_OK);
    cr_assert_eq(set_setting("moves", "9"), STATUS_OK);
    cr_assert_eq(set_setting(SETTING_SPREAD_LEASES, "on"), STATUS_OK);
    struct cluster_settings heard = heard_with(flags);
    cr_assert(heard.retention_ms == 3600000 && heard.spread_leases);
    cr_assert(heard.request_window_ms == 6 && heard.moves_max == 0);
    cr_assert_eq(set_setting("retention", ""), STATUS_OK);
    cr_assert_eq(heard_with(flags).retention_ms, 5);
}
