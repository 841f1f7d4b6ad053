/* Series for the busiest of many subjects, such as ranges, out of one family of histograms.
 *
 * 1. At most BUSIEST_SHOWN members are shown. While there is room, each subject gets one.
 * 2. A subject's score is its number of events, halved every minute. It takes the place of the
 *    lowest score only if it is clearly busier, or if that subject has long been idle. It then
 * keeps the place for a minute at least. So subjects with similar loads do not take turns.
 * 3. A member that loses its place keeps its counts, and continues from them if its subject
 * returns. It is reused only after Prometheus has taken the series for ended.
 *
 * Threads: any, but a subject belongs to one at a time. Times are of one steady clock. */
#ifndef FLOTILLA_BASE_TELEMETRY_BUSIEST_H
#define FLOTILLA_BASE_TELEMETRY_BUSIEST_H

#include <pthread.h>

#include "base/telemetry/metrics.h"

#define BUSIEST_SHOWN 64U
#define BUSIEST_MEMBERS 512U /* of the family */

struct busiest_score {
    uint64_t events;
    uint64_t at_us; /* when they were last halved, or found not to be due */
};

/* Zeroed at first. */
struct busiest_subject {
    struct busiest_score score; /* the owner adds to its events */
    uint64_t offered_events;    /* when it last asked for a place */
    struct metric *member;      /* as of then; NULL: none */
};

/* Static, with the first two fields set. The lock guards the rest. */
struct busiest {
    struct metric_family *family;
    pthread_mutex_t lock;
    uint32_t shown_count, used_count;
    struct busiest_place {
        uint64_t id;
        uint32_t member; /* its index in the family */
        struct busiest_score score;
        uint64_t kept_until_us;
    } shown[BUSIEST_SHOWN];
    uint64_t hidden_us[BUSIEST_MEMBERS]; /* since when, for each member that is hidden */
};

/* The member in which to record the subject's latest events, now; NULL: it has none. `id` is its
 * positive label. This takes the lock about once a second, and whenever the score has doubled. */
struct metric *busiest_member(struct busiest *busiest, uint64_t id, struct busiest_subject *subject,
                              uint64_t now_us);

#endif
