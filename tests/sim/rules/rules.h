/* What the rules remember of the world they watch. Shared by rules*.c only. */
#ifndef FLOTILLA_TESTS_SIM_RULES_H
#define FLOTILLA_TESTS_SIM_RULES_H

#include "range/worker/worker.h"
#include "tests/sim/world.h"

#define LEADERS_KEPT 256u
#define CONTENTS_KEPT 64u
#define HANDED_OVER_KEPT 16u
#define SHOWN_KEPT 256u
#define CALLS_KEPT 1024u /* of one router at one node; call ids count up */

struct content {
    uint64_t index, last_commit_ts, hash;
    bool before_import; /* whose table a replica may have at this index already */
};

struct leader {
    uint64_t term, replica_id;
};

/* An entry, as whoever applied it first has seen it. */
struct applied_entry {
    uint64_t checksum; /* 0: not seen */
    uint64_t own_term; /* in which it was proposed */
    uint64_t term;     /* of that replica then: the entry was committed in this term or before */
    uint64_t judged;   /* checksum of the entry of which a majority was seen to have it; 0: none */
};

/* A version of a range's descriptor. */
struct version_rules {
    struct range_descriptor descriptor; /* without replicas: not seen */
    uint64_t committed;                 /* a leader may have committed so far while it had it */
    uint64_t since; /* who has applied so far has this version, or a later one */
};

/* A version of a range's span. */
struct span_rules {
    uint64_t version, hash;
};

#define SPAN_VERSIONS 64u

struct range_rules {
    struct span_rules spans[SPAN_VERSIONS]; /* by version */
    struct applied_entry *applied;          /* RANGE_INITIAL_INDEX + 1 ... */
    size_t applied_count, applied_cap;
    struct leader leaders[LEADERS_KEPT]; /* a ring */
    uint32_t leader_count;
    struct content contents[CONTENTS_KEPT]; /* by index */
    struct version_rules *versions;         /* by conf_version */
    uint64_t version_cap, newest_version;
};

struct replica_rules {
    uint64_t term, durable_term, commit, applied, last_index;
    uint64_t compared;   /* applied index when its content was due last */
    uint64_t led_term;   /* last seen leading; `commit` may be from before it led */
    uint64_t replica_id; /* 0: not seen since the process started */
    uint64_t version;    /* of its descriptor */
    uint64_t span_version, safe_point;
    uint64_t gone; /* the highest id of a replica that was removed here, durably */
};

/* What a replica said, and what its disk was seen to hold: that stays there, so that it is looked
 * for once. */
struct speaker_rules {
    uint64_t speaker, hearer;      /* replica ids: what follows is of those */
    uint64_t vote_term, candidate; /* the newest vote that left */
    uint64_t durable_term;         /* at least that is on disk */
    uint64_t led_term;             /* its own vote in that term is on disk */
    uint64_t committed;            /* so much, known to be committed, is on disk */
};

/* What a replica promised to leaders, over restarts. */
struct promise_rules {
    uint64_t replica_id;
    uint64_t until_us; /* by its host's clock */
    uint64_t term;     /* of the newest */
    /* In which it stood because a leader told it to (3.10): a ring, since some hear of it late. */
    uint64_t handed_over_terms[HANDED_OVER_KEPT];
    uint32_t handed_over_count;
};

/* What a node was asked for. */
struct call_rules {
    uint64_t call_id, router_incarnation, range_id;
    bool claim; /* a GET that locks, and reads nothing */
    enum range_read_mode read_mode;
    uint64_t max_age_ms; /* 0: none is asked for */
    uint64_t wall_ms;    /* of the node, when it came */
    uint64_t true_ms;    /* the time of day then */
    uint64_t floor;      /* highest index of the range applied anywhere when it came */
    uint64_t floor_ts;   /* newest timestamp that placement had given to anybody when it came */
    bool part;           /* of a transaction: it may be asked twice, and tells of what was */
    bool of_follower;    /* it is ordered against snapshots only if a permit answers it */
    bool makes_snapshot; /* a read at RANGE_AT_NOW */
    bool is_ordered;     /* a scan whose rows are judged as those of a get */
    struct buf keys;     /* of a default get, each with its length; else empty */
};

