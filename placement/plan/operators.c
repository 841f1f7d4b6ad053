/* The operators under way, and the last ones that ended. */
#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "placement/plan/planner.h"
#include "placement/plan/view.h"

const char *plan_scheduler_name(enum plan_scheduler scheduler) {
    static const char *const names[PLAN_SCHEDULERS] = {
        [PLAN_BY_HAND] = "by-hand",
        [PLAN_REPAIR] = "repair",
        [PLAN_RULES] = "rules",
        [PLAN_DRAIN] = "drain",
        [PLAN_BALANCE_LEADERS] = "balance-leaders",
        [PLAN_BALANCE_REPLICAS] = "balance-replicas",
        [PLAN_HOT] = "hot",
        [PLAN_MERGE] = "merge",
        [PLAN_COLOCATE] = "colocate",
        [PLAN_PEERS] = "peers",
    };
    return scheduler < PLAN_SCHEDULERS ? names[scheduler] : "unknown";
}

const char *plan_end_name(enum plan_end end) {
    static const char *const names[] = {
        [PLAN_FINISHED] = "finished",   [PLAN_LATE] = "late",
        [PLAN_POINTLESS] = "pointless", [PLAN_REFUSED] = "refused",
        [PLAN_CANCELLED] = "cancelled",
    };
    return end <= PLAN_CANCELLED ? names[end] : "unknown";
}

struct plan_entry *plan_operators_of(const struct planner *planner, uint64_t range_id) {
    return (struct plan_entry *)idmap_get(&planner->by_range, range_id);
}

uint32_t plan_operators_next_leader(const struct planner *planner, const struct plan_view *view,
                                    uint32_t range) {
    const struct plan_range *row = &view->ranges[range];
    const struct plan_operator *operator_ = planner_operator(planner, row->range_id);
    if (!operator_ || operator_->steps[operator_->step_count - 1].kind != PLAN_STEP_LEAD)
        return row->leader;
    return plan_node_index(view, operator_->steps[operator_->step_count - 1].to);
}

