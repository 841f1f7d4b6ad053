/* How far an upgrade has come: the answer to `flotilla admin upgrade`.
 *
 * JSON, one object:
 *   finalized (no process understands more than the cluster uses), ready (finalizing would
 * succeed), cluster_version, newest_version (that any process understands), members, nodes: [{id,
 * name, address, program (null: not known), newest_version, heard}], standby_behind (a cluster's
 * id, or null), routers_know (every live router that is not old uses the cluster version), routers
 * (those that are old, or have yet to learn that version): [{kind, address (null: it has none),
 * connection, user (or null), program (or null), old}] */
#ifndef FLOTILLA_PLACEMENT_UPGRADE_H
#define FLOTILLA_PLACEMENT_UPGRADE_H

#include "base/json.h"
#include "placement/state/cluster_version.h"
#include "placement/view/routers.h"

/* As the `key` of a request to finalize: the consent to old routers, which is also its flag. */
#define PLACEMENT_ALLOW_OLD_ROUTERS "allow-old-routers"
/* As that `key`: listen for routers even if no old one has been heard, and answer BUSY meanwhile.
 * Released callers give no key, and may not ask twice. */
#define PLACEMENT_LISTEN_FOR_ROUTERS "listen-for-routers"

struct placement_upgrade_process {
    bool member; /* of placement; else a node */
    uint64_t id;
    struct slice name, address;
    struct placement_program program; /* cluster version 0: it has not said */
    bool heard;                       /* by the leading member, just now */
};

struct placement_upgrade {
    uint32_t cluster_version;
    uint32_t newest_version; /* of the program that judges */
    uint32_t count;
    const struct placement_upgrade_process *processes; /* borrowed */
    uint64_t standby_behind; /* the id of a live standby that cannot follow the target; or 0 */
    bool may_have_standby;   /* a continuous backup runs, and does not tell of its standbys */
    uint32_t router_count;
    const struct placement_router *routers; /* borrowed; the live ones */
    bool may_lack_routers;                  /* the leading member is too new to have heard all */
};

struct placement_driver;

/* As far as this member has applied the log. */
uint32_t placement_driver_cluster_version(const struct placement_driver *driver);
/* Another member serves the cluster below CLUSTER_VERSION_OLDEST. This one must stop, because it
 * would migrate the running cluster if it came to lead. */
bool placement_driver_has_old_leader(const struct placement_driver *driver);

/* The version that finalizing leads to: the newest that any process understands. */
uint32_t placement_upgrade_target(const struct placement_upgrade *upgrade);
/* Whether a process is older than the target, or unheard. Then `out` gets their names and the way
 * out. */
bool placement_upgrade_refuses(const struct placement_upgrade *upgrade, struct buf *out);
/* The same for routers that are old. */
bool placement_upgrade_refuses_routers(const struct placement_upgrade *upgrade, struct buf *out);
bool placement_upgrade_has_old_router(const struct placement_upgrade *upgrade);
/* Appends what to do about `standby_behind`. */
void placement_upgrade_explain_standby(const struct placement_upgrade *upgrade, struct buf *out);
void placement_upgrade_print(const struct placement_upgrade *upgrade, struct buf *lines);
void placement_upgrade_add_json(const struct placement_upgrade *upgrade, cJSON *object);

#endif
