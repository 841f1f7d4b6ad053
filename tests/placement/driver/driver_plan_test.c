/* The leading member of placement plans, and nodes do what it orders. Here a node is its reports:
 * it carries an order out before its next heartbeat. */
#include <criterion/criterion.h>

#include "base/log.h"
#include "placement/admin.h"
#include "placement/service/service.h"
#include "placement/state/cluster_version.h"
#include "tests/placement/harness/group.h"

#define NODES 5u
#define RANGES 4u
#define BEAT_US 200000u

static struct group group;
static struct placement_descriptor ranges[RANGES];
static uint64_t leaders[RANGES], terms[RANGES];
static bool away[NODES + 1];
static uint32_t sync_us[NODES + 1];
static uint64_t lagging_node; /* reports older epochs; 0: none does */
static uint32_t leftovers;    /* replicas of each node, of ranges that are no more */
static uint64_t range_bytes = 1 << 20;
static uint64_t cohesive_bytes; /* as nodes last heard it */
static uint64_t range_size;     /* as the last answer said */
static bool all_current;        /* as the last answer said */
static uint32_t order_count;    /* since it was last set to 0 */
static const char *refuses;     /* what nodes say to every order; NULL: they obey */

static uint32_t replication_factor = 3;
static bool newest; /* the cluster is born with the newest version */

static void give_birth_as_newest(uint32_t nodes) {
    for (uint64_t id = 1; id <= nodes; id++) {
        struct buf version = {0};
        struct placement_register_request request = group_node(id);
        request.range_version = placement_program_announce(
            (struct placement_program){request.version, CLUSTER_VERSION_NEWEST}, &version);
        request.version = slice_from_buf(&version);
        cr_assert_eq(group_register(&group, &request).status, STATUS_OK);
        buf_done(&version);
    }
    for (uint64_t id = 1; id <= nodes; id++)
        group_beat(&group, id);
    group_run(&group, BEAT_US);
}

static void begin(uint32_t members, uint32_t nodes, uint32_t paused) {
    struct placement_config config;
    log_set_level(LOG_NONE);
    placement_config_defaults(&config);
    config.replication_factor = replication_factor;
    config.birth_nodes = nodes;
    config.initial_ranges = RANGES;
    config.settings.replace_after_ms = 10000;
    config.settings.paused = paused;
    group_init(&group, members, 1, &config);
    if (newest)
        give_birth_as_newest(nodes);
    else
        group_give_birth(&group, nodes);
    struct placement_status status = group_status(&group);
    cr_assert_eq(status.range_count, RANGES);
    for (uint32_t i = 0; i < RANGES; i++) {
        placement_descriptor_copy(&ranges[i], status.ranges[i].descriptor);
        leaders[i] = ranges[i].replicas[0].node_id;
        terms[i] = 1;
    }
}

static void end(void) {
    for (uint32_t i = 0; i < RANGES; i++)
        placement_descriptor_done(&ranges[i]);
    group_done(&group);
}

TestSuite(placement_plans, .fini = end);

static bool has(uint32_t range, uint64_t node_id) {
    return placement_descriptor_on_node(&ranges[range], node_id) != NULL;
}

static void hand_over(uint32_t range, uint64_t to_node) {
    leaders[range] = to_node;
    terms[range]++;
}

/* As a range's leader does: what is there already changes nothing. */
static void obey(const struct placement_order *order) {
    uint32_t at = (uint32_t)order->range_id - 1, kept = 0;
    struct placement_descriptor *range = &ranges[at];
    if (order->kind == PLACEMENT_ORDER_LEAD) {
        hand_over(at, order->to_node);
        return;
    }
    cr_assert_eq(order->kind, PLACEMENT_ORDER_MOVE);
    bool comes = order->to_node && !has(at, order->to_node);
    if (!comes && !has(at, order->from_node)) return;
    if (comes)
        range->replicas[range->replica_count++] =
            (struct placement_replica){range->next_replica_id++, order->to_node, PLACEMENT_VOTER};
    for (uint32_t i = 0; i < range->replica_count; i++)
        if (range->replicas[i].node_id != order->from_node)
            range->replicas[kept++] = range->replicas[i];
    range->replica_count = kept;
    range->epoch.conf_version++;
    if (leaders[at] == order->from_node) hand_over(at, order->to_node);
}

