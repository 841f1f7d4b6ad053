#include "layers/backup/agent/hold.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/control/backup_note.h"
#include "base/numbers.h"

struct backup_hold_name backup_hold_name(const struct backup_catalog *catalog) {
    struct backup_hold_name name;
    (void)snprintf(name.text, sizeof name.text, "backup/%016" PRIx64,
                   catalog->backup_id); /* fits */
    return name;
}

const struct history_hold *backup_hold_find(const struct backup_catalog *catalog,
                                            const struct control_reply *list) {
    const struct backup_hold_name name = backup_hold_name(catalog);
    for (uint32_t i = 0; i < list->hold_count; i++)
        if (slice_equal(list->holds[i].name, slice_from_text(name.text))) return &list->holds[i];
    return NULL;
}

bool backup_hold_knows(const struct history_hold *hold, const struct backup_catalog *catalog) {
    return backup_note_decode(hold->note).ts >= catalog->newest_ts;
}

struct control_request backup_hold_break(const struct history_hold *hold, uint64_t now_ts) {
    return (struct control_request){
        .op = CONTROL_RELEASE,
        .hold = {.name = hold->name, .generation = hold->generation, .ts = now_ts}};
}

/* A run that is complete releases its hold at or below the note of its last manifest. */
bool backup_hold_is_broken(const struct history_hold *hold) {
    if (!hold || hold->state != HISTORY_HOLD_RELEASED) return false;
    return hold->ts > backup_note_decode(hold->note).ts;
}

uint64_t backup_hold_continuable_ts(const struct backup_catalog *catalog,
                                    const struct control_reply *list) {
    const struct history_hold *hold = backup_hold_find(catalog, list);
    if (!hold || !backup_hold_knows(hold, catalog)) return UINT64_MAX;
    return max_u64(hold->ts, list->facts.permitted_ts);
}

bool backup_hold_would_cover(const struct backup_catalog *catalog, const struct control_reply *list,
                             uint64_t ts) {
    uint64_t lowest_ts = min_u64(ts, backup_hold_continuable_ts(catalog, list));
    struct backup_chains chains = backup_catalog_chains(catalog, ts);
    bool covers = ts <= list->facts.now_ts;
    for (size_t i = 0; i < chains.count; i++)
        covers &= chains.items[i].base_ts > 0 && chains.items[i].reach_ts >= lowest_ts;
    backup_chains_done(&chains);
    return covers;
}
