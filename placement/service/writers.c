#include <inttypes.h>

#include "base/address.h"
#include "base/log.h"
#include "placement/service/service.h"

#define LOOK_US 500000U
/* Fewer timestamps than this are the nodes' housekeeping, or nobody would notice the gain. */
#define TIMESTAMPS_PER_S_MIN 5U
/* A move stops all writes for a moment. It must save so much time, and such a part of the time. */
#define GAIN_US_MIN 1000U
#define GAIN_DIVISOR 3U
/* Limits on what a node says, so that the sums cannot overflow. */
#define WEIGHT_MAX 10000000U
#define ROUND_TRIP_US_MAX 10000000U

/* Not among the settings for people: why the lead was handed over, for the successor to tell. */
#define REASON_KEY SLICE_LITERAL("lead-reason")

/* ---- how far the writers are ---- */

/* 0: the node has not measured it. */
static uint64_t round_trip_us(const struct placement_store_figures *figures, uint64_t member_id) {
    for (uint32_t i = 0; i < figures->distance_count; i++) {
        const struct placement_distance *distance = &figures->distances[i];
        if (distance->member_id != member_id) continue;
        return distance->round_trip_us < ROUND_TRIP_US_MAX ? distance->round_trip_us
                                                           : ROUND_TRIP_US_MAX;
    }
    return 0;
}

/* The mean round trip of a timestamp if that member led. A node that is being drained does not
 * count, because its ranges are leaving. UINT64_MAX: there are too few writers, or one of them
 * cannot reach the member. */
static uint64_t mean_round_trip_us(struct placement_driver *driver, uint64_t member_id) {
    uint64_t weights = 0;
    uint64_t sum_us = 0;
    for (uint32_t i = 0; i < driver->state.node_count; i++) {
        const struct placement_node *node = &driver->state.nodes[i];
        if (node->state != PLACEMENT_NODE_UP ||
            !placement_view_alive(&driver->view, node->node_id, driver->now_us,
                                  driver->config.silence_ms * 1000))
            continue;
        const struct placement_store_figures *figures =
            &placement_view_node(&driver->view, node->node_id)->figures;
        if (round_trip_us(figures, driver->config.member_id) == 0) continue;
        uint64_t trip_us = round_trip_us(figures, member_id);
        if (trip_us == 0) return UINT64_MAX;
        uint64_t weight =
            figures->timestamps_per_s < WEIGHT_MAX ? figures->timestamps_per_s : WEIGHT_MAX;
        weights += weight;
        sum_us += weight * trip_us;
    }
    return weights >= TIMESTAMPS_PER_S_MIN ? sum_us / weights : UINT64_MAX;
}

/* Empty: it is not known. */
static struct slice host_of(struct placement_driver *driver, uint64_t member_id) {
    const struct placement_member *member = placement_member_of(&driver->state.members, member_id);
    struct address address;
    if (!member || address_parse(slice_from_text(member->address), ADDRESS_TO_DIAL, &address))
        return SLICE_EMPTY;
    return address.host;
}

/* Members of one host differ only in their load, and that would move with the lead. */
static bool is_elsewhere(struct placement_driver *driver, uint64_t member_id) {
    return !slice_equal(host_of(driver, member_id), host_of(driver, driver->config.member_id));
}

static bool is_worth_moving(struct placement_driver *driver, uint64_t member_id) {
    if (!is_elsewhere(driver, member_id) || !placement_driver_member_may_lead(driver, member_id))
        return false;
    uint64_t here_us = mean_round_trip_us(driver, driver->config.member_id);
    uint64_t there_us = mean_round_trip_us(driver, member_id);
    return there_us < here_us && here_us - there_us >= GAIN_US_MIN &&
           here_us - there_us >= here_us / GAIN_DIVISOR;
}

/* Of the members that are worth a move; 0: none is. */
static uint64_t nearest_member(struct placement_driver *driver) {
    const struct placement_members *members = &driver->state.members;
    uint64_t nearest = 0;
    uint64_t nearest_us = UINT64_MAX;
    for (uint32_t i = 0; i < members->count; i++) {
        uint64_t member_id = members->items[i].member_id;
        uint64_t mean_us = mean_round_trip_us(driver, member_id);
        if (mean_us >= nearest_us || !is_worth_moving(driver, member_id)) continue;
        nearest = member_id;
        nearest_us = mean_us;
    }
    return nearest;
}

/* ---- moving ---- */

/* An earlier choice of an operator has lapsed, or this member would not be asking. */
static void hand_over(struct placement_driver *driver, uint64_t member_id, bool was_kept) {
    struct buf reason = {0};
    buf_printf(&reason,
               "member %" PRIu64 " offered placement's leadership to member %" PRIu64
               ", which is nearer to the nodes that write: a round trip of %" PRIu64
               " us on average, instead of %" PRIu64 " us",
               driver->config.member_id, member_id, mean_round_trip_us(driver, member_id),
               mean_round_trip_us(driver, driver->config.member_id));
    enum status status = STATUS_OK;
    if (was_kept)
        status =
            placement_driver_propose_setting(driver, SLICE_LITERAL(SETTING_KEEP_LEAD), SLICE_EMPTY);
    if (status == STATUS_OK)
        status = placement_driver_propose_setting(driver, REASON_KEY, slice_from_buf(&reason));
    if (status == STATUS_OK) status = raft_transfer_leader(driver->raft, member_id);
    log_info("placement_follows_writers", "to=%" PRIu64 " status=%s reason=\"%.*s\"", member_id,
             status_name(status), (int)reason.len, (const char *)reason.data);
    buf_done(&reason);
}

void placement_driver_begin_following(struct placement_driver *driver) {
    struct slice reason = placement_options_get(&driver->state.options, REASON_KEY);
    driver->following = (struct placement_following){0};
    if (reason.len == 0) return;
    placement_event_lead_moved(driver, reason);
    (void)placement_driver_propose_setting(driver, REASON_KEY,
                                           SLICE_EMPTY); /* dropped: it is told once more */
}

void placement_driver_follow_writers(struct placement_driver *driver) {
    struct placement_following *following = &driver->following;
    struct placement_settings settings;
    if (driver->now_us < following->next_us) return;
    following->next_us = driver->now_us + LOOK_US;
    placement_settings_read(&driver->state.options, &driver->config.settings, &settings);
    /* Probes wait for the clock too, and would make any leader look distant. */
    if (settings.values.follow_writers_after_ms == 0 || placement_driver_is_throttled(driver) ||
        settings.values.keep_lead == driver->config.member_id ||
        !placement_driver_may_answer(driver)) {
        following->member_id = 0;
        return;
    }
    /* Two members of one zone take turns at being the nearest, which must not restart the wait. */
    if (following->member_id == 0 || !is_worth_moving(driver, following->member_id)) {
        following->member_id = nearest_member(driver);
        following->since_us = driver->now_us;
    }
    if (following->member_id == 0 ||
        driver->now_us - following->since_us < settings.values.follow_writers_after_ms * 1000)
        return;
    hand_over(driver, following->member_id, settings.values.keep_lead != 0);
    following->member_id = 0; /* should it fail, the wait begins anew */
}
