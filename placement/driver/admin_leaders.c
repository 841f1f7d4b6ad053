/* Requests that steer leaders: the isolation of a prefix, and the weight of a node. */
#include <ctype.h>

#include "placement/driver/internal.h"

#define WEIGHT_DECIMALS_MAX 3U

enum status placement_driver_prepare_isolation(struct placement_driver *driver,
                                               const struct placement_admin_request *request,
                                               struct placement_command *ret_command) {
    if (!placement_isolation_is_valid(request->start)) {
        buf_printf(&driver->text, "a prefix has 1 to %u bytes, and not all of them may be 0xff",
                   PLACEMENT_KEY_BYTES_MAX);
        return STATUS_INVALID;
    }
    *ret_command = (struct placement_command){
        .kind = PLACEMENT_ISOLATE,
        .isolation = {.prefix = request->start,
                      .is_isolated = request->what == PLACEMENT_ADMIN_ISOLATE}};
    return STATUS_OK;
}

/* Digits with at most one point. 0: it is no such number, or is out of bounds. */
static uint32_t parse_millis(struct slice text) {
    uint64_t millis = 0;
    uint32_t decimals = 0;
    bool has_point = false;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '.' && !has_point) {
            has_point = true;
            continue;
        }
        if (!isdigit(text.data[i]) || millis > PLACEMENT_WEIGHT_MILLIS_MAX) return 0;
        millis = (millis * 10) + (uint64_t)(text.data[i] - '0');
        decimals += has_point;
    }
    if (decimals > WEIGHT_DECIMALS_MAX) return 0;
    for (; decimals < WEIGHT_DECIMALS_MAX; decimals++)
        millis *= 10;
    if (millis < PLACEMENT_WEIGHT_MILLIS_MIN || millis > PLACEMENT_WEIGHT_MILLIS_MAX) return 0;
    return (uint32_t)millis;
}

enum status placement_driver_prepare_weight(struct placement_driver *driver,
                                            const struct placement_admin_request *request,
                                            struct placement_command *ret_command) {
    const struct placement_node *node = placement_state_find_node(&driver->state, request->node);
    const uint32_t millis = parse_millis(request->value);
    if (!node) {
        buf_printf(&driver->text,
                   "there is no node %.*s: `flotilla admin nodes` lists names, addresses and ids",
                   (int)request->node.len, (const char *)request->node.data);
        return STATUS_NOT_FOUND;
    }
    if (millis == 0 && !slice_equal(request->value, SLICE_LITERAL("auto"))) {
        buf_printf(&driver->text,
                   "a weight is a number from 0.01 to 100 with up to three decimals, or auto; to "
                   "have a node lead nothing, use `flotilla admin node drain`");
        return STATUS_INVALID;
    }
    *ret_command = (struct placement_command){.kind = PLACEMENT_NODE_SET,
                                              .node = {.node_id = node->node_id,
                                                       .field = PLACEMENT_NODE_WEIGHT,
                                                       .weight_millis = millis}};
    return STATUS_OK;
}
