/* The leading member's view of an upgrade, and its decision to finalize. */
#include "base/control/backup_note.h"
#include "placement/driver/internal.h"
#include "placement/report/status_print.h"
#include "placement/report/upgrade.h"
#include "placement/service/service.h"
#include "raft/membership/configuration.h"
#include "raft/membership/id_set.h"

/* Members answer several heartbeats within this time, even behind a slow sync. */
#define MEMBER_HEARD_US 1000000u
/* A request to finalize that began to wait so long ago was given up. */
#define GIVEN_UP_US 30000000U

static const struct placement_command finalize = {.kind = PLACEMENT_FINALIZE,
                                                  .cluster_version = CLUSTER_VERSION_NEWEST};

uint32_t placement_driver_cluster_version(const struct placement_driver *driver) {
    return driver->state.range_version;
}

static struct placement_upgrade_process member_process(struct placement_driver *driver,
                                                       uint64_t member_id) {
    const struct placement_member *record = placement_member_of(&driver->state.members, member_id);
    const struct placement_heard_clock *clock = placement_driver_member_clock(driver, member_id);
    struct placement_upgrade_process process = {
        .member = true,
        .id = member_id,
        .heard = clock && driver->now_us - clock->heard_us < MEMBER_HEARD_US,
    };
    if (record) {
        process.name = slice_from_text(record->name);
        process.address = slice_from_text(record->address);
        if (record->command_version)
            process.program.cluster_version = PLACEMENT_CLUSTER_VERSION_OF(record->command_version);
    }
    if (member_id == driver->config.member_id) {
        process.program.cluster_version = CLUSTER_VERSION_NEWEST;
        process.heard = true;
    }
    return process;
}

/* The two sites never talk, so the agents pass on what they find at their targets. */
static void survey_standbys(struct placement_upgrade *upgrade,
                            const struct placement_holds *holds) {
    const uint32_t target = placement_upgrade_target(upgrade);
    if (upgrade->cluster_version == target) return;
    for (uint32_t i = 0; i < holds->count; i++) {
        const struct history_hold *hold = &holds->items[i];
        const struct backup_note note = backup_note_decode(hold->note);
        if (hold->kind != HISTORY_HOLD_CONTINUOUS_BACKUP ||
            placement_holds_age_ms(holds, note.ts) > BACKUP_STANDBY_SILENCE_MS + note.pause_ms)
            continue;
        if (note.followed_version >= target) continue;
        if (note.standby_id)
            upgrade->standby_behind = note.standby_id;
        else
            upgrade->may_have_standby = true;
    }
}

/* The result borrows from the driver until its next answer. */
static struct placement_upgrade survey_upgrade(struct placement_driver *driver) {
    struct placement_status status;
    struct raft_id_set members;
    placement_driver_status(driver, driver->now_us, &status);
    raft_conf_state_members(&driver->conf, &members);
    for (uint32_t i = 0; i < driver->state.members.count; i++)
        if (!raft_id_set_add(&members, driver->state.members.items[i].member_id)) break;
    struct placement_upgrade_process *processes = ARENA_NEW_ARRAY(
        &driver->answer, struct placement_upgrade_process, members.count + status.node_count);
    uint32_t count = 0;
    for (uint32_t i = 0; i < members.count; i++)
        processes[count++] = member_process(driver, members.ids[i]);
    for (uint32_t i = 0; i < status.node_count; i++) {
        const struct placement_node_status *node = &status.nodes[i];
        processes[count++] = (struct placement_upgrade_process){
            .id = node->node_id,
            .name = node->name,
            .address = node->address,
            .program = {node->version, node->range_version},
            .heard = node->alive,
        };
    }
    struct placement_upgrade upgrade = {.cluster_version = status.range_version,
                                        .newest_version = CLUSTER_VERSION_NEWEST,
                                        .count = count,
                                        .processes = processes};
    const struct placement_holds holds = placement_status_holds(&status);
    survey_standbys(&upgrade, &holds);
    struct placement_view *view = &driver->view;
    placement_routers_forget_silent(&view->routers, driver->now_us);
    upgrade.router_count = view->routers.count;
    upgrade.routers = view->routers.items;
    upgrade.may_lack_routers = driver->now_us - view->began_us < PLACEMENT_ROUTER_SILENCE_US;
    return upgrade;
}

