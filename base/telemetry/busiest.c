#include "base/telemetry/busiest.h"

#include "base/mutex.h"

#define MINUTE_US UINT64_C(60000000)
#define OFFER_PERIOD_US 1000000U
#define KEPT_US MINUTE_US
#define IDLE_US (10 * MINUTE_US)
#define MARGIN_EVENTS 16U                   /* twice a small score is often reached by chance */
#define PROMETHEUS_STALE_US (5 * MINUTE_US) /* it looks so far back for a series' last sample */

_Static_assert((BUSIEST_MEMBERS / BUSIEST_SHOWN - 2) * KEPT_US > PROMETHEUS_STALE_US,
               "even if all places change as often as they may, a series ends before its reuse");

/* All scores are halved at the same moments, so they stay comparable. */
static uint64_t events_at(struct busiest_score score, uint64_t now_us) {
    if (now_us <= score.at_us) return score.events;
    uint64_t halvings = now_us / MINUTE_US - score.at_us / MINUTE_US;
    return halvings < 64 ? score.events >> halvings : 0;
}

static struct busiest_place *place_of(struct busiest *busiest, uint64_t id) {
    for (uint32_t i = 0; i < busiest->shown_count; i++)
        if (busiest->shown[i].id == id) return &busiest->shown[i];
    return NULL;
}

static bool is_lower(struct busiest_score a, struct busiest_score b, uint64_t now_us) {
    uint64_t of_a = events_at(a, now_us);
    uint64_t of_b = events_at(b, now_us);
    return of_a < of_b || (of_a == of_b && a.at_us < b.at_us);
}

/* NULL: all keep their places against this score. */
static struct busiest_place *place_to_take(struct busiest *busiest, struct busiest_score score) {
    uint64_t now_us = score.at_us;
    struct busiest_place *lowest = NULL;
    for (uint32_t i = 0; i < busiest->shown_count; i++) {
        struct busiest_place *place = &busiest->shown[i];
        if (now_us < place->kept_until_us) continue;
        if (!lowest || is_lower(place->score, lowest->score, now_us)) lowest = place;
    }
    if (!lowest) return NULL;
    uint64_t events = events_at(lowest->score, now_us);
    bool is_idle = events == 0 && now_us >= lowest->score.at_us + IDLE_US;
    return is_idle || score.events >= 2 * events + MARGIN_EVENTS ? lowest : NULL;
}

static uint32_t longest_hidden(const struct busiest *busiest) {
    uint32_t found = BUSIEST_MEMBERS;
    for (uint32_t i = 0; i < BUSIEST_MEMBERS; i++) {
        if (!atomic_load(&busiest->family->members[i].hidden)) continue;
        if (found == BUSIEST_MEMBERS || busiest->hidden_us[i] < busiest->hidden_us[found])
            found = i;
    }
    ASSERT_CMP(found, <, BUSIEST_MEMBERS);
    return found;
}

/* The subject's earlier member, or else one that counts from zero. */
static uint32_t member_for(struct busiest *busiest, uint64_t id) {
    struct metric *members = busiest->family->members;
    for (uint32_t i = 0; i < busiest->used_count; i++)
        if (atomic_load(&members[i].label_value) == id) return i;
    uint32_t index =
        busiest->used_count < BUSIEST_MEMBERS ? busiest->used_count++ : longest_hidden(busiest);
    for (uint32_t i = 0; i < METRIC_HISTOGRAM_BUCKETS; i++)
        atomic_store(&members[index].buckets[i], 0);
    atomic_store(&members[index].value, 0);
    atomic_store(&members[index].label_value, id);
    return index;
}

/* NULL: it gets none. */
static struct busiest_place *give_place(struct busiest *busiest, uint64_t id,
                                        struct busiest_score score) {
    struct metric *members = busiest->family->members;
    struct busiest_place *place = NULL;
    if (busiest->shown_count < BUSIEST_SHOWN) {
        place = &busiest->shown[busiest->shown_count++];
    } else {
        place = place_to_take(busiest, score);
        if (!place) return NULL;
        atomic_store(&members[place->member].hidden, true);
        busiest->hidden_us[place->member] = score.at_us;
        place->kept_until_us = score.at_us + KEPT_US;
    }
    place->id = id;
    place->member = member_for(busiest, id);
    atomic_store(&members[place->member].hidden, false);
    return place;
}

static struct metric *offer(struct busiest *busiest, uint64_t id, struct busiest_score score) {
    ASSERT_CMP(id, >, 0);
    ASSERT_CMP(busiest->family->count, ==, BUSIEST_MEMBERS);
    mutex_lock(&busiest->lock);
    struct busiest_place *place = place_of(busiest, id);
    if (!place) place = give_place(busiest, id, score);
    if (place) place->score = score;
    struct metric *member = place ? &busiest->family->members[place->member] : NULL;
    mutex_unlock(&busiest->lock);
    return member;
}

/* A subject may record in a hidden member until its next offer, which is long before the reuse. */
struct metric *busiest_member(struct busiest *busiest, uint64_t id, struct busiest_subject *subject,
                              uint64_t now_us) {
    struct busiest_score *score = &subject->score;
    if (now_us - score->at_us < OFFER_PERIOD_US && score->events < 2 * subject->offered_events)
        return subject->member;
    uint64_t fresh_events = score->events - subject->offered_events;
    score->events = subject->offered_events;
    *score = (struct busiest_score){events_at(*score, now_us) + fresh_events, now_us};
    subject->offered_events = score->events;
    subject->member = offer(busiest, id, *score);
    return subject->member;
}
