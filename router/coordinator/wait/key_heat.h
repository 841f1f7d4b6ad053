/* How often this router's writes have lately named a key: an estimate in fixed memory, which may be
 * too low. It only chooses batch queues and wait queues, and decides nothing. Private to
 * router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_KEY_HEAT_H
#define FLOTILLA_ROUTER_COORDINATOR_KEY_HEAT_H

#include "base/slice.h"

#define ROUTER_KEY_HEAT_SLOTS 1024U

/* Zeroed at first. */
struct router_key_heat {
    uint32_t notes; /* since all counts were halved */
    struct router_key_heat_slot {
        uint32_t tag, count;
    } slots[ROUTER_KEY_HEAT_SLOTS];
};

/* Counts one more use, and returns the key's heat. */
uint32_t router_key_heat_note(struct router_key_heat *heat, struct slice key);
uint32_t router_key_heat_of(const struct router_key_heat *heat, struct slice key);

#endif
