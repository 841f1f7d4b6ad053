/* What nodes, routers and the placement driver say to each other, as plain structs. rpc/ carries
 * them (rpc/proto/flotilla/v1/placement.proto) and converts to and from range/'s types: placement/
 * and range/ never include each other. */
#ifndef FLOTILLA_PLACEMENT_MESSAGES_H
#define FLOTILLA_PLACEMENT_MESSAGES_H

#include "base/codec.h"
#include "base/control/role.h"
#include "base/control/service.h"
#include "base/control/stall.h"
#include "base/status.h"
#include "placement/limits.h"

/* Made at a node's first start and kept in its data directory: names the directory, not the
 * process. */
struct placement_uuid {
    uint8_t bytes[16];
};

/* A process of a directory: how often the directory was started, in the upper bits, and noise that
 * tells copies of one directory apart. The count is made durable in the directory before it is
 * first sent, so each start has a higher one, and a directory that was put back from an older copy
 * comes with one that was seen before. */
#define PLACEMENT_INCARNATION_NOISE_BITS 22u

static inline uint64_t placement_incarnation(uint64_t starts, uint64_t noise) {
    return starts << PLACEMENT_INCARNATION_NOISE_BITS |
           (noise & ((UINT64_C(1) << PLACEMENT_INCARNATION_NOISE_BITS) - 1));
}

static inline uint64_t placement_incarnation_starts(uint64_t incarnation) {
    return incarnation >> PLACEMENT_INCARNATION_NOISE_BITS;
}

/* A *site* tells apart the copies of a cluster. It is 0 at first, and changes whenever placement
 * comes back at other addresses: the index of its log at that moment, above noise. */
static inline uint64_t placement_site(uint64_t index, uint64_t noise) {
    return placement_incarnation(index, noise);
}

static inline uint64_t placement_site_index(uint64_t site) {
    return placement_incarnation_starts(site);
}

#define PLACEMENT_WAY_OUT_OF_A_COPY \
    "; to run a copy of the whole cluster beside the original, use `flotilla new-identity`"

#define PLACEMENT_PLAINTEXT_WAIT                                                                \
    "this process accepts plaintext, or is of an older release; that clears in a few seconds, " \
    "when all routers look for idempotency keys of plaintext callers again"

/* What people want of a node. */
enum placement_node_state {
    PLACEMENT_NODE_UP = 0,
    PLACEMENT_NODE_DRAINING = 1, /* leads nothing: it is about to be restarted */
    PLACEMENT_NODE_REMOVING = 2, /* shall have no replicas either */
    PLACEMENT_NODE_GONE = 3,     /* for good: its id and its data directory never return */
};

struct placement_epoch {
    uint64_t conf_version; /* grows with every change of the replica set */
    uint64_t span_version; /* grows with every split and merge */
};

/* As range/protocol/descriptor.h has them; the last three exist only in a joint configuration. */
enum placement_role {
    PLACEMENT_VOTER = 1,
    PLACEMENT_LEARNER = 2,
    PLACEMENT_VOTER_INCOMING = 3,
    PLACEMENT_VOTER_OUTGOING = 4,
    PLACEMENT_VOTER_DEMOTING = 5,
};

struct placement_replica {
    uint64_t replica_id; /* unique within the range, never reused */
    uint64_t node_id;
    enum placement_role role;
};

/* A range as placement knows it. The range's own replicated descriptor has the last word. */
struct placement_descriptor {
    uint64_t range_id;     /* positive */
    struct buf start, end; /* user keys [start, end); empty end: to the end of the key space */
    struct placement_epoch epoch;
    bool joint; /* a change of several replicas is under way */
    uint64_t next_replica_id;
    uint32_t replica_count;
    struct placement_replica
        replicas[PLACEMENT_REPLICAS_MAX]; /* at birth [0] is meant to lead first */
};

void placement_descriptor_done(struct placement_descriptor *descriptor);
void placement_descriptor_copy(struct placement_descriptor *into,
                               const struct placement_descriptor *from);
/* Of a range's birth, which no joint configuration is: `joint` is not written. */
void placement_descriptor_encode(struct buf *out, const struct placement_descriptor *descriptor);
/* Replaces ret; on failure it is left empty. Checks every field. CORRUPTION. */
enum status placement_descriptor_decode(struct decoder *in,
                                        struct placement_descriptor *ret_descriptor) MUST_CHECK;
