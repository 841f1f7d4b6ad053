#include "router/coordinator/batch/offer.h"

#include "base/numbers.h"

#define FIRST_OFFER_US 20000U
#define RESTART_US 1000000U
#define TRIP_ALLOWED_US_MIN 10000U
#define SMOOTHING 8U
#define PERIOD_WRITES 128U
/* A router with more than this part of a proxy's capacity forms its own batches. */
#define THIN_DIVISOR 2U
/* Writes that scatter over more ranges would hardly share one in any batch (width.h). */
#define RANGES_MAX (RANGE_FORWARD_BITS / 2)

static uint64_t smooth(uint64_t mean, uint64_t sample) {
    return mean == 0 ? sample : (mean * (SMOOTHING - 1) + sample) / SMOOTHING;
}

/* ---- the load ---- */

static struct range_forward_load load_of(const struct router_offers *offers) {
    struct range_forward_load load = offers->recent;
    load.writes = (uint32_t)max_u64(load.writes, offers->last.writes);
    range_forward_load_unite(&load, &offers->last);
    return load;
}

/* Ranges age by writes and not by time, or a slow cluster would lose its proxies. */
static void age_load(struct router_offers *offers) {
    offers->last.writes = offers->recent.writes;
    if (offers->noted >= PERIOD_WRITES) {
        offers->last = offers->recent;
        offers->recent = (struct range_forward_load){0};
        offers->noted = 0;
    }
    offers->recent.writes = offers->open;
}

struct range_forward_load router_offers_kept_load(const struct router_offers *offers) {
    return offers->is_accepted ? (struct range_forward_load){0} : load_of(offers);
}

uint32_t router_proxy_capacity(const struct range_forward_load *load) {
    const uint32_t ranges = range_forward_load_ranges(load);
    if (ranges > ROUTER_PROXY_DENSE_RANGES_MAX) return ROUTER_PROXY_WRITES_MIN;
    const uint32_t writes = ROUTER_PROXY_WRITES_PER_RANGE * ranges;
    return (uint32_t)max_u64(writes, ROUTER_PROXY_WRITES_MIN);
}

static bool is_thin(const struct range_forward_load *load) {
    const uint32_t ranges = range_forward_load_ranges(load);
    return load->writes > 1 && load->writes <= router_proxy_capacity(load) / THIN_DIVISOR &&
           ranges > 0 && ranges <= RANGES_MAX;
}

/* ---- the node ---- */

static bool is_up(struct idmap_node *by_id) {
    return !CONTAINER_OF(by_id, struct router_node, by_id)->down;
}

static bool has_enough_nodes(const struct router *router) {
    uint32_t count = 0;
    for (struct idmap_node *each = NULL; (each = idmap_next(&router->nodes, each));)
        count += is_up(each);
    return count >= router->config.forward_nodes_min;
}

static void choose_after(struct router_offers *offers, uint64_t node_id) {
    const struct router *router = offers->router;
    uint64_t next = 0;
    for (struct idmap_node *each = NULL; (each = idmap_next(&router->nodes, each));)
        if (each->id > node_id && (next == 0 || each->id < next) && is_up(each) &&
            !router_node_avoided(router, each->id))
            next = each->id;
    offers->node_id = next;
    offers->restart_us = router->now_us + RESTART_US;
    offers->is_accepted = false;
    offers->has_passed_over = node_id != 0;
    offers->accepted_writes = 0;
    offers->offer_id = offers->trip_us = 0;
}

void router_offers_pass_over(struct router_offers *offers, uint64_t node_id) {
    if (node_id == offers->node_id) choose_after(offers, node_id);
}

/* The further hop may at most double a write's latency. */
static uint64_t trip_allowed_us(const struct router_offers *offers) {
    return max_u64(offers->own_write_us, TRIP_ALLOWED_US_MIN);
}

/* The offer has waited so long beyond what a slow cluster explains. */
static bool is_overdue(const struct router_offers *offers, uint64_t by_us) {
    return offers->offer_id != 0 &&
           offers->router->now_us >= offers->offer_us + 2 * trip_allowed_us(offers) + by_us;
}

