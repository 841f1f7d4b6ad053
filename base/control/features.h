/* What each cluster version enables (docs/upgrading.md). A process writes a new format, or sends
 * a new request, only when every server of the cluster understands it, and always will.
 *
 * Nothing else compares a cluster version with a number. To add a feature, give it a row. To add a
 * version, raise CLUSTER_VERSION_NEWEST. */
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
#define FEATURES(X)                                                                        \
    X(PLAIN_WRITES, 1, "writes within one range")                                          \
    X(SPLITS, 2, "splits and merges")                                                      \
    X(SAFE_POINTS, 2, "safe points")                                                       \
    X(TRANSACTIONS, 3, "escrows and writes across ranges")                                 \
    X(ATTEMPTS, 4, "interactive and very large transactions")                              \
    X(HEARTBEATS, 4, "heartbeats of transactions")                                         \
    X(WORK_BUDGETS, 4, "limits on the work of a command")                                  \
    X(MAINTENANCE, 4, "consistency checks and unsafe recoveries")                          \
    X(BACKUPS, 5, "backups, restores and feeds")                                           \
    X(LEASES, 5, "leases, holds and etcd's calls")                                         \
    X(SHARED_STEPS, 5, "batches of writes, early steps and batched heartbeats")            \
    X(PLAIN_MARKS, 5, "marks of plain writes")                                             \
    X(RECORD_EXPIRY, 5, "windows of request ids")                                          \
    X(CLOSED_TIMESTAMPS, 5, "closed timestamps")                                           \
    X(FOLLOWER_READS, 5, "follower reads")                                                 \
    X(COMPARISONS, 5, "comparisons of replicas in the background")                         \
    X(SHARED_LOGS, 5, "logs that ranges share")                                            \
    X(SPLITS_IN_GROUPS, 5, "splits inside a group of keys")                                \
    X(SIZE_REPORTS, 5, "reports of oversized ranges and of partners")                      \
    X(DISTANCE_REPORTS, 5, "reports of the distance to placement")                         \
    X(PROMISE_RECORDS, 5, "longer leases of placement's leader")                           \
    X(IDEMPOTENCY_KEYS, 6, "idempotency keys")                                             \
    X(HOLD_STATES, 6, "the state, extensions, steps and parts of a hold")                  \
    X(RENEWALS_IN_MEMORY, 6, "renewals of leases in memory")                               \
    X(LOCK_LINES, 6, "wait queues of locks")                                               \
    X(SPREAD_LEASES, 6, "leases over several ranges")                                      \
    X(SHORT_KEYS, 6, "reserved keys without their prefix")                                 \
    X(GUARDED_GROUPS, 6, "batches of writes with guards or reserved keys")                 \
    X(UNMARKED_RELEASES, 6, "releases that leave no mark")                                 \
    X(FENCES, 6, "fences and large deletions of etcd's API")                               \
    X(GATEWAY_REPORTS, 6, "lists of etcd gateways")                                        \
    X(ISSUED_TIMESTAMPS, 6, "rounds of watches that bring their timestamp")                \
    X(FORGOTTEN_SPANS, 6, "summaries of removed keys")                                     \
    X(USER_LIMITS, 6, "limits on the rates of users")                                      \
    X(LOAD_SIGNALS, 6, "congestion signals between routers")                               \
    X(WORK_REPORTS, 6, "reports of the work of large requests")                            \
    X(FITNESS, 6, "reports of stalls, full disks and unfit nodes")                         \
    X(FEW_PEERS, 6, "connections on demand, and the scheduler of peers")                   \
    X(LANES, 6, "Raft frames in pieces")                                                   \
    X(SIGNAL_REQUESTS, 7, "congestion signals as a kind of request")                       \
    X(HISTORIES, 7, "identities of histories")                                             \
    X(NODE_SETTINGS, 7, "settings that take the place of flags of nodes")                  \
    X(RESTORE_MOMENTS, 7, "records of when a restore ended")                               \
    X(SNAPSHOT_HASHES, 7, "stored hashes of snapshots")                                    \
    X(STORED_MEASURES, 7, "stored measures of ranges")                                     \
    X(COPY_CHECKS, 7, "predecessors of nodes, and sites of placement")                     \
    X(POLICY_PARTS, 7, "users and roles beyond 512 KiB")                                   \
    X(MAX_AND_MIN, 7, "the operations max and min")                                        \
    X(LEDGERS, 7, "journals, wide amounts, and adds that need their key")                  \
    X(FINGERPRINTS, 7, "fingerprints of requests under idempotency keys")                  \
    X(HOLD_ENDS, 7, "steps at a hold's release or lapse, and holds in transactions")       \
    X(STAGED_TABLES, 7, "staged tables, and restores that processes share")                \
    X(LONG_SCANS, 7, "history holds of scans, and positions in the scans of feeds")        \
    X(STANDBYS, 7, "standby clusters")                                                     \
    X(LARGE_GROUPS, 7, "large batches, and releases with their own outcomes")              \
    X(CONFINED_EVALUATION, 8, "commands that see only the locks of their own range")       \
    X(HOLD_GIVE_BACKS, 8, "give-backs that are dropped if their key is gone")              \
    X(ROLE_COPIES, 8, "copies of the cluster's role at its nodes")                         \
    X(SEAMLESS_SWITCHES, 8, "planned switches that continue the history")                  \
    X(FOLLOWER_REPORTS, 8, "reports of a standby's follower, and dates in manifests")      \
    X(SCOPED_KEYS, 8, "scopes of idempotency keys")                                        \
    X(LARGE_MEMBERS, 8, "larger writes in batches, and their guards on other keys")        \
    X(WORKER_REPORTS, 8, "range sizes that follow the number of workers")                  \
    X(PLAINTEXT_REPORTS, 8, "reports of servers that accept plaintext")                    \
    X(ACCOUNTS, 8, "ledgers with accounts and transfers")                                  \
    X(MOVED_ENTRIES, 8, "entries that are imported, or stand for archived ones")           \
    X(ACTIVITY, 8, "lists of what clients have open, and the bound on idle locks")         \
    X(ERASURES, 8, "erasures")                                                             \
    X(CLOSED_SITES, 8, "successors, and clusters that are closed before their first copy") \
    X(ACCOUNT_CHANGES, 9, "histories of accounts, and the users of transfers")             \
    X(ADMIN_REQUEST_IDS, 9, "ids of administrative requests")                              \
    X(PAUSED_LEDGERS, 9, "pauses and repairs of ledgers")                                  \
    X(REDACTIONS, 9, "removals of users' data from ledgers")                               \
    X(SAFEGUARDS, 9, "safeguards")                                                         \
    X(TIMED_PAUSES, 9, "pauses of schedulers with a duration")                             \
    X(LONG_WAITS, 9, "writes that are parked in a wait queue")                             \
    X(DRILLS, 9, "promotions for drills, and lasting reopenings")                          \
    X(FOLLOWER_VERSIONS, 9, "reports of a standby's version")                              \
    X(UPTIME_HOLDS, 9, "history holds that do not count outages")                          \
    X(SLICED_ERASURES, 9, "erasures in slices, and of stored results")                     \
    X(ROUTER_REPORTS, 9, "reports of routers' starts, stops and certificates")             \
    X(RESTORED_PLACEMENT, 9, "reports of nodes to a restored placement")                   \
    X(SPLIT_COSTS, 9, "reports of the writes that a split would divide")                   \
    X(GATHERED_WRITES, 9, "writes that routers forward to form batches")                   \
    X(DRAFT_IMPORTS, 9, "loads and discards of imports")                                   \
    X(CARD_PAYMENTS, 9, "adjustments, postings in parts, forcing and chosen amounts")      \
    X(SERVICE_REPORTS, 10, "reports of how well a node serves, and of its processors")     \
    X(INNER_RULES, 10, "rules for some keys of another rule")                              \
    X(TUPLE_GRANTS, 10, "grants on the prefix of a tuple")                                 \
    X(NODE_WEIGHTS, 10, "weights of nodes")                                                \
    X(CONDITIONAL_CHANGES, 10, "admin changes that hold only if nothing has changed")      \
    X(ISOLATION, 10, "isolated prefixes")                                                  \
    X(GROUPED_ATTEMPTS, 10, "transactions in batches")                                     \
    X(LOCKED_SCANS, 10, "locked scans")                                                    \
    X(BLIND_DELETES, 10, "deletions that read no row")                                     \
    X(FREE_GUARDS, 10, "guards on versions that cost no work")                             \
    X(SPAN_QUESTIONS, 10, "requests about spans and the current version")                  \
    X(EXPIRING_KEYS, 10, "puts and inserts with a ttl")                                    \
    X(COPIED_BACKUPS, 10, "copies of the holds of single backups at nodes")                \
    X(PREFIX_RECORDS, 10, "records of unfinished restores of a prefix")                    \
    X(SCOPED_TRANSACTIONS, 10, "scopes of transactions")                                   \
    X(INTERVAL_CLAIMS, 11, "locked scans that wait for each other")                        \
    X(LEDGER_BARS, 11, "lasting bars on the ledgers of recovered ranges")                  \
    X(ODD_REPLICAS, 11, "comparisons that name the replica that differs")                  \
    X(RETIRED_NODES, 11, "refusals of the certificates of removed nodes")                  \
    X(COMPARED_OPERATIONS, 11, "records that hold a repeat to its first operations")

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
