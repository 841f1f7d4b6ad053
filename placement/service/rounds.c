/* When a round of planning begins, and how it keeps off the thread that gives out timestamps.
 *
 *   RESTING    until a round is due
 *   SURVEYING  each turn copies a slice of the view
 *   PLANNING   another thread has the planner and reads the copy; a stand-in gives the orders
 *
 * The cluster goes on meanwhile, so an operator starts only if what it rests on is unchanged. A
 * round of an earlier leadership starts nothing. One round at most is away at a time. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/numbers.h"
#include "placement/metrics.h"
#include "placement/plan/sizes.h"
#include "placement/plan/view.h"
#include "placement/service/service.h"
#include "placement/state/cluster_version.h"

/* Rounds are close together while ranges are few, and cost little when they are many. */
#define ROUND_US 200000U
#define ROUND_US_PER_RANGE 100U
#define ROUND_US_MAX 2000000U
/* How soon a round that somebody waits for is looked after again. */
#define AWAITED_US 1000U
#define EMPTY_BYTES_MAX (1U << 20)
#define EMPTY_MOVES_FACTOR 8U /* an empty replica costs little to move */
/* Ids of operators of one leadership: a newer leader's are higher, so that its orders win. */
#define OPERATORS_PER_TERM 10000000U

void placement_driver_begin_planning(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    ASSERT(!planning->planner);
    planning->planner = planner_new(driver->serving_term * OPERATORS_PER_TERM + 1);
    planning->next_us = driver->now_us + ROUND_US;
    planning->listened_us = driver->now_us;
}

void placement_driver_end_planning(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    if (planning->phase == PLACEMENT_PLANNING)
        driver->round.abandoned = planning->survey;
    else
        placement_survey_done(&planning->survey);
    placement_survey_done(&planning->next_survey);
    planner_free(planning->planner);
    *planning = (struct placement_planning){0};
}

void placement_driver_drop_round(struct placement_driver *driver) {
    planner_free(driver->round.planner);
    placement_survey_done(&driver->round.abandoned);
    driver->round.planner = NULL;
}

void placement_driver_delegate_rounds(struct placement_driver *driver, placement_round_fn *start,
                                      void *ctx) {
    driver->round.start = start;
    driver->round.ctx = ctx;
}

void placement_round_run(struct placement_round *round) {
    planner_round(round->planner, &round->view);
    atomic_store(&round->over, true);
}

/* ---- surveying ---- */

/* A leader that has no lease, or whose process is paused, takes no heartbeats. That silence is not
 * the nodes', so they get time to be heard again before a round judges them. */
static bool has_listened(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    if (!placement_driver_may_answer(driver)) return false;
    uint64_t deaf_us = driver->now_us - planning->listened_us;
    uint64_t silence_us = driver->config.silence_ms * 1000;
    planning->listened_us = driver->now_us;
    if (deaf_us > silence_us / 4)
        planning->heard_us =
            max_u64(planning->heard_us, driver->now_us + min_u64(deaf_us, silence_us));
    return driver->now_us >= planning->heard_us;
}

static bool is_round_due(const struct placement_driver *driver) {
    const struct placement_planning *planning = &driver->planning;
    return planning->phase == PLACEMENT_RESTING && driver->state.born && !driver->round.planner &&
           (driver->now_us >= planning->next_us || planning->wanted > planning->begun);
}

static bool has_rows(const struct plan_view *view) {
    for (uint32_t i = 0; i < view->range_count; i++)
        if (view->ranges[i].bytes >= EMPTY_BYTES_MAX) return true;
    return false;
}

static void begin_survey(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    struct placement_settings settings;
    placement_settings_read(&driver->state.options, &driver->config.settings, &settings);
    /* A restore splits first, waits for the empty ranges to spread, and then fills them. */
    planning->restoring = placement_history_restoring(&driver->state.history);
    bool filling = planning->restoring && has_rows(&planning->survey.view);
    if (planning->restoring)
        settings.values.paused |= 1U << PLAN_MERGE | 1U << PLAN_HOT | 1U << PLAN_PEERS;
    if (planning->restoring && !filling) {
        settings.values.balance_interval_ms = 0;
        settings.values.node_moves_max *= EMPTY_MOVES_FACTOR;
    }
    placement_survey_begin(&planning->next_survey, &planning->survey, &driver->state, &driver->view,
                           &settings, driver->now_us, driver->config.silence_ms * 1000);
    planning->next_survey.view.filling = filling;
    planning->next_survey.wall_ms = placement_driver_wall_ms(driver);
    planning->phase = PLACEMENT_SURVEYING;
    planning->next_us = driver->now_us;
    planning->outdated = false;
    planning->begun++;
}

static void start_round(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    struct placement_round *round = &driver->round;
    struct placement_survey last = planning->survey;
    planning->survey = planning->next_survey;
    planning->next_survey = last;
    placement_events_of_nodes(driver);
    planning->phase = PLACEMENT_PLANNING;
    round->planner = planning->planner;
    round->view = planning->survey.view;
    planning->planner = planner_stand_in(round->planner);
    atomic_store(&round->over, false);
    if (round->start)
        round->start(round->ctx, round);
    else
        placement_round_run(round);
}

