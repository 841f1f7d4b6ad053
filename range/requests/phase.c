/* Which requests a node serves in each phase of its cluster (base/control/role.h).
 *
 *   closed or demoted  Only backups, imports, operators, and the steps that end locks. Routers
 *                      retry the rest until their deadlines.
 *   an open standby    Snapshot reads, increments and operators. The rest is refused for good. */
#include <inttypes.h>
#include <stdio.h>

#include "range/requests/requests.h"

#define STANDBY_TEXT                                                                          \
    "the cluster is a standby, and serves only reads; use its primary, or, if that is lost, " \
    "`flotilla standby promote`"

struct range_phase_text range_phase_closed_text(const struct range_store *store) {
    static const char *const texts[] = {
        [CLUSTER_PRIMARY] =
            ("the cluster is being restored; it opens when `flotilla restore` has finished, or "
             "`flotilla standby follow` has a whole copy"),
        [CLUSTER_STANDBY] =
            "the cluster is being promoted; it opens when `flotilla standby promote` has finished",
        [CLUSTER_DEMOTED] =
            "the cluster has switched over to its standby; use that once it is promoted"};
    const enum cluster_role role = range_store_role(store);
    const uint64_t successor = atomic_load(&store->successor);
    struct range_phase_text why;
    if (role == CLUSTER_DEMOTED && successor)
        (void)snprintf(why.text, sizeof why.text,
                       "the cluster has switched over to its standby, cluster %016" PRIx64
                       "; use that one",
                       successor);
    else
        (void)snprintf(why.text, sizeof why.text, "%s", texts[role]);
    return why;
}

static bool is_of_clients(const struct range_store *store, const struct range_request *request) {
    const enum range_request_kind kind = request->kind;
    if (range_store_restoring(store) && (kind == RANGE_MERGE || kind == RANGE_WATCH)) return true;
    return kind == RANGE_GET || kind == RANGE_SCAN || kind == RANGE_RENEW ||
           (kind == RANGE_WATCH && !request->watch->exports);
}

/* Even a step that ends locks would take a timestamp, and so void the increment under way. */
static bool suits_standby(const struct range_store *store, const struct range_request *request) {
    const enum range_request_kind kind = request->kind;
    if (kind == RANGE_GET && request->claim) return false;
    if (kind == RANGE_GET || kind == RANGE_SCAN) return request->read_mode == RANGE_READ_AT;
    if (kind == RANGE_EXPORT) return range_store_restoring(store); /* for a forced promotion */
    return kind != RANGE_WRITE && kind != RANGE_WATCH && kind != RANGE_RENEW;
}

bool range_phase_admits(struct range_worker *worker, struct range_client *client,
                        const struct range_request *request) {
    const struct range_store *store = worker->store;
    if (range_store_takes_writes(store)) return true;
    const bool is_standby = range_store_role(store) == CLUSTER_STANDBY;
    const bool is_open_standby = is_standby && !range_store_restoring(store);
    if ((!is_standby || suits_standby(store, request)) &&
        (is_open_standby || !is_of_clients(store, request)))
        return true;
    if (is_open_standby)
        range_refuse_invalid(worker, client, request->call_id, REASON_STANDBY,
                             SLICE_LITERAL(STANDBY_TEXT));
    else
        range_refuse_text(worker, client, request->call_id, RANGE_REPLY_UNAVAILABLE,
                          slice_from_text(range_phase_closed_text(store).text));
    return false;
}