static void beat(uint64_t node_id) {
    struct placement_replica_report reports[RANGES];
    struct placement_order_refusal refusals[RANGES];
    struct placement_heartbeat_request request = {
        .node_id = node_id,
        .incarnation = group_node(node_id).incarnation,
        .complete = true,
        .reports = reports,
        .refusals = refusals,
    };
    for (uint32_t i = 0; i < RANGES; i++) {
        const struct placement_replica *replica = placement_descriptor_on_node(&ranges[i], node_id);
        if (!replica) continue;
        bool leads = leaders[i] == node_id;
        reports[request.report_count++] = (struct placement_replica_report){
            .range_id = i + 1,
            .replica_id = replica->replica_id,
            .epoch = ranges[i].epoch,
            .term = terms[i],
            .leads = leads,
            .data_bytes = range_bytes,
            .descriptor = leads ? &ranges[i] : NULL,
        };
        if (node_id == lagging_node && !leads)
            reports[request.report_count - 1].epoch.conf_version--;
    }
    request.figures.replica_count = request.report_count + leftovers;
    request.figures.workers = newest;
    request.figures.sync_us = sync_us[node_id];
    struct placement_heartbeat_reply reply;
    struct placement_driver *driver = group_leader(&group)->driver;
    request.cluster_id = group_status(&group).cluster_id;
    placement_driver_heartbeat(driver, &request, group.now_us, &reply);
    cr_assert_eq(reply.status, STATUS_OK, "%.*s", (int)reply.text.len, (char *)reply.text.data);
    all_current = reply.all_current;
    struct cluster_settings settings = settings_defaults();
    settings_set_list(&settings, reply.settings);
    range_size = settings.range_bytes;
    cohesive_bytes = settings_cohesive_bytes(reply.settings);
    order_count += reply.order_count;
    for (uint32_t i = 0; i < reply.order_count; i++) {
        cr_assert_eq(leaders[reply.orders[i].range_id - 1], node_id, "another leads that range");
        if (!refuses) obey(&reply.orders[i]);
        refusals[i] = (struct placement_order_refusal){reply.orders[i].operator_id,
                                                       slice_from_text(refuses ? refuses : "")};
    }
    request.refusal_count = refuses ? reply.order_count : 0;
    if (refuses) placement_driver_heartbeat(driver, &request, group.now_us, &reply);
}

static void pass(uint64_t ms, uint32_t nodes) {
    for (uint64_t at = 0; at < ms * 1000; at += BEAT_US) {
        if (group_wait_leader(&group))
            for (uint64_t i = 1; i <= nodes; i++)
                if (!away[i]) beat(i);
        group_run(&group, BEAT_US);
    }
}

static void lose(uint64_t node_id) {
    away[node_id] = true;
    for (uint32_t i = 0; i < RANGES; i++) {
        if (leaders[i] != node_id) continue;
        for (uint32_t j = 0; j < ranges[i].replica_count; j++)
            if (!away[ranges[i].replicas[j].node_id]) leaders[i] = ranges[i].replicas[j].node_id;
        terms[i]++;
    }
}

static uint32_t count_on(uint64_t node_id) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < RANGES; i++)
        count += has(i, node_id);
    return count;
}

static const uint32_t ONLY_REPAIR = (1u << PLAN_SCHEDULERS) - 1 - (1u << PLAN_REPAIR);

/* A node that restarts must not be repaired away, and one that stays away must be. */
Test(placement_plans, replaces_a_node_that_stays_away) {
    begin(1, 4, ONLY_REPAIR);
    pass(2000, 4);
    cr_assert_eq(order_count, 0, "all is well");
    lose(2);
    uint32_t lost = count_on(2);
    cr_assert_gt(lost, 0);
    pass(9000, 4);
    cr_assert_eq(count_on(2), lost, "it may come back");
    pass(5000, 4);
    cr_assert_eq(count_on(2), 0);
    for (uint32_t i = 0; i < RANGES; i++)
        cr_assert_eq(ranges[i].replica_count, 3);
}