void placement_answer_upgrade(struct placement_driver *driver, struct placement_answer *answer) {
    const struct placement_upgrade upgrade = survey_upgrade(driver);
    placement_upgrade_print(&upgrade, answer->lines);
    placement_upgrade_add_json(&upgrade, answer->json);
}

static bool some_process_starts(const struct placement_driver *driver) {
    return driver->waiter_count > 0 || driver->membership.join_count > 0;
}

static bool is_listening(const struct placement_driver *driver) {
    const uint64_t asked_us = driver->view.routers.asked_us;
    return asked_us && driver->now_us - asked_us < PLACEMENT_ROUTER_SILENCE_US;
}

static enum status ask_for_patience(struct placement_driver *driver) {
    buf_printf(&driver->text, "placement listens for old routers for %u seconds; ask again",
               PLACEMENT_ROUTER_SILENCE_US / 1000000);
    return STATUS_BUSY;
}

static bool must_listen(const struct placement_admin_request *request,
                        const struct placement_upgrade *upgrade) {
    if (slice_equal(request->key, SLICE_LITERAL(PLACEMENT_LISTEN_FOR_ROUTERS))) return true;
    return upgrade->may_lack_routers || placement_upgrade_has_old_router(upgrade);
}

/* Routers are judged by their polls after the request. So one that has just stopped does not count,
 * and neither one that has just started nor one that has yet to find this leader is missed. */
static enum status check_routers(struct placement_driver *driver,
                                 const struct placement_upgrade *upgrade) {
    uint64_t *asked_us = &driver->view.routers.asked_us;
    if (*asked_us == 0 || driver->now_us - *asked_us >= GIVEN_UP_US) {
        *asked_us = driver->now_us;
        return ask_for_patience(driver);
    }
    *asked_us = 0;
    return placement_upgrade_refuses_routers(upgrade, &driver->text) ? STATUS_INVALID : STATUS_OK;
}

enum status placement_driver_prepare_finalize(struct placement_driver *driver,
                                              const struct placement_admin_request *request,
                                              struct placement_command *ret_command) {
    const bool checks_routers =
        !slice_equal(request->key, SLICE_LITERAL(PLACEMENT_ALLOW_OLD_ROUTERS));
    if (checks_routers && is_listening(driver)) return ask_for_patience(driver);
    const struct placement_upgrade upgrade = survey_upgrade(driver);
    if (upgrade.cluster_version == placement_upgrade_target(&upgrade)) return STATUS_EXISTS;
    if (placement_upgrade_refuses(&upgrade, &driver->text)) return STATUS_INVALID;
    if (upgrade.standby_behind && !request->force) {
        placement_upgrade_explain_standby(&upgrade, &driver->text);
        return STATUS_INVALID;
    }
    if (some_process_starts(driver)) {
        buf_printf(&driver->text, "a node or a placement member is starting; ask again");
        return STATUS_BUSY;
    }
    if (checks_routers && must_listen(request, &upgrade)) {
        const enum status status = check_routers(driver, &upgrade);
        if (status != STATUS_OK) return status;
    }
    *ret_command = finalize;
    return STATUS_OK;
}

/* Silence does not count here: nothing is written yet, and whoever comes back older is refused. */
static bool has_older_program(const struct placement_state *state) {
    for (uint32_t i = 0; i < state->members.count; i++)
        if (state->members.items[i].command_version < PLACEMENT_COMMAND_VERSION) return true;
    for (uint32_t i = 0; i < state->node_count; i++) {
        const struct placement_node *node = &state->nodes[i];
        if (node->state != PLACEMENT_NODE_GONE &&
            placement_node_program(node).cluster_version < CLUSTER_VERSION_NEWEST)
            return true;
    }
    return false;
}

bool placement_driver_finalize_before_birth(struct placement_driver *driver) {
    if (driver->state.range_version >= CLUSTER_VERSION_NEWEST || has_older_program(&driver->state))
        return true;
    return !some_process_starts(driver) &&
           placement_driver_propose(driver, &finalize, NULL) == STATUS_OK;
}
