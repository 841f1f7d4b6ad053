/* What the ranges' comparisons of their replicas have found, for status and the log. The findings
 * are replicated by the ranges themselves (range/compare/compare.h), and come with their
 * heartbeats.
 */
#ifndef FLOTILLA_PLACEMENT_DAMAGE_H
#define FLOTILLA_PLACEMENT_DAMAGE_H

#include "placement/messages.h"

/* Counts one range. `now_ms` is the time that timestamps are made of. */
void placement_damage_count(struct placement_damage *damage, uint64_t range_id,
                            const struct placement_compared *compared, uint64_t now_ms);
/* UINT64_MAX: `at_ms` is 0, which means never. */
uint64_t placement_damage_ms_ago(uint64_t at_ms, uint64_t now_ms);
/* Replaces `known`, and logs when damage comes or goes. */
void placement_damage_learn(struct placement_compared *known, uint64_t range_id,
                            const struct placement_compared *reported);

#endif