static void make_offer(struct router_offers *offers) {
    struct router *router = offers->router;
    struct range_forward_message offer = {.kind = RANGE_FORWARD_OFFER, .load = load_of(offers)};
    if (offers->node_id == 0 || offers->node_id == router->near_node || !is_thin(&offer.load) ||
        offers->own_write_us == 0 || !has_enough_nodes(router)) {
        offers->is_accepted = false;
        return;
    }
    offers->offer_id = offer.id = router->next_attempt_id++;
    offers->offer_us = router->now_us;
    offers->offered_writes = offer.load.writes;
    struct buf frame = {0};
    range_forward_encode(&frame, &offer);
    if (router->io.send(router->io.ctx, offers->node_id, slice_from_buf(&frame)) != STATUS_OK)
        choose_after(offers, offers->node_id);
    buf_done(&frame);
}

void router_offers_receive(struct router_offers *offers, uint64_t node_id,
                           const struct range_forward_message *reply) {
    const uint64_t now_us = offers->router->now_us;
    if (node_id != offers->node_id || offers->offer_id == 0 || reply->id != offers->offer_id)
        return;
    offers->offer_id = 0;
    offers->trip_us = smooth(offers->trip_us, now_us - offers->offer_us);
    if (reply->kind == RANGE_FORWARD_FULL || offers->trip_us > trip_allowed_us(offers)) {
        choose_after(offers, node_id);
        make_offer(offers);
        return;
    }
    offers->is_accepted = reply->kind == RANGE_FORWARD_ACCEPTED;
    if (!offers->is_accepted) return;
    if (offers->accepted_writes == 0) offers->accepted_writes = offers->offered_writes;
    offers->clock_offset_us = reply->clock_us - now_us;
    offers->restart_us = now_us + RESTART_US;
}

static bool should_restart(const struct router_offers *offers) {
    if (!offers->is_accepted) return offers->router->now_us >= offers->restart_us;
    return offers->has_passed_over && 2 * load_of(offers).writes <= offers->accepted_writes;
}

static void on_alarm(struct router_alarm *alarm) {
    struct router_offers *offers = CONTAINER_OF(alarm, struct router_offers, alarm);
    struct router *router = offers->router;
    const uint64_t grace_us = router_silence_grace_us(router, offers->node_id);
    if (is_overdue(offers, router->config.attempt_timeout_us + grace_us)) {
        const uint64_t silent_node = offers->node_id;
        choose_after(offers, silent_node);
        offers->on_silence(offers, silent_node);
    }
    if (router_node_avoided(router, offers->node_id)) choose_after(offers, offers->node_id);
    if (offers->is_accepted) router_exchange_signals(router);
    if (offers->offer_id == 0) {
        if (should_restart(offers)) choose_after(offers, 0);
        make_offer(offers);
    }
    age_load(offers);
    if (offers->offer_id != 0 || offers->last.writes > 1)
        router_timer_set(router, &alarm->timer, router->now_us + ROUTER_OFFER_US);
    else
        offers->recent = offers->last = (struct range_forward_load){0};
}

/* ---- writes ---- */

void router_offers_init(struct router_offers *offers, struct router *router,
                        void (*on_silence)(struct router_offers *offers, uint64_t node_id)) {
    *offers =
        (struct router_offers){.router = router, .alarm.fire = on_alarm, .on_silence = on_silence};
}

uint64_t router_offers_enter(struct router_offers *offers, const struct router_call *call) {
    struct router *router = offers->router;
    if (++offers->open > 1)
        offers->concurrent_until_us = router->now_us + ROUTER_BATCH_CONTENDED_US;
    if (router->now_us >= offers->concurrent_until_us) return 0;
    offers->recent.writes = (uint32_t)max_u64(offers->recent.writes, offers->open);
    offers->noted++;
    for (uint32_t i = 0; i < call->admittance.permit_count; i++)
        range_forward_load_note(&offers->recent, call->user, call->admittance.permits[i].range_id);
    if (offers->alarm.timer.node.slot == 0)
        router_timer_set(router, &offers->alarm.timer, router->now_us + FIRST_OFFER_US);
    const bool is_as_offered =
        offers->open <= 2 * offers->offered_writes + ROUTER_LONE_WRITES_MAX_DEFAULT;
    return offers->is_accepted && is_as_offered && !is_overdue(offers, 0) ? offers->node_id : 0;
}

void router_offers_leave(struct router_offers *offers, uint64_t own_us) {
    ASSERT_CMP(offers->open, >, 0);
    offers->open--;
    /* A write that has waited for a lock or an election must not excuse a slow proxy. */
    if (own_us > 0)
        offers->own_write_us = smooth(offers->own_write_us, min_u64(own_us, ROUTER_SUSPECT_US));
}