/* Ids positive, span not empty, epoch positive, replicas distinct, roles such as may be. */
bool placement_descriptor_valid(const struct placement_descriptor *descriptor);
const struct placement_replica *
placement_descriptor_on_node(const struct placement_descriptor *descriptor, uint64_t node_id);
/* Both epoch numbers only grow, so one that is ahead decides. */
bool placement_epoch_newer(struct placement_epoch a, struct placement_epoch b); /* a is */

/* ---- registration ---- */
struct placement_register_request {
    uint64_t cluster_id; /* as stored in the data directory; 0: fresh */
    uint64_t node_id;    /* likewise */
    struct placement_uuid uuid;
    uint64_t incarnation; /* of this process: placement_incarnation */
    uint64_t predecessor; /* the directory's last incarnation that was accepted; 0: not recorded */
    /* What the engine's synced sequence (storage/engine.h) was when this process opened it. */
    uint64_t synced_sequence;
    struct slice address; /* host:port where routers and other nodes reach this node */
    struct slice version; /* of the binary, for the operator */
    /* What its ranges understand at most: the newest kinds of log entries, records and frames
     * (range/store.h has the versions). */
    uint32_t range_version;
    /* What people call the node: printable, unique, at most PLACEMENT_NAME_BYTES_MAX; empty: the
     * one that it has, at first its address. */
    struct slice name;
    /* Where it is: "region=eu,zone=a,rack=7"; empty: as it was said last. */
    struct slice labels;
    /* The id or name in the caller's certificate; empty: plaintext. It does not enter the log. */
    struct slice certified;
    int64_t certified_s;    /* Unix time at which that certificate became valid. Likewise */
    struct slice role_copy; /* that the node has (state/role_copy.h), or empty. Likewise */
    bool accepts_plaintext; /* or it has not said otherwise. Likewise */
};

struct placement_register_reply {
    /* OK; INVALID: malformed request; MISMATCH: of another cluster, unknown here, or set back in
     * time; EXISTS: the id or address is somebody else's who is alive; NOT_LEADER, BUSY,
     * UNAVAILABLE: ask again. */
    enum status status;
    struct slice text;       /* why not, and the way out */
    uint32_t retry_after_ms; /* 0 on a refusal for good */
    bool wrong_certificate;  /* MISMATCH: it is another node's */
    uint64_t cluster_id, node_id;
    struct cluster_phase phase;
};

/* ---- heartbeats ---- */
/* As range/compared.h has it. Times are in the milliseconds that timestamps are made of. */
struct placement_compared {
    uint64_t at_ms;           /* when its replicas were last compared; 0: never */
    uint64_t damaged_ms;      /* when damage was first found; 0: none is known */
    uint64_t unreadable_node; /* with damage; 0: the replicas differ */
};

struct placement_replica_report {
    uint64_t range_id, replica_id;
    struct placement_epoch epoch;
    uint64_t term;
    bool leads;
    uint64_t applied_index;
    uint64_t log_bytes, data_bytes; /* approximate */
    /* From leaders: averages over about the last minute, and whether nearly all of them are on one
     * key, so that no split helps. */
    uint32_t writes_per_s, reads_per_s;
    bool hot_key;
    bool oversized;           /* from leaders: it has twice the size of a range, and is not cut */
    uint64_t merge_bytes_max; /* a larger merge would be undone by a split; 0: none would */
    /* From leaders: it is due to split, but that would part most of its writes; and whether the
     * worker of such a range has hardly any time left. */
    bool kept_whole, worker_saturated;
    /* From leaders: what large requests cost on top of the two rates, in small requests. */
    uint32_t extra_writes_per_s, extra_reads_per_s;
    /* From any replica: ids of the ranges that it often commits with, then zeros. */
    uint64_t partners[PLACEMENT_PARTNERS_MAX];
    struct placement_compared compared;
    /* Only when the last answer wanted it, and only from the leader; else NULL. */
    const struct placement_descriptor *descriptor;
};

/* From a node to a member of placement. */
struct placement_distance {
    uint64_t member_id;
    uint32_t round_trip_us; /* the shortest of late */
};

/* Voters, standbys and those on their way in or out; a node's further ones are ignored. */
#define PLACEMENT_DISTANCES_MAX (2u * PLACEMENT_MEMBERS_MAX)

/* From a peer to the node that reports it (range/fitness.h). */
struct placement_link {
    uint64_t node_id;
    uint32_t late_s;
};

