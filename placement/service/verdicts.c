/* Hands the verdicts on unfit nodes (plan/fitness.h) from one leader of placement to the next. A
 * new leader could not reach them in time by itself: symptoms have to last, and some of them fade
 * once the node leads nothing. They are kept in a setting that is not for people:
 *
 *   (node id ":" enum plan_ailment), both decimal, comma-separated
 *
 * It holds as many as fit, some thirty. A full disk is no part of it, since the node says that. */
#include <inttypes.h>
#include <stdlib.h>

#include "placement/service/service.h"

#define ITEM_BYTES_MAX 24U

static void inherit(struct placement_driver *driver, uint64_t node_id, enum plan_ailment ailment) {
    struct placement_unfit *unfit = &driver->view.unfit;
    if (!placement_state_node(&driver->state, node_id)) return;
    struct plan_fitness *fitness = &placement_view_node(&driver->view, node_id)->fitness;
    fitness->condemned = ailment;
    fitness->acquit_ms = PLAN_ACQUIT_MS;
    /* Heartbeats are answered before the first judgement. */
    if (unfit->count < PLACEMENT_UNFIT_MAX) unfit->node_ids[unfit->count++] = node_id;
}

void placement_driver_inherit_verdicts(struct placement_driver *driver) {
    struct slice rest = placement_options_get(&driver->state.options, PLACEMENT_VERDICTS_KEY);
    struct buf item = {0};
    while (rest.len > 0) {
        buf_assign(&item, slice_next_item(&rest));
        char *end;
        const uint64_t node_id = strtoull(buf_text(&item), &end, 10);
        const uint64_t ailment = *end == ':' ? strtoull(end + 1, NULL, 10) : PLAN_FIT;
        if (ailment > PLAN_FULL && ailment < PLAN_AILMENTS)
            inherit(driver, node_id, (enum plan_ailment)ailment);
    }
    buf_done(&item);
}

void placement_driver_record_verdicts(struct placement_driver *driver) {
    if (!feature_is_on(FEATURE_KEPT_VERDICTS, driver->state.range_version)) return;
    const struct plan_view *view = &driver->planning.survey.view;
    struct buf value = {0};
    for (uint32_t i = 0; i < view->node_count; i++) {
        const struct plan_node *node = &view->nodes[i];
        if (node->ailment <= PLAN_FULL) continue;
        if (value.len + ITEM_BYTES_MAX > PLACEMENT_SETTING_BYTES_MAX) break;
        buf_printf(&value, "%s%" PRIu64 ":%d", value.len > 0 ? "," : "", node->node_id,
                   (int)node->ailment);
    }
    const struct slice recorded =
        placement_options_get(&driver->state.options, PLACEMENT_VERDICTS_KEY);
    /* If it is dropped, the next round proposes it again. */
    if (!slice_equal(recorded, slice_from_buf(&value)))
        (void)placement_driver_propose_setting(driver, PLACEMENT_VERDICTS_KEY,
                                               slice_from_buf(&value));
    buf_done(&value);
}
