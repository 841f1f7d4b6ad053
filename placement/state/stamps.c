#include "placement/state/stamps.h"

#include "base/assert.h"
#include "base/control/settings.h"
#include "base/numbers.h"

struct slice placement_stamped_setting(uint32_t idx) {
    static const char *const names[PLACEMENT_STAMPED_SETTINGS] = {"retention", "request-window",
                                                                  SETTING_SAFEGUARDS};
    ASSERT_CMP(idx, <, PLACEMENT_STAMPED_SETTINGS);
    return slice_from_text(names[idx]);
}

/* A restore and a standby take their settings from a backup. */
static bool may_set(const struct placement_command *command, struct slice name) {
    if (command->kind == PLACEMENT_CONTROL) return command->control.request.backup.len > 0;
    return command->kind == PLACEMENT_SETTING_SET && slice_equal(command->setting.key, name);
}

bool placement_stamps_follow(struct placement_stamps *stamps,
                             const struct placement_command *command, uint64_t bound_ts) {
    const uint64_t stamp = max_u64(placement_stamps_highest(stamps) + 1, bound_ts);
    for (uint32_t i = 0; i < PLACEMENT_STAMPED_SETTINGS; i++)
        if (may_set(command, placement_stamped_setting(i))) stamps->settings[i] = stamp;
    if (command->kind == PLACEMENT_CONTROL && command->control.request.op == CONTROL_DROP)
        stamps->drop = stamp;
    return placement_stamps_highest(stamps) == stamp;
}

uint64_t placement_stamps_highest(const struct placement_stamps *stamps) {
    uint64_t highest = stamps->drop;
    for (uint32_t i = 0; i < PLACEMENT_STAMPED_SETTINGS; i++)
        highest = max_u64(highest, stamps->settings[i]);
    return highest;
}

void placement_stamps_encode(struct buf *out, const struct placement_stamps *stamps) {
    for (uint32_t i = 0; i < PLACEMENT_STAMPED_SETTINGS; i++)
        encode_varint(out, stamps->settings[i]);
    encode_varint(out, stamps->drop);
}

struct placement_stamps placement_stamps_decode(struct decoder *in) {
    struct placement_stamps stamps = {0};
    for (uint32_t i = 0; i < PLACEMENT_STAMPED_SETTINGS; i++)
        stamps.settings[i] = decode_varint(in);
    stamps.drop = decode_varint(in);
    return stamps;
}
