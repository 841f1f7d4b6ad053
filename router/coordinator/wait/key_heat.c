/* A slot belongs to one key. Other keys that fall on it wear its count down, and take it over at
 * zero, so a hot key keeps its slot (the majority vote of Boyer and Moore). */
#include "router/coordinator/wait/key_heat.h"

#include "base/codec.h"

uint32_t router_key_heat_note(struct router_key_heat *heat, struct slice key) {
    if (++heat->notes == ROUTER_KEY_HEAT_SLOTS) {
        heat->notes = 0;
        for (uint32_t i = 0; i < ROUTER_KEY_HEAT_SLOTS; i++)
            heat->slots[i].count /= 2;
    }
    uint64_t hash = checksum64(key);
    struct router_key_heat_slot *slot = &heat->slots[hash % ROUTER_KEY_HEAT_SLOTS];
    if (slot->count == 0) slot->tag = (uint32_t)(hash >> 32);
    if (slot->tag == hash >> 32) return ++slot->count;
    slot->count--;
    return 0;
}

uint32_t router_key_heat_of(const struct router_key_heat *heat, struct slice key) {
    uint64_t hash = checksum64(key);
    const struct router_key_heat_slot *slot = &heat->slots[hash % ROUTER_KEY_HEAT_SLOTS];
    return slot->tag == hash >> 32 ? slot->count : 0;
}