/* A key of a get that has been answered. */
struct shown_key {
    const struct sim_node *node; /* NULL: unused */
    struct buf key;
    uint64_t version, at;
    const char *rule;
};

/* What placement wants, and why. */
struct placed_rules {
    uint64_t heard_us[SIM_NODES_MAX];     /* the node's last heartbeat */
    uint64_t lost_us[SIM_NODES_MAX];      /* that one ended so long a silence; 0: none did */
    uint32_t faults[SIM_NODES_MAX];       /* starts of its process, and silences */
    uint32_t evicted[SIM_NODES_MAX];      /* replicas that were ordered off it by hand */
    bool unfit[SIM_NODES_MAX];            /* as the last answer to a heartbeat had it */
    uint64_t incarnations[SIM_NODES_MAX]; /* of the process that was heard */
    uint64_t term, ordered_operator;      /* newest that gave orders, and the highest id in them */
    uint64_t earlier_operator;            /* highest id of earlier terms */
    uint64_t last_operator, busy_us;      /* seen; when there was one last */
    uint64_t hurt_us;                     /* when faults were last seen going on */
    const struct sim_node *dedicated;     /* to an isolated prefix, in the end; NULL: none */
};

/* The newest that was seen of the range that holds a key. */
struct key_rules {
    uint64_t span_version, safe_point, commit_ts;
};

struct sim_rules {
    /* The most by which a node's and placement's clock were both ahead, or both behind; and by
     * which either was. */
    struct {
        uint64_t both_ahead_ms, both_behind_ms, one_ahead_ms, one_behind_ms;
    } clocks;
    struct key_rules keys[SIM_RANGES_MAX]; /* the first of each group */
    struct placed_rules placed;
    bool history_broken; /* by an unsafe recovery, so Raft's guarantees are no longer judged */
    uint64_t turns, next_walk; /* over a worker's invariants, in turns of all workers */
    uint64_t last_timestamp, last_range_id; /* given out */
    struct sim_book registered; /* where nodes are, as of the answers to their registrations */
    uint32_t registering[SIM_NODES_MAX]; /* bits: addresses asked for since, without an answer */
    struct range_rules ranges[SIM_RANGES_MAX + 1];
    struct replica_rules replicas[SIM_NODES_MAX][SIM_RANGES_MAX + 1];
    struct speaker_rules speakers[SIM_HOSTS_MAX][SIM_RANGES_MAX + 1]; /* by group */
    struct call_rules calls[SIM_NODES_MAX][SIM_ROUTERS][CALLS_KEPT];
    struct shown_key shown[SHOWN_KEPT]; /* a ring */
    uint64_t shown_total;
    bool takes_requests; /* a node does, so whatever it answers now is under a permit */
    struct promise_rules promises[SIM_HOSTS_MAX][SIM_RANGES_MAX + 1]; /* by group */
    struct known_route {
        uint64_t serial;
        struct range_epoch epoch;
    } known[SIM_ROUTERS][SIM_RANGES_MAX + 1]; /* to the router's process */
};

/* rules.c: the replica has gone to another worker at the end of a turn, which is judged now. */
void sim_rules_migrated(struct sim *sim, struct sim_node *node,
                        const struct range_replica *replica);

/* auditor.c: after a turn of the replica's worker. */
void sim_auditor_applied(struct sim *sim, struct sim_node *node,
                         const struct range_replica *replica);

/* rules.c */
struct range_replica *sim_replica_on(const struct sim_node *node, uint64_t range_id);
/* Bytes at a key of the Raft family, as a crash would leave them, whether or not the process is up.
 * NOT_FOUND. */
enum status sim_disk_entry(const struct sim_host *host, uint64_t group, uint64_t index,
                           struct buf *ret);
enum status sim_disk_state(const struct sim_host *host, uint64_t group, enum raft_log_state state,
                           struct buf *ret);
