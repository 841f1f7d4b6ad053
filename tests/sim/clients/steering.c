#include "tests/sim/clients/steering.h"

#include "placement/driver.h"
#include "placement/plan/view.h"
#include "tests/sim/clients/clients.h"

/* Only such runs have room for more ranges, and for fewer. */
static bool has_splits(const struct sim *sim) {
    return sim->config.split_pause_us > 0;
}

void sim_steering_isolate(struct sim *sim) {
    if (!has_splits(sim) || sim->range_count >= SIM_RANGES_MAX / 2) return;
    sim->steering.isolated_group =
        sim_chance(sim, 250) ? 0 : (uint32_t)prng_between(&sim->prng, 1, sim->config.groups - 1);
    sim_note(sim, "group %u shall be isolated (0: none)", sim->steering.isolated_group);
}

void sim_steering_merge(struct sim *sim) {
    sim->steering.wants_merge = has_splits(sim);
}

/* ---- isolating ---- */

/* False: placement has what is wished. */
static bool next_change(const struct sim *sim, const struct placement_state *state,
                        struct buf *ret_prefix, enum placement_admin_what *ret_what) {
    const struct placement_isolations *list = &state->options.isolations;
    if (sim->steering.isolated_group)
        sim_clients_cut(sim, sim->steering.isolated_group, ret_prefix);
    for (uint32_t i = 0; i < list->count; i++) {
        const struct slice prefix = slice_from_buf(&list->items[i].prefix);
        if (slice_equal(prefix, slice_from_buf(ret_prefix))) continue;
        buf_assign(ret_prefix, prefix);
        *ret_what = PLACEMENT_ADMIN_UNISOLATE;
        return true;
    }
    *ret_what = PLACEMENT_ADMIN_ISOLATE;
    return list->count == 0 && ret_prefix->len > 0;
}

static void on_isolated(void *ctx, const struct placement_admin_reply *reply) {
    if (reply->status == STATUS_OK) sim_note(ctx, "placement has changed its isolated prefixes");
}

static void tell_isolation(struct sim_member *leader) {
    struct sim *sim = leader->host.sim;
    struct placement_admin_request request = {0};
    struct buf prefix = {0};
    if (next_change(sim, &leader->driver->state, &prefix, &request.what)) {
        request.start = slice_from_buf(&prefix);
        placement_driver_admin(leader->driver, &request, sim_host_now_us(&leader->host),
                               on_isolated, sim);
    }
    buf_done(&prefix);
}

bool sim_steering_fulfilled(const struct sim *sim, const struct sim_member *leader) {
    enum placement_admin_what what;
    struct buf prefix = {0};
    const bool has_change = next_change(sim, &leader->driver->state, &prefix, &what);
    buf_done(&prefix);
    return !has_change;
}

/* ---- merging ---- */

static void kill_target(struct sim *sim, struct sim_timer *timer) {
    (void)timer;
    if (sim->hurting) sim_fates_die(sim, sim_node_by_id(sim, sim->steering.doomed_node_id));
}

static void on_merging(void *ctx, const struct placement_admin_reply *reply) {
    struct sim_member *leader = ctx;
    struct sim *sim = leader->host.sim;
    if (reply->status != STATUS_OK) return;
    const struct plan_operator *merge =
        planner_operator(leader->driver->planning.planner, sim->steering.merged_range_id);
    if (!merge || merge->steps[0].kind != PLAN_STEP_MOVE) return;
    sim->steering.doomed_node_id = merge->steps[0].to;
    sim->steering.death.fire = kill_target;
    sim_timer_start(sim, &sim->steering.death, sim->now_us);
}

static bool lie_apart(const struct plan_range *left, const struct plan_range *right) {
    for (uint32_t i = 0; i < right->replica_count; i++)
        if (!plan_replica_at(left, right->replicas[i].node)) return true;
    return false;
}

static void tell_merge(struct sim_member *leader) {
    struct sim *sim = leader->host.sim;
    const struct plan_view *view = &leader->driver->planning.survey.view;
    uint32_t left = 0;
    while (left + 1 < view->range_count && !lie_apart(&view->ranges[left], &view->ranges[left + 1]))
        left++;
    if (left + 1 >= view->range_count || sim_fates_missed(sim)) return;
    sim->steering.wants_merge = false;
    sim->steering.merged_range_id = view->ranges[left].range_id;
    const struct placement_admin_request request = {.what = PLACEMENT_ADMIN_OPERATOR_ADD,
                                                    .key = SLICE_LITERAL("merge"),
                                                    .range_id = view->ranges[left].range_id};
    placement_driver_admin(leader->driver, &request, sim_host_now_us(&leader->host), on_merging,
                           leader);
}

void sim_steering_tell(struct sim_member *leader) {
    const struct sim *sim = leader->host.sim;
    tell_isolation(leader);
    if (sim->steering.wants_merge && sim->hurting) tell_merge(leader);
}
