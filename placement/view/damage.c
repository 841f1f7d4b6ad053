#include "placement/view/damage.h"

#include <inttypes.h>

#include "base/log.h"
#include "placement/report/admin_print.h"

/* The version of ranges from which they compare their replicas (range/store.h). */
#define COMPARING_RANGE_VERSION 5u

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

void placement_damage_print(const struct placement_status *status, struct buf *out) {
    const struct placement_damage *damage = &status->damage;
    if (status->range_version < COMPARING_RANGE_VERSION) {
        buf_printf(out, "replicas are not compared in the background before `flotilla admin "
                        "upgrade finalize`\n");
        return;
    }
    buf_printf(out, "replicas compared in %u of %u ranges", damage->compared, status->range_count);
    if (damage->compared > 0)
        buf_printf(out, ", at most %" PRIu64 " s ago", (damage->oldest_ms_ago + 999) / 1000);
    if (damage->damaged > 0) buf_printf(out, "; DAMAGED %u", damage->damaged);
    buf_printf(out, "\n");
}

void placement_damage_add_json(const struct placement_damage *damage, cJSON *object) {
    json_add_u64(object, "ranges_damaged", damage->damaged);
    json_add_u64(object, "ranges_never_compared", damage->never_compared);
    placement_add_known(object, "oldest_comparison_ms_ago",
                        damage->compared > 0 ? damage->oldest_ms_ago : UINT64_MAX);
    cJSON *list = json_add_array(object, "damaged");
    for (uint32_t i = 0; i < damage->damaged && i < PLACEMENT_DAMAGED_NAMED_MAX; i++) {
        cJSON *range = json_add_object(list, NULL);
        json_add_u64(range, "range", damage->named[i].range_id);
        json_add_u64(range, "unreadable_node", damage->named[i].unreadable_node);
        json_add_u64(range, "since_ms_ago", damage->named[i].since_ms_ago);
    }
}