/* The first entry whose id is not below `operator_id`; entry_count: none. */
static uint32_t lower_bound(const struct planner *planner, uint64_t operator_id) {
    uint32_t low = 0, high = planner->entry_count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (planner->entries[middle]->operator_.operator_id < operator_id)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct plan_entry *plan_operators_find(const struct planner *planner, uint64_t operator_id) {
    uint32_t at = lower_bound(planner, operator_id);
    if (at == planner->entry_count) return NULL;
    struct plan_entry *entry = planner->entries[at];
    return entry->operator_.operator_id == operator_id ? entry : NULL;
}

struct plan_entry *plan_operators_keep(struct planner *planner,
                                       const struct plan_operator *operator_) {
    ASSERT(!plan_operators_of(planner, operator_->range_id));
    ASSERT_CMP(operator_->step_count, >, 0);
    ASSERT_CMP(operator_->step_count, <=, PLAN_STEPS_MAX);
    struct plan_entry *entry = MEMORY_NEW(struct plan_entry);
    entry->operator_ = *operator_;
    entry->range = PLAN_NOWHERE;
    idmap_put(&planner->by_range, &entry->by_range, operator_->range_id);
    MEMORY_RESERVE(planner->entries, planner->entry_cap, planner->entry_count + 1);
    planner->entries[planner->entry_count++] = entry;
    return entry;
}

struct plan_entry *plan_operators_add(struct planner *planner,
                                      const struct plan_operator *operator_) {
    struct plan_entry *entry = plan_operators_keep(planner, operator_);
    entry->operator_.operator_id = planner->next_operator_id++;
    entry->operator_.began_ms = entry->operator_.step_began_ms = planner->now_ms;
    return entry;
}

/* What failed is not tried again at once; what has left does not come back at once, but to a node
 * that was lost: it would stand empty for an hour. A person's mistake holds no scheduler up. */
static void remember(struct planner *planner, const struct plan_operator *ended, enum plan_end end,
                     const char *why) {
    bool urgent = ended->scheduler == PLAN_REPAIR || ended->scheduler == PLAN_DRAIN;
    if ((end == PLAN_LATE || end == PLAN_REFUSED) && ended->scheduler != PLAN_BY_HAND)
        plan_memory_failed(&planner->memory, ended, planner->now_ms, urgent, why);
    else if (end == PLAN_FINISHED)
        plan_memory_succeeded(&planner->memory, ended->range_id);
    bool upsets =
        urgent || ended->scheduler == PLAN_RULES || ended->began_ms < planner->memory.shape_ms;
    if (upsets && ended->steps[0].kind == PLAN_STEP_MOVE)
        planner->memory.upset_ms = planner->now_ms;
    if (ended->scheduler == PLAN_REPAIR) return;
    for (uint32_t i = 0; i < ended->step_count && i <= ended->at; i++)
        if (ended->steps[i].kind == PLAN_STEP_MOVE && ended->steps[i].from)
            plan_memory_leaves(&planner->memory, ended->range_id, ended->steps[i].from,
                               planner->now_ms);
}

void plan_operators_end(struct planner *planner, struct plan_entry *entry, enum plan_end end,
                        const char *why) {
    remember(planner, &entry->operator_, end, why);
    struct plan_ended *ended = &planner->ended[planner->ended_total++ % PLAN_ENDED_MAX];
    buf_done(&ended->operator_.key);
    *ended = (struct plan_ended){.number = planner->ended_total,
                                 .operator_ = entry->operator_,
                                 .end = end,
                                 .ended_ms = planner->now_ms};
    (void)snprintf(ended->why, sizeof(ended->why), "%s", why);
    plan_operators_remove(planner, entry);
}

void plan_operators_remove(struct planner *planner, struct plan_entry *entry) {
    uint32_t at = lower_bound(planner, entry->operator_.operator_id);
    ASSERT(planner->entries[at] == entry);
    planner->entry_count--;
    memmove(&planner->entries[at], &planner->entries[at + 1],
            (planner->entry_count - at) * sizeof(planner->entries[0]));
    (void)idmap_remove(&planner->by_range, entry->operator_.range_id);
    memory_free(entry);
}

void plan_operators_done(struct planner *planner) {
    for (uint32_t i = 0; i < planner->entry_count; i++) {
        buf_done(&planner->entries[i]->operator_.key);
        memory_free(planner->entries[i]);
    }
    memory_free(planner->entries);
    for (uint32_t i = 0; i < PLAN_ENDED_MAX; i++)
        buf_done(&planner->ended[i].operator_.key);
    idmap_done(&planner->by_range);
}

/* ---- what others may ask ---- */

const struct plan_operator *planner_operator(const struct planner *planner, uint64_t range_id) {
    const struct plan_entry *entry = plan_operators_of(planner, range_id);
    return entry ? &entry->operator_ : NULL;
}

const struct plan_operator *planner_next(const struct planner *planner, uint64_t *cursor) {
    uint32_t at = lower_bound(planner, *cursor + 1);
    if (at == planner->entry_count) return NULL;
    *cursor = planner->entries[at]->operator_.operator_id;
    return &planner->entries[at]->operator_;
}

uint32_t planner_operator_count(const struct planner *planner) {
    return planner->entry_count;
}

const struct plan_ended *planner_ended(const struct planner *planner, uint64_t *cursor) {
    if (*cursor >= planner->ended_total || *cursor >= PLAN_ENDED_MAX) return NULL;
    ++*cursor;
    return &planner->ended[(planner->ended_total - *cursor) % PLAN_ENDED_MAX];
}

enum status planner_end(struct planner *planner, uint64_t operator_id, enum plan_end end,
                        struct slice why) {
    struct plan_entry *entry = plan_operators_find(planner, operator_id);
    if (!entry) return STATUS_NOT_FOUND;
    char text[PLAN_REASON_BYTES_MAX];
    (void)snprintf(text, sizeof(text), "%.*s", (int)why.len, (const char *)why.data);
    plan_operators_end(planner, entry, end, text);
    return STATUS_OK;
}