/* A new leader of placement knows ranges as they were born. What it has not heard of looks lost. */
Test(placement_plans, orders_nothing_before_all_have_reported) {
    begin(1, 4, 0);
    pass(2000, 4);
    group_stop(&group, 0);
    group_start(&group, 0);
    ranges[0].replica_count--; /* something is to be repaired at once */
    ranges[0].epoch.conf_version++;
    leaders[0] = ranges[0].replicas[0].node_id;
    lose(4); /* every range has a leader all the same */
    order_count = 0;
    pass(2000, 4);
    cr_assert_eq(order_count, 0, "node 4 has not reported, and may be there");
    away[4] = false;
    pass(2000, 4);
    cr_assert_gt(order_count, 0);
    cr_assert_eq(ranges[0].replica_count, 3);
}

/* Nodes collect tombstones by it: who is away or behind may still ask for a removed replica. */
Test(placement_plans, tells_when_no_replica_is_outdated) {
    begin(1, 4, ONLY_REPAIR);
    for (uint32_t i = 0; i < RANGES; i++)
        ranges[i].epoch.conf_version++;
    lagging_node = 3;
    pass(2000, 4);
    cr_assert_not(all_current);
    lagging_node = 0;
    pass(1000, 4);
    cr_assert(all_current);
    leftovers = 1;
    pass(1000, 4);
    cr_assert_not(all_current);
    leftovers = 0;
    lose(2);
    pass(15000, 4);
    group_stop(&group, 0); /* the next leader has never heard what node 2 holds */
    group_start(&group, 0);
    pass(8000, 4);
    cr_assert_not(all_current);
}

/* As after a restore from a backup that is older than a node which is away. */
Test(placement_plans, a_replica_on_an_unknown_node_may_be_outdated) {
    begin(1, 4, ONLY_REPAIR);
    pass(2000, 4);
    cr_assert(all_current);
    ranges[0].replicas[2].node_id = 99;
    ranges[0].epoch.conf_version++;
    pass(2000, 4);
    cr_assert_not(all_current);
}

/* Returns the size that nodes hear. */
static uint64_t mib_after_setting(const char *value) {
    cr_assert_eq(placement_driver_propose_setting(group_leader(&group)->driver,
                                                  SLICE_LITERAL(SETTING_RANGE_SIZE),
                                                  slice_from_text(value)),
                 STATUS_OK);
    pass(3000, 2);
    return range_size >> 20;
}

Test(placement_plans, ranges_grow_with_the_data_unless_their_size_is_set) {
    newest = true;
    replication_factor = 1;
    begin(1, 2, ONLY_REPAIR);
    range_bytes = 200 << 20;
    cr_assert_eq(mib_after_setting(""), 512);
    range_bytes = 1000 << 20;
    cr_assert_eq(mib_after_setting("64MiB"), 64);
    cr_assert_eq(cohesive_bytes, 0);
    cr_assert_eq(mib_after_setting(""), 2048);
    cr_assert_eq(cohesive_bytes, UINT64_C(4) << 30);
    cr_assert(group_leader(&group)->driver->planning.survey.ranges[1].begins_at_birth_key);
}

/* What a range's leader refuses is not ordered again at once, nor for ever. */
Test(placement_plans, takes_no_for_an_answer) {
    begin(1, 4, ONLY_REPAIR);
    ranges[0].replica_count--;
    ranges[0].epoch.conf_version++;
    leaders[0] = ranges[0].replicas[0].node_id;
    refuses = "the disk is full";
    pass(3000, 4);
    cr_assert_eq(order_count, 1);
    refuses = NULL;
}

