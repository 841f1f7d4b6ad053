/* Which schedulers are paused, and until when. The setting `paused` stores both, so that one entry
 * of the log changes them together:
 *
 *   "none", "all", or (name ["@" end]), comma-separated
 *
 * An end is Unix time in milliseconds, in decimal, and is written from cluster version 9 on. A
 * pause holds until the leader takes it out of the setting, so readers need no clock. */
#ifndef FLOTILLA_PLACEMENT_STATE_PAUSES_H
#define FLOTILLA_PLACEMENT_STATE_PAUSES_H

#include "placement/plan/plan.h"

#define PLACEMENT_PAUSED_KEY SLICE_LITERAL("paused")
#define PLACEMENT_ALL_SCHEDULERS (((1U << PLAN_SCHEDULERS) - 1) & ~(1U << PLAN_BY_HAND))
/* A request names schedulers and a duration as "repair,hot 30m". A placement that knows no
 * durations refuses such a name, whereas it would take an unknown value for "resume". */
#define PLACEMENT_PAUSE_SEPARATOR ' '

struct placement_pauses {
    uint32_t schedulers;                /* a bit for each enum plan_scheduler */
    uint64_t until_ms[PLAN_SCHEDULERS]; /* 0: the pause has no end, or there is none */
};

/* "all", "none", or names of schedulers, comma-separated. */
bool placement_parse_schedulers(struct slice text, uint32_t *ret_paused);
/* As placement_parse_schedulers reads it. */
void placement_schedulers_print(uint32_t paused, struct buf *out);

/* Reads up to the first item that it does not understand. `fallback` holds for an empty value. */
struct placement_pauses placement_pauses_decode(struct slice value, uint32_t fallback);
void placement_pauses_encode(const struct placement_pauses *pauses, struct buf *out);
/* Replaces whatever pause these schedulers had. */
void placement_pauses_add(struct placement_pauses *pauses, uint32_t schedulers, uint64_t until_ms);
void placement_pauses_remove(struct placement_pauses *pauses, uint32_t schedulers);

/* Appends " for another 90 s", or nothing if the pause has no end. */
void placement_pause_say_rest(uint64_t until_ms, uint64_t now_ms, struct buf *text);

#endif
