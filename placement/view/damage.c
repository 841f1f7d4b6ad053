#include "placement/view/damage.h"

#include <inttypes.h>

#include "base/log.h"

uint64_t placement_damage_ms_ago(uint64_t at_ms, uint64_t now_ms) {
    if (at_ms == 0) return UINT64_MAX;
    return now_ms > at_ms ? now_ms - at_ms : 0;
}

void placement_damage_count(struct placement_damage *damage, uint64_t range_id,
                            const struct placement_compared *compared, uint64_t now_ms) {
    if (compared->at_ms == 0) {
        damage->never_compared++;
    } else {
        uint64_t ms_ago = placement_damage_ms_ago(compared->at_ms, now_ms);
        damage->compared++;
        if (ms_ago > damage->oldest_ms_ago) damage->oldest_ms_ago = ms_ago;
    }
    if (compared->damaged_ms == 0) return;
    if (damage->damaged < PLACEMENT_DAMAGED_NAMED_MAX)
        damage->named[damage->damaged] = (struct placement_damaged_range){
            .range_id = range_id,
            .unreadable_node = compared->unreadable_node,
            .since_ms_ago = placement_damage_ms_ago(compared->damaged_ms, now_ms),
        };
    damage->damaged++;
}

void placement_damage_learn(struct placement_compared *known, uint64_t range_id,
                            const struct placement_compared *reported) {
    if (reported->damaged_ms != 0 && known->damaged_ms == 0)
        log_error("placement_range_damaged",
                  "range=%" PRIu64 " unreadable_node=%" PRIu64
                  " advice=\"run flotilla admin check --range %" PRIu64 "\"",
                  range_id, reported->unreadable_node, range_id);
    else if (reported->damaged_ms == 0 && known->damaged_ms != 0)
        log_info("placement_range_whole", "range=%" PRIu64, range_id);
    *known = *reported;
}
