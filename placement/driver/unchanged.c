/* A serving leader has applied the entries of all earlier terms, and each change that it has
 * proposed has a wait until it is applied. So without such a wait, the state is what the request's
 * entry will find. */
#include "placement/driver/unchanged.h"

#include "placement/driver.h"
#include "placement/state/fingerprint.h"
#include "placement/state/settings.h"

static uint64_t fingerprint_of_rule(const struct placement_state *state, struct slice start) {
    const struct placement_rule *rule = placement_options_rule(&state->options, start);
    return placement_fingerprint_rule(rule && slice_equal(rule->start, start) ? rule : NULL);
}

static uint64_t fingerprint_of_labels(const struct placement_state *state, struct slice name) {
    const struct placement_node *node = placement_state_find_node(state, name);
    return node ? placement_fingerprint_text(slice_from_buf(&node->labels)) : 0;
}

/* 0: the request has no such subject. */
static uint64_t fingerprint_of(const struct placement_state *state,
                               const struct placement_admin_request *request) {
    if (request->what == PLACEMENT_ADMIN_RULE_SET)
        return fingerprint_of_rule(state, request->rule.start);
    if (request->what == PLACEMENT_ADMIN_RULE_WITHIN)
        return placement_fingerprint_rule(
            placement_options_rule(&state->options, request->rule.start));
    if (request->what == PLACEMENT_ADMIN_NODE_SET)
        return fingerprint_of_labels(state, request->node);
    if (request->what == PLACEMENT_ADMIN_SETTING_SET)
        return placement_fingerprint_text(placement_settings_stored(&state->options, request->key));
    if (request->what == PLACEMENT_ADMIN_ACCESS_CHANGE)
        return placement_fingerprint_limits(access_limits_of(state->policy, request->access.user));
    return 0;
}

static enum placement_admin_what kind_of(enum placement_admin_what what) {
    return what == PLACEMENT_ADMIN_RULE_WITHIN ? PLACEMENT_ADMIN_RULE_SET : what;
}

static bool is_under_way(const struct placement_admin_waits *waits,
                         enum placement_admin_what what) {
    for (uint32_t i = 0; i < waits->count; i++)
        if (kind_of(waits->items[i].what) == kind_of(what)) return true;
    return false;
}

enum status placement_driver_check_unchanged(struct placement_driver *driver,
                                             const struct placement_admin_request *request) {
    if (request->if_unchanged == 0) return STATUS_OK;
    if (is_under_way(&driver->admin_waits, request->what)) {
        buf_printf(&driver->text, "another change of this kind is under way: try again");
        return STATUS_BUSY;
    }
    if (fingerprint_of(&driver->state, request) == request->if_unchanged) return STATUS_OK;
    buf_printf(&driver->text, "another command has changed it meanwhile: try again");
    return STATUS_EXISTS;
}
