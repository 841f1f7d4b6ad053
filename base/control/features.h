/* What each cluster version enables (docs/upgrading.md). A process writes a new format, or sends
 * a new request, only when every server of the cluster understands it, and always will.
 *
 * To add a feature, give it a row. To add a version, raise CLUSTER_VERSION_NEWEST. Rows go when
 * CLUSTER_VERSION_OLDEST reaches them. What then still reads stored logs has frozen numbers, in
 * txn/rules.h and placement/state/versions.h. */
#ifndef FLOTILLA_BASE_CONTROL_FEATURES_H
#define FLOTILLA_BASE_CONTROL_FEATURES_H

#include "base/slice.h"
#include "base/status.h"

#define CLUSTER_VERSION_UNKNOWN 0U /* a process has not heard from placement since its start */
#define CLUSTER_VERSION_FIRST 1U
#define CLUSTER_VERSION_AUTOMATIC 4U /* the last that needs no `admin upgrade finalize` */
#define CLUSTER_VERSION_OLDEST 10U   /* placement migrates an older cluster before it serves */
#define CLUSTER_VERSION_NEWEST 11U

/* What a command or a router says of a cluster below CLUSTER_VERSION_OLDEST. */
#define CLUSTER_TOO_OLD                                                           \
    "the cluster is too old for this program: upgrade its servers, and finalize " \
    "(docs/upgrading.md)"

/* Enumerator, first cluster version, and what a refusal calls it. */
#define FEATURES(X)                                                                  \
    X(INTERVAL_CLAIMS, 11, "locked scans that wait for each other")                  \
    X(LEDGER_BARS, 11, "lasting bars on the ledgers of recovered ranges")            \
    X(ODD_REPLICAS, 11, "comparisons that name the replica that differs")            \
    X(RETIRED_NODES, 11, "refusals of the certificates of removed nodes")            \
    X(COMPARED_OPERATIONS, 11, "records that hold a repeat to its first operations") \
    X(HELD_SNAPSHOTS, 11, "held snapshots")                                          \
    X(BATCH_PARTS, 11, "batch gets and short scans without a timestamp")             \
    X(KEPT_SPLITS, 11, "splits that are kept for a stated time")                     \
    X(KEPT_VERDICTS, 11, "verdicts on unfit nodes that outlast placement's leader")  \
    X(CLEARS, 11, "clears and loads of spans")                                       \
    X(DEADLINES, 11, "kept and absolute deadlines, and counters that expire")        \
    X(TURNS, 11, "turns of transactions")

#define FEATURE_ENUMERATOR(name, version, what) FEATURE_##name,
enum feature { FEATURES(FEATURE_ENUMERATOR) };

#define FEATURE_VERSION(name, version, what) version,
static inline uint32_t feature_version(enum feature feature) {
    static const uint8_t versions[] = {FEATURES(FEATURE_VERSION)};
    return versions[feature];
}

/* For code that can do without the feature: it is off while the version is unknown. */
static inline bool feature_is_on(enum feature feature, uint32_t cluster_version) {
    return cluster_version >= feature_version(feature);
}

/* For a request that needs the feature. UNAVAILABLE: the version is not known yet, so the caller
 * tries again. UNSUPPORTED: the cluster lacks it. Both append a sentence to `error`. */
enum status feature_check(enum feature feature, uint32_t cluster_version,
                          struct buf *error) MUST_CHECK;

#endif