struct placement_store_figures {
    uint64_t capacity_bytes, available_bytes; /* of the file system; capacity 0: not known */
    uint64_t data_bytes;                      /* of its replicas' rows, approximate */
    uint32_t replica_count, leader_count;
    struct stalls stalls;               /* from cluster version 6 */
    uint32_t writes_per_s, reads_per_s; /* of the ranges that it leads, as in the reports */
    uint32_t sync_us; /* mean of its latest syncs of the log; 0: there were none */
    /* Told only while it takes timestamps: how many, and how far the members are that answer it. */
    uint32_t timestamps_per_s, distance_count;
    struct placement_distance distances[PLACEMENT_DISTANCES_MAX];
    /* From cluster version 6. */
    bool full;                  /* its disk is down to its reserve */
    uint32_t unapplied_entries; /* committed, of the replica that has most */
    uint32_t link_count;
    struct placement_link links[PLACEMENT_LINKS_MAX];
    /* From cluster version 8. */
    uint32_t workers;
    uint64_t split_operations_per_s; /* the load at which it splits a range; 0: never */
    /* From cluster version 9. */
    uint32_t idle_workers;
    uint32_t cpu_percent; /* of the CPU time that its process may use */
    /* From cluster version 10. */
    uint32_t processor_millis; /* thousandths of a processor that it may use; 0: not said */
    struct service_symptoms service;
    struct service_work work;
};

/* ---- orders: what placement wants of a range, told to the node that leads it ---- */
enum placement_order_kind {
    PLACEMENT_ORDER_MOVE = 1, /* `to_node` has a voter, `from_node` no replica; either may be 0 */
    PLACEMENT_ORDER_LEAD = 2, /* `to_node` leads */
    PLACEMENT_ORDER_SPLIT = 3,
    PLACEMENT_ORDER_MERGE = 4, /* with its right neighbour */
};

/* Repeated with each answer until the view shows that it is done; a newer operator takes the place
 * of an older one of the same range. */
struct placement_order {
    uint64_t operator_id, range_id;
    enum placement_order_kind kind;
    uint64_t to_node, from_node;
    bool force;       /* a person wants it though fewer live voters than a quorum plus one stay */
    struct slice key; /* SPLIT: there; empty: where the range finds best */
    /* SPLIT, MERGE: of the range when that was decided. One that has another by now has done it
     * already, or was overtaken: nothing is left to do. */
    uint64_t span_version;
};

/* The range's leader cannot do it, now or ever. Orders that are done are seen in the descriptor. */
struct placement_order_refusal {
    uint64_t operator_id;
    struct slice text; /* why, for people */
};

struct placement_heartbeat_request {
    uint64_t cluster_id, node_id, incarnation;
    uint64_t synced_sequence;      /* of the engine, now */
    uint64_t wall_ms;              /* what the node's clock shows; 0: not told */
    uint64_t address_book_version; /* newest that the node has; 0: none */
    uint64_t retention_ms;         /* of its versions; 0: for ever, or not told */
    uint64_t restore_phase;        /* the highest that it has heard */
    uint64_t stored_phase;         /* of the copy of the role on its disk */
    uint32_t range_ids_wanted;     /* for ranges that it will split off; 0: it has enough */
    bool leaving;                  /* clean stop: not heard from again until it registers */
    bool complete;                 /* every replica is reported; else only those that changed */
    uint32_t part;                 /* complete: of the report, from 0 on */
    bool more;                     /* complete: another part follows */
    struct placement_store_figures figures;
    uint32_t report_count;
    const struct placement_replica_report *reports;
    uint32_t gone_count; /* ranges whose replicas there are no more */
    const uint64_t *gone;
    uint32_t refusal_count;
    const struct placement_order_refusal *refusals;
    struct slice certified; /* as in a registration */
    int64_t certified_s;    /* likewise */
};

struct placement_node_address {
    uint64_t node_id;
    uint64_t incarnation; /* of the process that registered last */
    struct slice address;
    struct slice name; /* that it registered with; a certificate may name it so. May be empty */
};

struct placement_create {
    const struct placement_descriptor *descriptor;
    bool campaign; /* this replica is meant to lead first */
};

/* The nodes that are judged unfit (plan/fitness.h), and those that are drained. */
struct placement_unfit {
    uint32_t count;
    uint32_t full_count; /* so many of the first lack room */
    uint64_t node_ids[PLACEMENT_UNFIT_MAX];
    uint32_t drained_count; /* from cluster version 10; with those that are being removed */
    uint64_t drained_ids[PLACEMENT_UNFIT_MAX];
};

