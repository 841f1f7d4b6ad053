/* What the planner is told of the cluster. */
#include "placement/view/survey.h"

#include "base/log.h"
#include "tests/placement/harness/tables.h"

#define NODES 5u
#define BEAT(...) \
    placement_view_merge(&view, &(struct placement_heartbeat_request){__VA_ARGS__}, now_us)
#define REPORT(node, ...)                    \
    BEAT(.node_id = node, .report_count = 1, \
         .reports = &(struct placement_replica_report){.range_id = 1, __VA_ARGS__})

static struct placement_state state;
static struct placement_view view;
static struct placement_survey survey;
static uint64_t now_us = 500000000;
static struct placement_descriptor whole = {
    .range_id = 1,
    .epoch = {2, 3},
    .next_replica_id = 3,
    .replica_count = 2,
    .replicas = {{1, 1, PLACEMENT_VOTER}, {2, 3, PLACEMENT_LEARNER}}};

static void setup(void) {
    log_set_level(LOG_NONE);
    placement_state_init(&state);
    state.born = true;
    state.replication_factor = 3;
    placement_view_init(&view, now_us);
    placement_view_learn(&view, &whole);
    for (uint8_t id = 1; id <= NODES; id++) {
        buf_printf(&placement_state_add_node(&state, 0, &(struct placement_uuid){{id}})->address,
                   "host%u:%u", id % 2u, id);
        BEAT(.node_id = id, .complete = true);
    }
}

static void teardown(void) {
    placement_survey_done(&survey);
    placement_view_done(&view);
    placement_state_done(&state);
}

TestSuite(placement_survey, .init = setup, .fini = teardown);

/* A node is away after 100 s. */
static const struct plan_view *after_ms(uint64_t ms) {
    struct placement_settings settings;
    now_us += ms * 1000;
    const struct cluster_settings defaults = settings_defaults();
    placement_settings_read(&state.options, &defaults, &settings);
    placement_survey_begin(&survey, &survey, &state, &view, &settings, now_us, 100000000);
    while (placement_survey_more(&survey, &state, &view, 1))
        ;
    return &survey.view;
}

Test(placement_survey, partners_from_any_replica_last_for_a_minute) {
    REPORT(1, .partners = {5, 6});
    after_ms(30000);
    REPORT(3, .partners = {6, 7});
    REPORT(1, .partners = {0});
    const uint64_t all[PLAN_PARTNERS_MAX] = {5, 6, 7}, later[PLAN_PARTNERS_MAX] = {6, 7};
    cr_assert_arr_eq(after_ms(29999)->ranges[0].partners, all, sizeof(all));
    cr_assert_arr_eq(after_ms(1)->ranges[0].partners, later, sizeof(later));
}

Test(placement_survey, nodes_are_shown_as_they_are) {
    state.nodes[0].state = PLACEMENT_NODE_DRAINING;
    state.nodes[1].state = PLACEMENT_NODE_REMOVING;
    placement_view_registered(&view, 1, now_us);
    placement_view_node(&view, 3)->set_back = true;
    after_ms(5);
    BEAT(.node_id = 1, .figures = {.capacity_bytes = 9, .available_bytes = 4});
    BEAT(.node_id = 2, .leaving = true);
    const struct plan_node *nodes = after_ms(7)->nodes;
    cr_assert(nodes[0].state == PLAN_NODE_DRAINING && nodes[0].alive && !nodes[0].unfit);
    cr_assert(nodes[0].silent_ms == 7 && nodes[0].started_ms_ago == 12);
    cr_assert(nodes[0].capacity_bytes == 9 && nodes[0].available_bytes == 4);
    cr_assert(nodes[1].state == PLAN_NODE_REMOVING && !nodes[1].alive);
    cr_assert(nodes[2].state == PLAN_NODE_UP && nodes[2].unfit &&
              nodes[2].started_ms_ago == UINT64_MAX);
}

Test(placement_survey, silence_counts_from_the_begin_of_the_leadership) {
    placement_state_add_node(&state, 0, &(struct placement_uuid){{9}});
    cr_assert_eq(after_ms(99999)->nodes[NODES].silent_ms, 99999);
    cr_assert_eq(survey.missing_node, NODES + 1);
    cr_assert_not(after_ms(1)->nodes[NODES].alive);
    cr_assert_eq(survey.missing_node, 0);
}

