/* Taking a cluster from below CLUSTER_VERSION_OLDEST to that version (docs/upgrading.md).
 *
 * Members replay their logs by the rules of the version that each entry had (state/versions.h). A
 * new leader then logs a FINALIZE, and serves only once that is applied. A new cluster begins in
 * the same way.
 *
 * This needs only a majority of the members, and no node: a dead one could not be removed from a
 * cluster that does not serve. The old servers were stopped before (server/cold_upgrade.c). An old
 * node that still runs has to register again (service/heartbeat.c), and is then refused. */
#include <inttypes.h>

#include "placement/driver/internal.h"
#include "placement/report/upgrade.h"
#include "placement/service/service.h"

bool placement_driver_migrate(struct placement_driver *driver) {
    static const struct placement_command finalize = {.kind = PLACEMENT_FINALIZE,
                                                      .cluster_version = CLUSTER_VERSION_OLDEST};
    if (driver->state.range_version >= CLUSTER_VERSION_OLDEST) return true;
    if (driver->migration_term == raft_term(driver->raft)) return false;
    /* Dropped: the next turn tries again. */
    if (placement_driver_propose(driver, &finalize, NULL) != STATUS_OK) return false;
    driver->migration_term = raft_term(driver->raft);
    if (driver->state.cluster_id)
        log_info("placement_migrating", "member=%" PRIu64 " from_version=%u to_version=%u",
                 driver->config.member_id, driver->state.range_version, CLUSTER_VERSION_OLDEST);
    return false;
}

void placement_driver_note_old_leader(struct placement_driver *driver, uint64_t term,
                                      const struct placement_command *command) {
    const bool is_of_present_leader = raft_leader(driver->raft) && term == raft_term(driver->raft);
    if (is_of_present_leader && command->kind != PLACEMENT_RELOCATE &&
        driver->state.range_version < CLUSTER_VERSION_OLDEST)
        driver->has_old_leader = true;
}

bool placement_driver_has_old_leader(const struct placement_driver *driver) {
    return driver->has_old_leader;
}