/* Everything pointed at is borrowed from the driver until its next call. */
struct placement_heartbeat_reply {
    /* OK; MISMATCH: not this cluster or not a registered node; EXISTS: another process has taken
     * this node's place, stop; NOT_FOUND: register again; NOT_LEADER, UNAVAILABLE: ask again. */
    enum status status;
    struct slice text;
    bool wrong_certificate;     /* MISMATCH: it is another node's */
    bool want_complete;         /* the driver has no complete report: send one at once */
    uint32_t next_heartbeat_ms; /* how soon to come back */
    uint64_t address_book_version;
    uint32_t node_count; /* 0 when the node's book is current */
    const struct placement_node_address *nodes;
    uint32_t create_count;
    const struct placement_create *creates;
    /* Ids that are this node's to use, first .. first+count-1; count 0: none now. */
    uint64_t range_ids_first;
    uint32_t range_ids_count;
    uint32_t range_version; /* that every node understands, and always will */
    bool all_current;       /* every node is there, and none has a replica that is outdated */
    struct slice settings;  /* those for nodes, as a list (base/control/settings.h) */
    uint64_t permitted_ts;  /* no safe point may pass it (state/history.h) */
    struct cluster_phase phase;
    struct slice role_copy; /* for the node to store; from cluster version 8 */
    uint32_t wanted_count;  /* ranges whose leader shall report the descriptor */
    const uint64_t *wanted;
    uint32_t order_count; /* for ranges that this node leads */
    const struct placement_order *orders;
    struct placement_unfit unfit; /* from cluster version 6 */
    uint64_t wall_ms;             /* the leader's clock, as far as it believes that */
};

/* ---- range map ---- */
struct placement_applied {
    uint64_t node_id;
    uint64_t index; /* applied there, as of the node's last report of the range */
};

struct placement_range_entry {
    const struct placement_descriptor *descriptor;
    uint64_t leader_node; /* 0: unknown */
    uint64_t leader_term;
    uint32_t applied_count; /* nodes that have reported the range; in no order */
    const struct placement_applied *applied;
};

/* Which part of the map is asked for. All zeros: the first page. */
struct placement_ranges_query {
    uint64_t range_id;      /* this range alone; 0: by key */
    struct slice start;     /* from the range that has this key on, or the first one behind it */
    bool before;            /* instead up to the range that has the last keys before `start` */
    uint64_t since;         /* only what is new since this version of the map; 0: everything */
    uint32_t limit;         /* ranges in the answer; 0: PLACEMENT_PAGE_RANGES, which is the most */
    bool accepts_plaintext; /* the asker may run the writes of plaintext callers */
    bool without_nodes;     /* it needs no addresses */
};

/* Borrowed from the driver until its next call. */
struct placement_range_map {
    uint64_t cluster_id;
    uint32_t cluster_version;
    uint64_t version;  /* for `since`. One that another member has told stands for 0 */
    struct slice next; /* where the next page begins, when there is `more` */
    bool more;
    bool born; /* false: there are no ranges at all yet */
    /* For so long from the question on, no keyed write of a plaintext caller has a record that
     * counts, and none begins (service/plaintext.c). 0: that is not known. */
    uint32_t tls_only_ms;
    struct placement_unfit unfit; /* from cluster version 10 */
    uint32_t range_count;         /* in key order */
    const struct placement_range_entry *ranges;
    uint32_t node_count;
    const struct placement_node_address *nodes;
};

/* ---- status ---- */

/* What may be wrong with a cluster as a whole. */
enum placement_alarm {
    PLACEMENT_ALARM_NO_LEADER,
    PLACEMENT_ALARM_UNDER_REPLICATED,
    PLACEMENT_ALARM_PROBLEMS,
    PLACEMENT_ALARM_CLOCK,
    PLACEMENT_ALARM_MEMBER,
    PLACEMENT_ALARMS,
};
/* A disk with less free space is nearly full. */
#define PLACEMENT_DISK_FREE_PERCENT_MIN 5u

#define PLACEMENT_DAMAGED_NAMED_MAX 16u

struct placement_damaged_range {
    uint64_t range_id, unreadable_node, since_ms_ago;
};

/* The comparisons of all ranges (damage.h). */
struct placement_damage {
    uint32_t compared, never_compared, damaged; /* ranges */
    uint64_t oldest_ms_ago;                     /* of the ranges' last comparisons */
    struct placement_damaged_range named[PLACEMENT_DAMAGED_NAMED_MAX]; /* the first damaged ones */
};

/* Of ranges, as their leaders have reported it. */
struct placement_load {
    uint64_t data_bytes, writes_per_s;
};

/* The range with the last keys, and so with the reserved rows, unless they are spread. */
struct placement_last_range {
    uint64_t range_id; /* 0: not known */
    bool oversized;
    struct placement_load own, others; /* the second is the sum over all other ranges */
};