Test(placement_survey, labels_and_rules_name_the_same_places) {
    const struct placement_rule rule = {.end = TEXT("m"),
                                        .replicas = 5,
                                        .followers_only = true,
                                        .spread_over = TEXT("rack"),
                                        .replicas_in = TEXT("region=eu"),
                                        .leader_in = TEXT("zone=a")};
    buf_assign(&state.nodes[0].labels, TEXT("zone=a,region=eu,host=host0"));
    cr_assert_eq(placement_options_set_rule(&state.options, &rule), STATUS_OK);
    const struct plan_node *nodes = after_ms(1)->nodes;
    cr_assert(nodes[0].places[3] == nodes[1].places[3] && nodes[0].places[3] != nodes[2].places[3]);
    cr_assert(nodes[0].places[0] && !nodes[0].places[2]);
    cr_assert(survey.view.rule_count == 3 && survey.rules[0].replicas == 3 &&
              survey.rules[0].spread_over == 4);
    const struct plan_rule *row = &survey.rules[survey.ranges[0].rule];
    cr_assert(row->replicas == 5 && row->spread_over == 3 && row->followers_only);
    cr_assert(row->replicas_level == 1 && row->replicas_place == nodes[0].places[0]);
    cr_assert(row->leader_level == 2 && row->leader_place == nodes[0].places[1]);
    cr_assert(reads(survey.ranges[0].border, "m"));
    cr_assert_eq(placement_options_set(&state.options, TEXT("levels"), TEXT("region")), STATUS_OK);
    row = &after_ms(1)->rules[1];
    cr_assert(row->leader_level == 0 && !row->followers_only && row->spread_over == 1);
}

Test(placement_survey, a_range_has_the_figures_of_its_living_leader) {
    REPORT(1, .leads = true, .term = 1, .data_bytes = 5, .log_bytes = 4, .writes_per_s = 6,
           .reads_per_s = 7, .hot_key = true);
    const struct plan_range *range = after_ms(1)->ranges;
    cr_assert(range->bytes == 5 && range->log_bytes == 4 && range->writes_per_s == 6 &&
              range->reads_per_s == 7 && range->hot_key);
    cr_assert(range->leader == 0 && range->conf_version == 2 && range->span_version == 3);
    cr_assert(range->replicas[0].role == PLAN_VOTER && range->replicas[1].role == PLAN_LEARNER);
    BEAT(.node_id = 1, .leaving = true);
    cr_assert_eq(after_ms(1)->ranges[0].leader, PLAN_NOWHERE);
    cr_assert(survey.view.complete, "it was known once");
}

Test(placement_survey, an_outdated_or_joint_descriptor_counts_as_changing) {
    whole.epoch.conf_version++;
    REPORT(1, .leads = true, .term = 1, .epoch = whole.epoch);
    cr_assert_eq(after_ms(1)->ranges[0].replicas[0].role, PLAN_CHANGING);
    cr_assert(!survey.view.complete && !survey.all_current);
    whole.joint = true;
    placement_view_learn(&view, &whole);
    cr_assert_eq(after_ms(1)->ranges[0].replicas[0].role, PLAN_CHANGING);
    cr_assert(survey.view.complete);
}

Test(placement_survey, a_leader_is_awaited_for_ten_seconds_after_the_last_report) {
    after_ms(1);
    placement_view_registered(&view, 2, now_us);
    cr_assert_not(after_ms(20000)->complete);
    BEAT(.node_id = 2, .complete = true);
    cr_assert_not(after_ms(1)->complete);
    cr_assert_not(after_ms(9999)->complete);
    cr_assert(after_ms(1)->complete);
    placement_view_registered(&view, 2, now_us);
    cr_assert_not(after_ms(1)->complete);
}

Test(placement_survey, all_are_current_only_when_all_are_there_and_have_reported) {
    REPORT(1, .leads = true, .term = 1, .epoch = whole.epoch);
    BEAT(.node_id = 1, .figures.replica_count = 1);
    after_ms(1);
    cr_assert(survey.all_current);
    BEAT(.node_id = 2, .leaving = true);
    after_ms(1);
    cr_assert_not(survey.all_current);
    placement_view_registered(&view, 2, now_us);
    after_ms(1);
    cr_assert_not(survey.all_current);
}

Test(placement_survey, a_range_in_several_pieces_is_shown_once) {
    struct placement_descriptor middle = whole;
    middle.range_id++;
    middle.epoch.span_version++;
    middle.start = buf_from_slice(TEXT("c"));
    middle.end = buf_from_slice(TEXT("f"));
    placement_view_learn(&view, &middle);
    placement_descriptor_done(&middle);
    for (int i = 0; i < 2; i++)
        cr_assert_eq(after_ms(1)->range_count, 2);
}

