#include "base/log.h"
#include "placement/service/service.h"

struct placement_pauses placement_driver_pauses(const struct placement_driver *driver) {
    return placement_pauses_decode(
        placement_options_get(&driver->state.options, PLACEMENT_PAUSED_KEY),
        driver->config.settings.paused);
}

/* What this leader has proposed before is applied before, or neither is. */
struct placement_pauses placement_driver_proposed_pauses(const struct placement_driver *driver) {
    const struct placement_admin_waits *waits = &driver->admin_waits;
    const bool is_pending = waits->paused_id.term == driver->serving_term &&
                            waits->paused_id.index > driver->applied.index;
    return is_pending ? waits->pauses : placement_driver_pauses(driver);
}

void placement_driver_note_pauses(struct placement_driver *driver,
                                  const struct placement_command *command, struct raft_log_id id) {
    if (command->kind != PLACEMENT_SETTING_SET ||
        !slice_equal(command->setting.key, PLACEMENT_PAUSED_KEY))
        return;
    driver->admin_waits.paused_id = id;
    driver->admin_waits.pauses =
        placement_pauses_decode(command->setting.value, driver->config.settings.paused);
}

void placement_driver_end_pauses(struct placement_driver *driver) {
    struct placement_pauses pauses = placement_driver_proposed_pauses(driver);
    uint32_t over = 0;
    for (uint32_t i = 0; i < PLAN_SCHEDULERS; i++)
        if (pauses.until_ms[i] != 0 && pauses.until_ms[i] <= placement_driver_wall_ms(driver))
            over |= 1U << i;
    if (over == 0) return;
    placement_pauses_remove(&pauses, over);
    struct buf value = {0};
    placement_pauses_encode(&pauses, &value);
    struct placement_command command = {.kind = PLACEMENT_SETTING_SET};
    command.setting.key = PLACEMENT_PAUSED_KEY;
    command.setting.value = slice_from_buf(&value);
    struct raft_log_id id;
    /* If it is dropped, the next round proposes it again. */
    if (placement_driver_propose(driver, &command, &id) == STATUS_OK) {
        placement_driver_note_pauses(driver, &command, id);
        log_info("placement_pause_ended", "still_paused=%s", buf_text(&value));
    }
    buf_done(&value);
}
