/* A router's estimate of a node's latency, and the two limits that follow from it (queue.h).
 *
 * The estimate is the mean latency of a period, and the *base*: the latency without a queue. Each
 * limit has the samples of its own requests. Mixed, a flood of quick reads would hide a queue of
 * prewrites.
 *
 * - The *permits* aim at the base plus ADMISSION_QUEUE_US, so distance alone does not shrink them.
 *   A group pays for each of its ranges, whatever its size. So wide ones may take longer, and grow,
 *   the more writes wait here. That also makes writes wait about equally long at all routers.
 *   They fall below `permits_min` only if the node does not answer so many within
 *   ADMISSION_DELAY_US_MAX. So its queue does not grow with the number of routers.
 * - The *share* aims at the base plus a quarter. A flood hides the base, so the share first
 *   *descends* for as long as that shortens the latency. */
#ifndef FLOTILLA_ROUTER_ADMISSION_WINDOW_H
#define FLOTILLA_ROUTER_ADMISSION_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

#define ADMISSION_QUEUE_US 50000U
#define ADMISSION_DELAY_US_MAX 500000U /* the life of a lock */
#define ADMISSION_PERMITS_LEAST 8U
#define ADMISSION_GROUP_US_PER_PART 3000U
#define ADMISSION_GROUP_US_MAX 180000U
/* After so long without a congestion signal, the share grows whatever the latency. */
#define ADMISSION_CALM_US 2000000U

/* A descent ends when it has reached the smallest share, or when two steps have gained nothing. */
struct admission_descent {
    enum { DESCENT_OVER, DESCENT_STEPPING, DESCENT_CONFIRMING } phase;
    uint64_t share_before, latency_before_us; /* the last step, or the two that are in doubt */
    bool has_shrunk;                          /* the smallest share has not undone the last step */
    uint64_t shrunk_us;                       /* when a step last shrank the share */
    uint64_t repeat_us;                       /* a long base is tested again from then on */
};

struct admission_latency {
    uint64_t mean_us;                     /* of the last period */
    uint64_t base_us;                     /* 0: not known */
    uint64_t since_us, total_us, answers; /* the period under way */
};

struct admission_window {
    /* ---- the permits ---- */
    struct admission_latency prewrites;
    uint32_t permits, permits_min, permits_taken;
    uint32_t permits_peak; /* in this period, */
    uint64_t least_us;     /* and its quickest prewrite */
    uint64_t group_us;     /* what its prewrites may take longer, in all */
    uint64_t answered_us;  /* when the last one was answered */
    uint64_t distance_us;  /* the quickest prewrite ever; the base may include others' load */
    bool has_slow_disk;    /* so the node has said; fewer prewrites would be no quicker */
    /* ---- the share of work that each throttled tenant may have open ---- */
    struct admission_latency throttled;
    uint64_t share;
    bool share_was_full;   /* in this period */
    uint64_t throttled_us; /* when a throttled tenant was last active; 0: never */
    uint64_t confirmed_us; /* when the latency last agreed with the base */
    struct admission_descent descent;
};

/* What the queue knows of a throttled tenant's request. */
struct admission_sample {
    uint64_t opened_us, now_us;
    uint64_t share_min;
    uint64_t signal_age_us;
};

void admission_window_init(struct admission_window *window, uint32_t permits_min, uint64_t now_us);
void admission_window_take(struct admission_window *window, uint64_t now_us); /* a permit */
/* Before a prewrite is noted: its group has so many parts, and so many writes wait for permits. */
void admission_window_note_group(struct admission_window *window, uint32_t parts, uint32_t waiting);
/* `latency_us` leaves out any wait for a lock, so that of a prewrite which met one is no base. */
void admission_window_note_prewrite(struct admission_window *window, uint64_t latency_us,
                                    bool met_lock, uint64_t now_us);
/* Another router has committed a write that had a permit. A quick one adds a permit, up to
 * `permits_min`, since a router that forwards all its writes hears of no prewrite. */
void admission_window_note_forwarded(struct admission_window *window, uint64_t latency_us);
/* A throttled tenant asks for room. Unless one has of late, the share descends from its work. */
void admission_window_throttle(struct admission_window *window, uint64_t open_work,
                               uint64_t latency_us, const struct admission_sample *sample);
void admission_window_note_throttled(struct admission_window *window,
                                     const struct admission_sample *sample);
/* Whether the share descends, and will be taken back unless that shortens the latency. */
bool admission_window_is_on_trial(const struct admission_window *window);

#endif