/* Whether the node's disk holds this entry, or has gone beyond it by compaction or a snapshot. */
bool sim_rules_on_disk(struct sim_node *node, uint64_t range_id, uint64_t index, uint64_t checksum);
/* Without what may be forgotten in that state. */
uint64_t sim_rules_content_hash(struct sim_node *node, const struct range_descriptor *descriptor,
                                const struct range_state *state);

/* ranges.c: the replica's span, when it has changed */
void sim_rules_span(struct sim *sim, const struct sim_node *node,
                    const struct range_replica *replica, struct replica_rules *seen);

/* rules_leases.c */
void sim_rules_lease_speech(struct sim *sim, const struct sim_host *from, const struct sim_host *to,
                            uint64_t group, const struct raft_message *message);
void sim_rules_lease_elected(struct sim *sim, const struct sim_node *node,
                             const struct range_replica *elected);

/* rules_membership.c */
/* First of all: what was seen of another replica of this range, on this node, is of no use. */
void sim_rules_replica_identity(struct sim *sim, struct sim_node *node,
                                const struct range_replica *replica, struct replica_rules *seen);
/* A replica that is not active; it may have been removed. */
void sim_rules_replica_gone(struct sim *sim, struct sim_node *node,
                            const struct range_replica *replica);
/* No log and no content of the range. */
bool sim_rules_nothing_left(struct sim_node *node, const struct range_descriptor *descriptor);
/* Notes what a leader has committed, before sim_rules_version, and returns it; 0: it is no leader.
 */
uint64_t sim_rules_commits(struct sim *sim, const struct range_replica *replica,
                           const struct replica_rules *seen);
/* Whether a majority of a configuration that a leader could have has the entry. `changed`: it
 * stands behind a change of replicas that the replica has applied since it was last looked at. */
bool sim_rules_quorum_has(struct sim *sim, const struct range_replica *replica, uint64_t index,
                          uint64_t checksum, bool changed);
/* The replica's descriptor; after what it applied was judged. */
void sim_rules_version(struct sim *sim, struct sim_node *node, const struct range_replica *replica,
                       struct replica_rules *seen);
bool sim_rules_same_replicas(const struct range_descriptor *a, const struct range_descriptor *b);
void sim_rules_membership_free(struct range_rules *rules);

/* rules_placement.c: from one version of a range's descriptor to the next */
void sim_rules_placed(struct sim *sim, const struct range_descriptor *from,
                      const struct range_descriptor *to);

/* rules_order.c: a node answers a default get, or a read for which it has made a snapshot */
void sim_rules_order_get(struct sim *sim, const struct sim_node *node,
                         const struct range_replica *replica, const struct call_rules *call,
                         const struct range_reply *reply);
/* Whether the key has had a value at or after that timestamp, as far as the node's engine tells. */
bool sim_rules_had_value(const struct sim_node *node, struct slice key, uint64_t ts);
void sim_rules_order_snapshot(struct sim *sim, const struct sim_node *node,
                              const struct call_rules *call, const struct range_reply *reply);

/* rules_permit.c */
void sim_rules_permitted(struct sim *sim, const struct sim_node *node,
                         const struct range_replica *replica, const struct call_rules *call,
                         const struct range_reply *reply);

/* rules_cache.c */
/* Checks every entry of the leader's table that could answer the request. */
void sim_rules_table_hits(const struct sim_node *node, const struct range_request *request);
void sim_rules_dead_spans(const struct sim_node *node, const struct range_worker *worker);

/* rules_locks.c */
void sim_rules_lock_waits(struct sim *sim, const struct range_replica *replica);

/* ---- peek.c ---- */

/* The first row of a span of `data`, or its deletion if a clear up to `at` hides it. */
bool sim_rules_peek(const struct sim_node *node, const struct storage_span *span, uint64_t at,
                    struct buf *ret_key, struct buf *ret_row);

/* ---- rules_expiry.c ---- */

void sim_rules_expiry_read(struct sim *sim, const struct sim_node *node,
                           const struct call_rules *call, const struct range_reply *reply);

#endif
