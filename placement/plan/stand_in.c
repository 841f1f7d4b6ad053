/* What answers for a planner while another thread runs its round. */
#include "placement/plan/planner.h"

static struct buf copy_key(const struct plan_operator *original) {
    return buf_from_slice(slice_from_buf(&original->key));
}

struct planner *planner_stand_in(const struct planner *planner) {
    struct planner *copy = planner_new(planner->next_operator_id);
    copy->now_ms = planner->now_ms;
    for (uint32_t i = 0; i < planner->entry_count; i++) {
        struct plan_operator original = planner->entries[i]->operator_;
        original.key = copy_key(&original);
        plan_operators_keep(copy, &original);
    }
    copy->ended_total = planner->ended_total;
    for (uint32_t i = 0; i < PLAN_ENDED_MAX && i < planner->ended_total; i++) {
        copy->ended[i] = planner->ended[i];
        copy->ended[i].operator_.key = copy_key(&planner->ended[i].operator_);
    }
    memcpy(copy->problems, planner->problems, sizeof(copy->problems));
    copy->problem_count = planner->problem_count;
    copy->problem_total = planner->problem_total;
    memcpy(copy->isolated, planner->isolated, sizeof(copy->isolated));
    copy->isolated_stamp = planner->isolated_stamp;
    return copy;
}

static void end_likewise(struct planner *planner, struct plan_entry *entry,
                         const struct planner *stand_in) {
    const struct plan_ended *ended;
    uint64_t cursor = 0;
    while ((ended = planner_ended(stand_in, &cursor)))
        if (ended->operator_.operator_id == entry->operator_.operator_id) break;
    if (ended)
        plan_operators_end(planner, entry, ended->end, ended->why);
    else
        plan_operators_end(planner, entry, PLAN_REFUSED, "it was refused or cancelled");
}

uint32_t planner_resume(struct planner *planner, struct planner *stand_in,
                        plan_may_start_fn *may_start, void *ctx) {
    uint32_t withdrawn = 0;
    for (uint32_t i = planner->entry_count; i-- > 0;) {
        struct plan_entry *entry = planner->entries[i];
        uint64_t operator_id = entry->operator_.operator_id;
        if (operator_id < stand_in->next_operator_id) {
            if (!plan_operators_find(stand_in, operator_id)) end_likewise(planner, entry, stand_in);
        } else if (!may_start(ctx, &entry->operator_)) {
            buf_done(&entry->operator_.key);
            plan_operators_remove(planner, entry);
            withdrawn++;
        }
    }
    planner_free(stand_in);
    return withdrawn;
}
