/* Noting the certificates that nodes present (placement/state/certificates.h). */
#include "placement/state/certificates.h"

#include "placement/service/service.h"

void placement_driver_note_certificate(struct placement_driver *driver,
                                       const struct placement_uuid *uuid, struct slice certified,
                                       int64_t issued_s) {
    if (!feature_is_on(FEATURE_RETIRED_NODES, driver->state.range_version)) return;
    if (certified.len == 0 || placement_parse_node_id(certified)) return;
    const struct placement_command command = {
        .kind = PLACEMENT_CERTIFICATE,
        .certificate = {.uuid = *uuid, .issued_s = issued_s > 0 ? (uint64_t)issued_s : 1}};
    const struct placement_node *node = placement_state_node_by_uuid(&driver->state, uuid);
    if (node && node->certified_s >= command.certificate.issued_s) return;
    /* Dropped: the node's next heartbeat tries again. */
    (void)!placement_driver_propose(driver, &command, NULL);
}

bool placement_driver_retired(const struct placement_driver *driver, uint64_t *version,
                              struct retired_nodes *retired) {
    const uint64_t current = driver->state.book_version + driver->state.range_version;
    if (*version == current) return false;
    *version = current;
    retired_nodes_done(retired);
    placement_state_retired(&driver->state, retired);
    return true;
}
