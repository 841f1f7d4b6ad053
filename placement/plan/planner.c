/* A round: what is under way is judged, then the schedulers are asked in turn. */
#include "placement/plan/planner.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "placement/plan/schedulers.h"
#include "placement/plan/step.h"

/* The setting operator-timeout is for copying or reading so much. */
#define OPERATOR_BYTES (UINT64_C(512) << 20)

struct planner *planner_new(uint64_t first_operator_id) {
    ASSERT_CMP(first_operator_id, >, 0);
    struct planner *planner = MEMORY_NEW(struct planner);
    planner->next_operator_id = first_operator_id;
    return planner;
}

void planner_free(struct planner *planner) {
    if (!planner) return;
    plan_operators_done(planner);
    plan_memory_done(&planner->memory);
    plan_heats_done(&planner->heats);
    memory_free(planner);
}

/* ---- what is under way ---- */

static void locate(struct planner *planner, const struct plan_view *view) {
    for (uint32_t i = 0; i < planner->entry_count; i++)
        planner->entries[i]->range = PLAN_NOWHERE;
    if (planner->entry_count == 0) return;
    for (uint32_t i = 0; i < view->range_count; i++) {
        struct plan_entry *entry = plan_operators_of(planner, view->ranges[i].range_id);
        if (entry) entry->range = i;
    }
}

/* Damage may be found while a scheduler's operator is under way. It must not go on to remove what
 * may be the only whole replica, or to let a suspect one lead. */
static bool meets_damage(const struct plan_view *view, const struct plan_entry *entry) {
    const struct plan_operator *operator_ = &entry->operator_;
    if (operator_->scheduler == PLAN_BY_HAND) return false;
    const enum plan_step_kind kind = operator_->steps[operator_->at].kind;
    if (operator_->scheduler != PLAN_MERGE)
        return view->ranges[entry->range].damaged &&
               (kind == PLAN_STEP_MOVE || kind == PLAN_STEP_LEAD);
    uint32_t first = entry->range > 0 ? entry->range - 1 : 0;
    for (uint32_t i = first; i <= entry->range + 1 && i < view->range_count; i++) {
        const struct plan_range *row = &view->ranges[i];
        if (row->damaged && (i == entry->range || row->range_id == operator_->neighbour_range_id))
            return true;
    }
    return false;
}

/* A person may ask for a boundary while a scheduler prepares to merge it away. */
static bool meets_kept_split(const struct plan_view *view, const struct plan_entry *entry) {
    if (entry->operator_.scheduler != PLAN_MERGE) return false;
    uint32_t right = entry->range;
    if (right + 1 < view->range_count &&
        view->ranges[right + 1].range_id == entry->operator_.neighbour_range_id)
        right++;
    return view->ranges[right].split_kept;
}

/* A copy that is given up begins anew, so a large range gets time in proportion. */
static uint64_t allowed_ms(const struct plan_view *view, const struct plan_entry *entry) {
    const struct plan_operator *operator_ = &entry->operator_;
    uint64_t portions = 0;
    for (uint32_t i = 0; i < operator_->step_count; i++) {
        const struct plan_step *step = &operator_->steps[i];
        if ((step->kind == PLAN_STEP_MOVE && step->to) || step->kind == PLAN_STEP_SPLIT)
            portions += view->ranges[entry->range].bytes / OPERATOR_BYTES;
    }
    return view->settings.operator_ms * min_u64(1 + portions, UINT16_MAX);
}

/* Goes on with the next step, or ends the operator. True: it has ended. */
static bool judge(struct planner *planner, const struct plan_view *view, struct plan_entry *entry) {
    struct plan_operator *operator_ = &entry->operator_;
    char why[PLAN_REASON_BYTES_MAX] = "";
    if (entry->range == PLAN_NOWHERE) {
        if (!view->complete) return false;
        plan_operators_end(planner, entry, PLAN_POINTLESS, "the range no longer exists");
        return true;
    }
    enum plan_verdict verdict;
    while ((verdict = plan_step_judge(view, operator_, entry->range, why)) == PLAN_STEP_REACHED) {
        if (operator_->at + 1 == operator_->step_count) {
            plan_operators_end(planner, entry, PLAN_FINISHED, "");
            return true;
        }
        operator_->at++;
        operator_->step_began_ms = view->now_ms;
        operator_->span_version = view->ranges[entry->range].span_version;
    }
    if (verdict == PLAN_STEP_POINTLESS) {
        plan_operators_end(planner, entry, PLAN_POINTLESS, why);
        return true;
    }
    if (meets_damage(view, entry)) {
        plan_operators_end(planner, entry, PLAN_POINTLESS,
                           "a range is damaged: see `flotilla admin check`");
        return true;
    }
    if (meets_kept_split(view, entry)) {
        plan_operators_end(planner, entry, PLAN_POINTLESS, "an administrator keeps the split");
        return true;
    }
    uint64_t limit_ms = allowed_ms(view, entry);
    if (view->now_ms - operator_->began_ms < limit_ms) return false;
    (void)snprintf(why, sizeof(why),
                   "step %" PRIu32 " of %" PRIu32 " did not finish in %" PRIu64 " s",
                   operator_->at + 1, operator_->step_count, limit_ms / 1000);
    plan_operators_end(planner, entry, PLAN_LATE, why);
    return true;
}