Test(placement_survey, a_forgotten_node_is_shown_while_it_has_a_replica) {
    state.nodes[2].state = PLACEMENT_NODE_GONE;
    cr_assert_eq(after_ms(1)->ranges[0].replicas[1].node, PLAN_NOWHERE);
    for (int i = 0; i < 2; i++)
        cr_assert(after_ms(1)->nodes[2].state == PLAN_NODE_REMOVING && !survey.nodes[2].alive);
    whole.replicas[1].node_id = 4;
    whole.epoch.conf_version++;
    placement_view_learn(&view, &whole);
    after_ms(1);
    for (int i = 0; i < 2; i++)
        cr_assert_eq(after_ms(1)->node_count, NODES - 1);
}

Test(placement_survey, slow_is_measured_against_the_median_of_living_writers) {
    static const struct {
        uint32_t sync_us[NODES];
        uint32_t dead; /* bit i: node i + 1 */
        bool first_is_slow;
    } cases[] = {{{20000, 1, 90000, 4000, 1}, 0, true},  {{20000, 1, 1, 90000, 4001}, 0, false},
                 {{19999, 1, 1, 1, 1}, 0, false},        {{20000, 20000, 0, 0, 0}, 0, false},
                 {{20000, 20000, 1, 1, 1}, 0x1c, false}, {{20000, 1, 1, 1, 1}, 1, false}};
    for (size_t i = 0; i < COUNT(cases); i++) {
        for (uint32_t node = 0; node < NODES; node++)
            BEAT(.node_id = node + 1, .figures.sync_us = cases[i].sync_us[node],
                 .leaving = cases[i].dead >> node & 1);
        placement_view_node(&view, 1)->fitness = (struct plan_fitness){0};
        for (int round = 0; round < 8; round++)
            after_ms(2000);
        cr_assert_eq(survey.nodes[0].ailment == PLAN_SLOW_DISK, cases[i].first_is_slow, "case %zu",
                     i);
    }
}

/* Seconds until the first node's verdict changes, after its syncs have come to take so long. */
static int seconds_to_change(uint32_t sync_us) {
    enum plan_ailment before = after_ms(0)->nodes[0].ailment;
    int seconds = 0;
    do {
        for (uint64_t id = 1; id <= NODES; id++)
            BEAT(.node_id = id, .figures.sync_us = id == 1 ? sync_us : 1000);
    } while (++seconds < 1000 && after_ms(1000)->nodes[0].ailment == before);
    return seconds;
}

Test(placement_survey, condemning_is_quick_and_acquitting_slower_after_each_relapse) {
    static const int acquit_s[] = {15, 30, 60, 120, 240, 480, 480};
    for (size_t i = 0; i < COUNT(acquit_s); i++) {
        cr_assert_eq(seconds_to_change(50000), 4);
        cr_assert_eq(seconds_to_change(1000), acquit_s[i]);
    }
    for (int i = 0; i < 4; i++)
        cr_assert_eq(seconds_to_change(1000), 1000);
    cr_assert(seconds_to_change(50000) == 4 && seconds_to_change(1000) == 15);
}

Test(placement_survey, a_pause_of_placement_condemns_nobody) {
    for (uint64_t id = 1; id <= NODES; id++)
        BEAT(.node_id = id, .figures.sync_us = id == 1 ? 50000 : 1000);
    cr_assert_eq(after_ms(30000)->nodes[0].ailment, PLAN_FIT);
}

/* Bit i of the result: node i + 1 is unfit. Links from `senders` to `receivers` are late. */
static uint32_t unfit_by_links(uint32_t senders, uint32_t receivers) {
    uint32_t unfit = 0;
    for (uint32_t to = 0; to < NODES; to++) {
        struct placement_store_figures figures = {0};
        for (uint32_t from = 0; from < NODES; from++) {
            bool late = (senders >> from & 1) && (receivers >> to & 1);
            figures.links[figures.link_count++] =
                (struct placement_link){from + 1, late ? UINT32_MAX : 0};
        }
        BEAT(.node_id = to + 1, .figures = figures);
        placement_view_node(&view, to + 1)->fitness = (struct plan_fitness){0};
    }
    after_ms(1000);
    for (uint32_t i = 0; i < NODES; i++)
        if (survey.nodes[i].ailment == PLAN_BAD_LINK) unfit |= 1u << i;
    return unfit;
}