/* A node that comes is given its share; then all is quiet. */
Test(placement_plans, fills_a_new_node) {
    begin(1, 4, 0);
    pass(1000, 4);
    struct placement_register_request request = group_node(5);
    cr_assert_eq(group_register(&group, &request).status, STATUS_OK);
    pass(60000, 5);
    cr_assert_geq(count_on(5), 2);
    order_count = 0;
    pass(10000, 5);
    cr_assert_eq(order_count, 0);
}

/* ---- settings ---- */

static enum status check(const char *key, const char *value) {
    struct buf text = {0};
    enum status status =
        placement_settings_check(slice_from_text(key), slice_from_text(value), &text);
    cr_expect_eq(status != STATUS_OK, text.len > 0, "%s", key);
    buf_done(&text);
    return status;
}

/* What would not be understood is refused before it is replicated. */
Test(placement_settings, say_what_they_may_be) {
    static const char *const good[][2] = {
        {"replace-after", "90s"},  {"replace-after", ""},    {"moves", "9"},
        {"merge-below", "20MiB"},  {"levels", "zone,host"},  {"paused", "hot,merge"},
        {"paused", "all"},         {"paused", "none"},       {"retention", "0s"},
        {"retention", "10m"},      {"retention", "876000h"}, {"request-window", "20m"},
        {"request-window", "24h"}, {"safeguards", "on"}};
    static const char *const bad[][2] = {{"replace-after", "90"},
                                         {"replace-after", "0s"},
                                         {"replace-after", "99999h"},
                                         {"moves", "0"},
                                         {"moves", "9s"},
                                         {"moves", "18446744073709551617"},
                                         {"levels", "a,b,c,d,e"},
                                         {"levels", "a,,b"},
                                         {"paused", "hot,by-hand"},
                                         {"merge-below", "-1"},
                                         {"retention", "599s"},
                                         {"retention", "876001h"},
                                         {"request-window", "0s"},
                                         {"request-window", "1199s"},
                                         {"request-window", "86401s"},
                                         {"safeguards", "off"}};
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
        cr_expect_eq(check(good[i][0], good[i][1]), STATUS_OK, "%s %s", good[i][0], good[i][1]);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        cr_expect_eq(check(bad[i][0], bad[i][1]), STATUS_INVALID, "%s %s", bad[i][0], bad[i][1]);
    cr_expect_eq(check("replce-after", "1s"), STATUS_NOT_FOUND);
}

/* Who has set something is heard before the command line, and what is set wins at once. */
Test(placement_settings, what_is_set_counts_more_than_defaults) {
    struct placement_option_set options = {0};
    struct cluster_settings defaults = settings_defaults();
    defaults.replace_after_ms = 7000;
    defaults.paused = 2;
    struct placement_settings settings;
    placement_settings_read(&options, &defaults, &settings);
    cr_expect_eq(settings.values.replace_after_ms, 7000);
    cr_expect_eq(settings.values.paused, 2);
    cr_expect_eq(settings.values.levels, 4);
    static const char *const set[][2] = {{"replace-after", "2m"}, {"paused", "none"},
                                         {"levels", "zone"},      {"moves", "3"},
                                         {"transfers", "many"},   {"of-a-newer-program", "1"}};
    for (size_t i = 0; i < sizeof(set) / sizeof(set[0]); i++)
        cr_assert_eq(
            placement_options_set(&options, slice_from_text(set[i][0]), slice_from_text(set[i][1])),
            STATUS_OK);
    placement_settings_read(&options, &defaults, &settings);
    cr_expect_eq(settings.values.replace_after_ms, 120000);
    cr_expect_eq(settings.values.paused, 0);
    cr_expect(slice_equal(settings.levels[0], SLICE_LITERAL("zone")));
    cr_expect_eq(settings.values.levels, 1);
    cr_expect_eq(settings.values.moves_max, 3);
    cr_expect_eq(settings.values.transfers_max, 64);
    placement_options_done(&options);
}

static uint32_t count_led(uint64_t node_id) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < RANGES; i++)
        count += leaders[i] == node_id;
    return count;
}