void planner_round(struct planner *planner, const struct plan_view *view) {
    ASSERT_CMP(view->now_ms, >=, planner->now_ms);
    ASSERT_CMP(view->rule_count, >, 0);
    if (planner->rounds++ == 0) planner->first_round_ms = view->now_ms;
    planner->now_ms = view->now_ms;
    planner->problem_count = planner->problem_total = 0;
    planner->isolated_stamp = 0;
    plan_memory_sweep(&planner->memory, view->now_ms);
    locate(planner, view);
    for (uint32_t i = 0; i < planner->entry_count;)
        if (!judge(planner, view, planner->entries[i])) i++;
    if (!view->complete) {
        plan_problem(planner, 0, 0, "nothing is planned until every live node has reported");
        return;
    }
    struct plan_round round;
    plan_round_begin(&round, planner, view);
    plan_judge_loss(&round);
    plan_repair(&round);
    plan_drain(&round);
    plan_rules(&round);
    plan_isolate(&round);
    plan_merge(&round);
    plan_consolidate(&round);
    plan_colocate(&round);
    plan_balance_leaders(&round);
    plan_relieve(&round);
    plan_hot(&round);
    plan_balance_replicas(&round);
    plan_few_peers(&round);
    plan_round_end(&round);
}

/* ---- a person's operators ---- */

static enum status refuse(struct buf *error, enum status status, const char *text) {
    buf_assign(error, slice_from_text(text));
    return status;
}

enum status planner_add(struct planner *planner, const struct plan_view *view, uint64_t range_id,
                        const struct plan_step *steps, uint32_t step_count, struct slice key,
                        bool force, struct buf *error, uint64_t *ret_operator_id) {
    uint32_t range = 0;
    while (range < view->range_count && view->ranges[range].range_id != range_id)
        range++;
    if (range == view->range_count) return refuse(error, STATUS_INVALID, "there is no such range");
    if (step_count == 0 || step_count > PLAN_STEPS_MAX)
        return refuse(error, STATUS_INVALID, "an operator must have 1 to 12 steps");
    struct plan_operator operator_ = {
        .range_id = range_id,
        .scheduler = PLAN_BY_HAND,
        .step_count = step_count,
        .span_version = view->ranges[range].span_version,
        .force = force,
    };
    for (uint32_t i = 0; i < step_count; i++) {
        operator_.steps[i] = steps[i];
        if ((steps[i].to && plan_node_index(view, steps[i].to) == PLAN_NOWHERE) ||
            (steps[i].from && plan_node_index(view, steps[i].from) == PLAN_NOWHERE))
            return refuse(error, STATUS_INVALID, "there is no such node");
        if (steps[i].kind != PLAN_STEP_MERGE) continue;
        if (range + 1 == view->range_count)
            return refuse(error, STATUS_INVALID, "the last range has no right neighbour");
        operator_.neighbour_range_id = view->ranges[range + 1].range_id;
    }
    struct plan_entry *earlier = plan_operators_of(planner, range_id);
    if (earlier && earlier->operator_.scheduler == PLAN_BY_HAND)
        return refuse(error, STATUS_EXISTS, "another manually requested operator is under way");
    if (step_count == 1 && steps[0].kind == PLAN_STEP_MERGE) {
        const char *why = plan_merge_align(view, range, &operator_);
        if (why) return refuse(error, STATUS_INVALID, why);
    }
    if (earlier)
        plan_operators_end(planner, earlier, PLAN_CANCELLED, "replaced by a manual request");
    (void)snprintf(operator_.reason, sizeof(operator_.reason), "requested manually");
    operator_.key = buf_from_slice(key);
    *ret_operator_id = plan_operators_add(planner, &operator_)->operator_.operator_id;
    return STATUS_OK;
}

void planner_check(const struct planner *planner) {
    ASSERT_CMP(planner->by_range.count, ==, planner->entry_count);
    for (uint32_t i = 0; i < planner->entry_count; i++) {
        const struct plan_operator *operator_ = &planner->entries[i]->operator_;
        ASSERT(plan_operators_of(planner, operator_->range_id) == planner->entries[i]);
        ASSERT_CMP(operator_->at, <, operator_->step_count);
        ASSERT_CMP(operator_->operator_id, <, planner->next_operator_id);
        if (i > 0)
            ASSERT_CMP(planner->entries[i - 1]->operator_.operator_id, <, operator_->operator_id);
    }
}