Test(placement_survey, the_node_that_bad_links_have_in_common_is_blamed) {
    cr_assert_eq(unfit_by_links(4, 0x1f), 4);
    cr_assert_eq(unfit_by_links(0x1f, 2), 2);
    cr_assert_eq(unfit_by_links(3, 3), 0, "one pair");
    cr_assert_eq(unfit_by_links(0x1f, 0x1f), 0, "all alike");
}

static enum plan_ailment verdict_for(struct service_symptoms service, struct service_work work) {
    placement_view_node(&view, 1)->fitness = (struct plan_fitness){0};
    BEAT(.node_id = 1, .figures.service = service, .figures.work = work);
    for (uint64_t id = 2; id <= NODES; id++)
        BEAT(.node_id = id, .figures.service = {.probe_us = 100, .delay_us = 100});
    for (int round = 0; round < 5; round++)
        after_ms(2000);
    return survey.nodes[0].ailment;
}

Test(placement_survey, each_symptom_of_service_has_its_ailment_and_its_excuse) {
    static const struct {
        struct service_symptoms service;
        struct service_work excuse;
        enum plan_ailment ailment;
    } rows[] = {
        {{.backlog_percent = 80}, {.written_kib_per_s = 90000}, PLAN_BACKLOG},
        {{.probe_us = 30000, .disk_wait_us = 30000}, {.read_kib_per_s = 90000}, PLAN_SLOW_READS},
        {{.delay_us = 90000}, {.cpu_millis = 900}, PLAN_SLOW_SERVICE},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        cr_assert_eq(verdict_for(rows[i].service, (struct service_work){0}), rows[i].ailment);
        cr_assert_eq(verdict_for(rows[i].service, rows[i].excuse), PLAN_FIT);
    }
}

Test(placement_survey, only_the_full_can_be_more_than_a_minority) {
    BEAT(.node_id = 1, .figures.unapplied_entries = 5000);
    BEAT(.node_id = 2, .figures.unapplied_entries = 5000);
    BEAT(.node_id = 5, .figures.full = true);
    for (int round = 0; round < 5; round++)
        after_ms(2000);
    cr_assert(survey.nodes[0].ailment == PLAN_LAG && view.unfit.count == 2);
    cr_assert(view.unfit.full_count == 1 && view.unfit.node_ids[0] == 5);
    for (uint64_t id = 3; id <= 4; id++)
        BEAT(.node_id = id, .figures.full = true);
    after_ms(1);
    cr_assert(view.unfit.count == 3 && view.unfit.full_count == 3);
}

static struct plan_rule rule_for(struct slice start, struct slice end) {
    struct placement_descriptor range = whole;
    struct plan_range row;
    range.start = buf_from_slice(start);
    range.end = buf_from_slice(end);
    after_ms(1);
    (void)placement_survey_range(&survey, &state, placement_view_range(&view, 1), &range, &row);
    placement_descriptor_done(&range);
    return survey.rules[row.rule];
}

#define SET_RULE(...)                                                                      \
    cr_assert_eq(                                                                          \
        placement_options_set_rule(&state.options, &(struct placement_rule){__VA_ARGS__}), \
        STATUS_OK)

Test(placement_survey, the_own_rows_get_the_most_replicas_and_keep_their_place) {
    uint8_t bytes[PLACEMENT_KEY_BYTES_MAX + 2];
    memset(bytes, 0xff, sizeof(bytes));
    const struct slice reserved = slice_make(bytes, sizeof(bytes));
    SET_RULE(.start = TEXT("l"), .end = TEXT("m"), .replicas = 5);
    cr_assert_eq(rule_for(SLICE_EMPTY, SLICE_EMPTY).replicas, 3, "it is split first");
    cr_assert_eq(rule_for(TEXT("m"), TEXT("x")).replicas, 3);
    cr_assert_eq(rule_for(TEXT("x"), SLICE_EMPTY).replicas, 5);
    cr_assert_eq(rule_for(TEXT("x"), reserved).replicas, 5);
    SET_RULE(.start = TEXT("m"), .replicas = 1, .replicas_in = TEXT("region=eu"));
    cr_assert_eq(rule_for(reserved, SLICE_EMPTY).replicas, 5);
    cr_assert_eq(rule_for(reserved, SLICE_EMPTY).replicas_level, 1);
    SET_RULE(.start = TEXT("l"), .end = TEXT("m"), .replicas = 1);
    cr_assert_eq(rule_for(reserved, SLICE_EMPTY).replicas, 3, "as the keys without a rule");
    SET_RULE(.end = TEXT("l"), .replicas = 1);
    cr_assert_eq(rule_for(reserved, SLICE_EMPTY).replicas, 1);
}