/* Only what lasts, and sets a node apart from the others, takes its leaders away. */
Test(placement_plans, a_slow_disk_loses_its_leaders) {
    begin(1, 3, 0);
    sync_us[1] = sync_us[2] = sync_us[3] = 50000;
    pass(35000, 3);
    cr_assert_eq(group_status(&group).problem_count, 0, "all are equally slow");
    sync_us[1] = sync_us[3] = 1000;
    pass(2500, 3);
    cr_assert_gt(count_led(2), 0, "it may pass");
    pass(5000, 3);
    cr_assert_eq(count_led(2), 0);
    cr_assert_eq(group_status(&group).problem_count, 1);
    sync_us[2] = 1000;
    pass(20000, 3);
    cr_assert_gt(count_led(2), 0);
}

static void restart_placement(void) {
    group_stop(&group, 0);
    group_start(&group, 0);
}

Test(placement_plans, a_verdict_and_its_end_outlast_a_restart_of_placement) {
    newest = true;
    begin(1, 3, 0);
    sync_us[1] = sync_us[3] = 1000;
    sync_us[2] = 50000;
    pass(35000, 3);
    restart_placement();
    for (uint32_t i = 0; i < 100; i++) {
        pass(BEAT_US / 1000, 3);
        cr_assert_eq(count_led(2), 0);
    }
    sync_us[2] = 1000;
    pass(20000, 3);
    cr_assert_gt(count_led(2), 0);
    restart_placement();
    pass(5000, 3);
    cr_assert_eq(group_status(&group).problem_count, 0);
}

static void on_forgotten(void *ctx, const struct placement_admin_reply *reply) {
    *(bool *)ctx = reply->status == STATUS_OK;
}

/* Placement hears of the end of a move only after its target has died and was forgotten. */
Test(placement_plans, repairs_a_replica_on_a_forgotten_node) {
    const struct placement_admin_request forget = {.what = PLACEMENT_ADMIN_NODE_SET,
                                                   .node = SLICE_LITERAL("2"),
                                                   .key = SLICE_LITERAL("state"),
                                                   .value = SLICE_LITERAL("forgotten")};
    bool forgotten = false;
    begin(1, 4, ONLY_REPAIR);
    pass(2000, 4);
    lose(2);
    pass(5000, 4);
    placement_driver_admin(group_leader(&group)->driver, &forget, group.now_us, on_forgotten,
                           &forgotten);
    pass(10000, 4);
    cr_assert_not(forgotten, "it had replicas");
    placement_driver_admin(group_leader(&group)->driver, &forget, group.now_us, on_forgotten,
                           &forgotten);
    pass(1000, 4);
    cr_assert(forgotten);
    obey(&(struct placement_order){.kind = PLACEMENT_ORDER_MOVE,
                                   .range_id = 1,
                                   .to_node = 2,
                                   .from_node = leaders[0] == 3 ? 4 : 3});
    pass(3000, 4);
    cr_assert_eq(count_on(2), 0);
    cr_assert(all_current, "the forgotten node is not waited for");
}

/* A leader that was frozen still believes to lead when it thaws, and may have a successor. */
Test(placement_plans, only_the_lease_holder_gives_ids) {
    begin(3, 3, 0);
    struct placement_driver *driver = group_leader(&group)->driver;
    struct placement_heartbeat_reply reply;
    const struct placement_heartbeat_request request = {.cluster_id =
                                                            group_status(&group).cluster_id,
                                                        .node_id = 1,
                                                        .incarnation = group_node(1).incarnation,
                                                        .range_ids_wanted = 1};
    placement_driver_heartbeat(driver, &request, group.now_us, &reply);
    group_run(&group, BEAT_US);
    placement_driver_heartbeat(driver, &request, group.now_us, &reply);
    cr_assert_eq(reply.range_ids_count, 1);
    placement_driver_heartbeat(driver, &request, group.now_us + 5000000, &reply);
    cr_assert_eq(reply.range_ids_count, 0);
}