struct placement_node_status {
    uint64_t node_id;
    struct slice address, version;
    struct slice name, labels; /* the name is the address, unless it has one */
    enum placement_node_state state;
    uint32_t weight_millis; /* as a person has set it; 0: not set */
    uint32_t range_version; /* that it understands */
    /* Heard from within two heartbeats. A node that is neither alive nor down is late: it may be
     * busy, or gone. */
    bool alive;
    bool down;                  /* silent for the whole window, or it has said that it leaves */
    bool set_back;              /* its last registration was refused: it has forgotten writes */
    bool unreported;            /* its present process has not yet reported all its replicas */
    uint64_t seen_ms_ago;       /* UINT64_MAX: never since this member leads */
    uint32_t replicas, leaders; /* as the map has them */
    /* Log entries by which the furthest of its replicas is behind its leader, over the ranges that
     * have one, as of the last reports of both; UINT64_MAX: one of the two is yet to report, or the
     * node is not alive. */
    uint64_t behind_entries;
    struct placement_store_figures figures; /* as last reported; old ones unless alive */
    uint64_t writes_per_s, reads_per_s;     /* of the ranges that it leads */
    uint64_t set_back_ms, disk_full_ms;     /* for how long, as far as this leader has seen */
    uint32_t ailment;                       /* enum plan_ailment: why it is unfit; 0: it is fit */
    uint64_t unfit_ms;
};

/* Borrowed from the driver until its next call. */
struct placement_status {
    uint64_t cluster_id; /* 0: not yet formed */
    uint64_t member_id, leader_member;
    uint64_t leader_ms; /* for how long this member has known that leader, or none */
    bool serves;        /* this member leads and holds its lease; else it hears no node */
    bool born;
    uint32_t registered_nodes, birth_nodes, replication_factor;
    uint32_t replicas_max;  /* that any key is to have, by a rule or by the factor */
    uint32_t range_version; /* that every node understands */
    uint32_t nodes_waiting; /* for the birth: alive, by their heartbeats; 0 once born */
    uint32_t range_count, ranges_without_leader;
    /* Ranges with fewer voters on nodes that are alive than the replication factor; with learners;
     * in the middle of a joint step. */
    uint32_t ranges_under_replicated, ranges_with_learners, ranges_joint, ranges_oversized;
    uint32_t replicas_unconfirmed;              /* of ranges that are as they were born */
    const struct placement_range_entry *ranges; /* in key order */
    uint32_t ranges_left_out; /* of `ranges`, by a summary; none of them has lost its majority */
    uint64_t counted_ms;      /* in the time of timestamps; the ages in `damage` are as of then */
    struct placement_damage damage;
    uint64_t policy_bytes, policy_bytes_max; /* of users and roles */
    bool restoring;
    struct role_record role;
    uint64_t successor;            /* as in cluster_phase */
    bool awaits_copy;              /* `restoring`, but no copy has begun */
    bool is_drill;                 /* it was promoted for a drill, or is being */
    uint64_t standby_lag_ms;       /* of its moment behind the primary's present */
    struct slice standby_stall;    /* why no follower advances it; empty: one does */
    uint64_t node_with_newer_role; /* which a restored placement has not adopted; 0: none */
    uint32_t hold_count;
    const struct history_hold *holds; /* base/control/control.h */
    uint64_t now_ts;                  /* about what the oracle would say */
    uint64_t timestamp_next, timestamp_bound;
    uint64_t timestamp_lead_ms; /* by so much they are ahead of the leading member's wall clock */
    bool timestamps_throttled;  /* requests have lately waited for the clock (oracle/pace.h) */
    bool spread_leases;         /* the setting */
    struct placement_last_range last_range;
    /* By so much the leading member's wall clock is ahead of the time that timestamps are made of.
     */
    uint64_t clock_ahead_ms;
    bool clock_unconfirmed; /* no majority of the members and nodes has shown that time yet */
    uint64_t applied_index, log_first_index;
    uint32_t node_count;
    const struct placement_node_status *nodes;
    /* Of the planner; only of the leading member. */
    uint32_t operator_count;               /* under way */
    uint32_t problem_count, problem_total; /* told, and there */
    const struct plan_problem *problems;   /* placement/plan/plan.h */
    bool complete; /* its last view was, and no node has restarted since without reporting */
    uint64_t unreported_node;             /* planning waits for its report; 0: it does not */
    uint64_t alarms_ms[PLACEMENT_ALARMS]; /* for how long each has held, under this leader */
};

#endif