static void go_on_surveying(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    /* Rows refer to nodes and rules by their places. */
    if (planning->outdated || planning->next_survey.registered != driver->state.node_count)
        planning->phase = PLACEMENT_RESTING;
    else if (placement_survey_more(&planning->next_survey, &driver->state, &driver->view,
                                   driver->config.slice_ranges))
        planning->next_us = driver->now_us + driver->config.slice_pause_us;
    else
        start_round(driver);
}

/* ---- what a round has planned ---- */

/* A node that was alive still is, and one that was not has not been heard since. */
static bool is_as_surveyed(struct placement_driver *driver, uint64_t node_id) {
    const struct placement_survey *survey = &driver->planning.survey;
    uint32_t node = plan_node_index(&survey->view, node_id);
    if (node == PLAN_NOWHERE) return true;
    if (survey->nodes[node].alive)
        return placement_view_alive(&driver->view, node_id, driver->now_us, survey->silence_us);
    return placement_view_node(&driver->view, node_id)->seen_us <= survey->began_us;
}

static bool may_start(void *ctx, const struct plan_operator *planned) {
    struct placement_driver *driver = ctx;
    const struct placement_view_range *range =
        placement_view_range(&driver->view, planned->range_id);
    const struct placement_epoch epoch = {planned->conf_version, planned->span_version};
    if (driver->planning.outdated || !range || placement_epoch_newer(range->newest_epoch, epoch))
        return false;
    for (uint32_t i = 0; i < planned->step_count; i++)
        if (!is_as_surveyed(driver, planned->steps[i].to) ||
            !is_as_surveyed(driver, planned->steps[i].from))
            return false;
    return true;
}

static void choose_size(struct placement_driver *driver, struct slice key, struct slice last,
                        uint64_t (*choose)(const struct plan_view *view, uint64_t last_bytes)) {
    uint64_t last_bytes;
    if (!setting_parse(setting_named(SLICE_LITERAL(SETTING_RANGE_SIZE)), last, &last_bytes))
        last_bytes = PLAN_RANGE_BYTES_MIN;
    uint64_t bytes = choose(&driver->planning.survey.view, last_bytes);
    if (bytes == last_bytes) return;
    struct buf value = {0};
    buf_printf(&value, "%" PRIu64 "MiB", bytes >> 20);
    /* If it is dropped, the next round proposes it again. */
    (void)placement_driver_propose_setting(driver, key, slice_from_buf(&value));
    buf_done(&value);
}

/* The choices are kept up to date behind a size that a person has set, so that resetting that one
 * does not set off splits. */
static void choose_range_sizes(struct placement_driver *driver) {
    const struct placement_option_set *options = &driver->state.options;
    choose_size(driver, PLACEMENT_CHOSEN_SIZE_KEY, placement_settings_chosen_size(options),
                plan_choose_range_bytes);
    choose_size(driver, COHESIVE_SIZE_KEY, placement_settings_cohesive_size(options),
                plan_choose_cohesive_bytes);
}

static void finish_round(struct placement_driver *driver) {
    struct placement_planning *planning = &driver->planning;
    struct planner *stand_in = planning->planner;
    planning->planner = driver->round.planner;
    driver->round.planner = NULL;
    metric_add(&metric_placement_operators_withdrawn_total,
               planner_resume(planning->planner, stand_in, may_start, driver));
    placement_driver_log_operators(driver);
    if (!planning->outdated) choose_range_sizes(driver);
    if (!planning->outdated) placement_driver_record_verdicts(driver);
    placement_driver_end_pauses(driver);
    placement_driver_list_late_node(driver);
    placement_alarms_follow(driver);
    placement_events_of_alarms(driver);
    uint64_t pause_us = ROUND_US + (uint64_t)planning->survey.view.range_count * ROUND_US_PER_RANGE;
    planning->next_us = driver->now_us + min_u64(pause_us, ROUND_US_MAX);
    planning->phase = PLACEMENT_RESTING;
    planning->finished = planning->begun;
}

static void look_after_round(struct placement_driver *driver) {
    if (!driver->round.planner || !atomic_load(&driver->round.over)) return;
    if (driver->planning.phase == PLACEMENT_PLANNING)
        finish_round(driver);
    else
        placement_driver_drop_round(driver);
}

/* ---- turns ---- */

void placement_driver_plan(struct placement_driver *driver) {
    const struct placement_planning *planning = &driver->planning;
    if (has_listened(driver) && is_round_due(driver)) begin_survey(driver);
    if (planning->phase == PLACEMENT_SURVEYING && driver->now_us >= planning->next_us)
        go_on_surveying(driver);
    look_after_round(driver);
}

uint64_t placement_driver_want_round(struct placement_driver *driver) {
    driver->planning.wanted = driver->planning.begun + 1;
    return driver->planning.wanted;
}

uint64_t placement_driver_plan_next_us(const struct placement_driver *driver) {
    const struct placement_planning *planning = &driver->planning;
    if (planning->phase == PLACEMENT_SURVEYING) return planning->next_us;
    return planning->wanted > planning->finished ? driver->now_us + AWAITED_US : UINT64_MAX;
}
