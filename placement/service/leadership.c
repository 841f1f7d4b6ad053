#include <inttypes.h>

#include "base/assert.h"
#include "placement/service/service.h"

void placement_driver_set_now(struct placement_driver *driver, uint64_t now_us) {
    ASSERT_CMP(now_us, >=, driver->now_us);
    driver->now_us = now_us;
    raft_set_now(driver->raft, now_us);
}

bool placement_driver_may_answer(const struct placement_driver *driver) {
    uint64_t index;
    return driver->serving_term && raft_role(driver->raft) == RAFT_LEADER &&
           raft_term(driver->raft) == driver->serving_term && raft_lease_read(driver->raft, &index);
}

bool placement_driver_is_current(struct placement_driver *driver, uint64_t now_us) {
    placement_driver_set_now(driver, now_us);
    return placement_driver_may_answer(driver);
}

enum status placement_driver_propose(struct placement_driver *driver,
                                     const struct placement_command *command,
                                     struct raft_log_id *ret_id) {
    buf_clear(&driver->scratch);
    placement_command_encode(&driver->scratch, command);
    ASSERT_CMP(driver->scratch.len, <=, PLACEMENT_COMMAND_BYTES_MAX);
    struct payload *payload = payload_copy(slice_from_buf(&driver->scratch));
    enum status status = raft_propose(driver->raft, payload, ret_id);
    payload_unref(payload);
    return status;
}

enum status placement_driver_propose_setting(struct placement_driver *driver, struct slice key,
                                             struct slice value) {
    struct placement_command command = {.kind = PLACEMENT_SETTING_SET};
    command.setting.key = key;
    command.setting.value = value;
    return placement_driver_propose(driver, &command, NULL);
}

struct slice placement_driver_leader_address(const struct placement_driver *driver) {
    return placement_driver_member_address(driver, raft_leader(driver->raft));
}

struct slice placement_driver_not_leader_text(struct placement_driver *driver) {
    uint64_t leader = raft_leader(driver->raft);
    struct slice address = placement_driver_leader_address(driver);
    buf_clear(&driver->text);
    if (leader && leader != driver->config.member_id)
        buf_printf(&driver->text,
                   "placement member %" PRIu64 " is not the leader, member %" PRIu64 " is%s%.*s",
                   driver->config.member_id, leader, address.len > 0 ? ", at " : "",
                   (int)address.len, (const char *)address.data);
    else if (leader)
        buf_printf(&driver->text,
                   "placement member %" PRIu64
                   " has only just become the leader, or has lost contact with the other members",
                   driver->config.member_id);
    else
        buf_printf(&driver->text, "placement member %" PRIu64 " knows no leader",
                   driver->config.member_id);
    return slice_from_buf(&driver->text);
}
