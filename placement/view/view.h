/* What the leading member knows of the cluster from heartbeats: which nodes are alive, which
 * replica leads each range, the ranges' newest descriptors. Volatile: rebuilt after every change of
 * leadership.
 *
 * Merge rules:
 * 1. For each key the newest range counts, in whatever order they are told of (spans.h).
 * 2. A report of leadership counts when its term is higher than the known leader's. A lower term is
 *    out of date; another leader in the same term cannot be, is logged, and changes nothing.
 * 3. A node that leads no more, says so (or, in a complete report, says nothing): nobody leads then
 *    until somebody reports it.
 * 4. Only the process that registered last speaks for a node (the driver checks incarnations).
 * 5. A range whose keys are all others' by now vanishes; one that was never described does when no
 *    node has it any more. */
#ifndef FLOTILLA_PLACEMENT_VIEW_H
#define FLOTILLA_PLACEMENT_VIEW_H

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "placement/plan/fitness.h"
#include "placement/view/partners.h"
#include "placement/view/routers.h"
#include "placement/view/spans.h"

#define PLACEMENT_LEADER_MARKS 4U

/* What a range's leader had applied, and when that was heard. */
struct placement_leader_mark {
    uint64_t index; /* 0: there is no mark */
    uint64_t heard_us;
};

/* A replica that a node has reported. */
struct placement_view_replica {
    struct list_node in_node; /* placement_view_node.replicas */
    struct placement_view_range *range;
    uint64_t beat;                /* number of the heartbeat that named it last */
    struct placement_epoch epoch; /* as it was reported then */
};

struct placement_view_range {
    struct idmap_node by_id;
    struct placement_epoch epoch;        /* of the newest descriptor; zeros: none was told yet */
    struct placement_epoch newest_epoch; /* seen in any report */
    uint64_t leader_node;                /* 0: unknown */
    uint64_t leader_term;                /* highest term that a leader was reported in */
    struct buf start;                    /* no piece of it begins before this key */
    uint32_t piece_count;                /* in the view's spans */
    uint64_t surveyed;                   /* number of the survey that met it last (survey.h) */
    /* As its leader said last (struct placement_replica_report). */
    uint64_t data_bytes, log_bytes;
    uint32_t writes_per_s, reads_per_s, extra_writes_per_s, extra_reads_per_s;
    bool hot_key, oversized, kept_whole, worker_saturated;
    uint64_t merge_bytes_max;
    struct placement_partners partners;
    struct placement_compared compared; /* the newest that a replica has reported */
    uint64_t compared_span_version;     /* of that report */
    struct placement_leader_mark marks[PLACEMENT_LEADER_MARKS]; /* the newest first */
    uint32_t applied_count;
    struct placement_applied applied[PLACEMENT_REPLICAS_MAX];
    struct placement_view_replica replicas[PLACEMENT_REPLICAS_MAX]; /* of `applied` */
};

/* What another machine's wall clock showed. */
struct placement_heard_clock {
    uint64_t wall_ms;  /* 0: not heard */
    uint64_t heard_us; /* by this member's steady clock */
};

struct placement_view_node {
    struct idmap_node by_id;
    struct list_node replicas; /* those that it named longest ago come first */
    bool seen;                 /* since this leadership began */
    bool left;                 /* said that it stops */
    bool complete;             /* has reported all its replicas since then */
    uint32_t next_part;        /* of its complete report; 0: none is under way */
    uint64_t round_beat;       /* number of the heartbeat with which that began */
    uint64_t started_us;       /* its process registered; 0: before this leadership */
    uint64_t seen_us; /* last heartbeat or registration; when not seen: when the view began */
    uint64_t beat;    /* number of its last heartbeat; 0: none */
    bool set_back;    /* a registration was refused: placement_state_is_set_back */
    uint64_t synced_sequence;             /* newest of its heartbeats */
    uint64_t restore_phase, stored_phase; /* as its last heartbeat had them */
    uint64_t retention_ms;                /* likewise; 0: for ever */
    /* Of the newest hold in the copy of the role: in the last answer, and in the one before. */
    uint64_t sent_generation, copied_generation;
    struct placement_heard_clock clock;
    struct placement_store_figures figures;
    struct plan_fitness fitness; /* symptoms.c writes these three */
    enum plan_ailment ailment;
    uint64_t unfit_us;                  /* since when it has that ailment; 0: it has none */
    uint64_t set_back_us, disk_full_us; /* since when (alarms.c); 0: it is not */
    bool told_down;                     /* as the last event of the node said (events.c) */
    uint8_t told_state;                 /* likewise: enum plan_node_state */
};

struct placement_view {
    struct idmap ranges, nodes;
    struct placement_spans spans;
    uint64_t version;       /* of the map: grows with every change of a range or its leader */
    uint64_t epoch_changes; /* grows when a range or a replica comes, goes or has a new epoch */
    uint64_t began_us;
    uint64_t beats, registered_beats;      /* heartbeats; of them, before the last registration */
    struct placement_range_entry *entries; /* of the last answer */
    uint32_t entry_cap;
    struct placement_unfit unfit; /* as last judged */
    struct placement_routers routers;
};

void placement_view_init(struct placement_view *view, uint64_t now_us);
void placement_view_done(struct placement_view *view);

/* NULL: nobody has told of it. */
struct placement_view_range *placement_view_range(const struct placement_view *view,
                                                  uint64_t range_id);
/* The node's entry, made when missing. */
struct placement_view_node *placement_view_node(struct placement_view *view, uint64_t node_id);
/* A process of the node has registered. */
void placement_view_registered(struct placement_view *view, uint64_t node_id, uint64_t now_us);
/* It has sent a heartbeat since the last registration of any node. */
bool placement_view_beats(const struct placement_view *view, uint64_t node_id);
/* The node of every replica of every known range, often more than once. */
void placement_view_each_holder(const struct placement_view *view,
                                void (*holder)(void *ctx, uint64_t node_id), void *ctx);
/* What the node's engine has synced, as it last said; 0: not heard. */
uint64_t placement_view_synced(const struct placement_view *view, uint64_t node_id);
/* Heard from within silence_us, or not yet known to be silent. */
bool placement_view_alive(const struct placement_view *view, uint64_t node_id, uint64_t now_us,
                          uint64_t silence_us);
/* A descriptor that is known from elsewhere than a heartbeat (birth). */
void placement_view_learn(struct placement_view *view,
                          const struct placement_descriptor *descriptor);
void placement_view_merge(struct placement_view *view,
                          const struct placement_heartbeat_request *request, uint64_t now_us);
/* The node has reported a replica of the range. */
bool placement_view_holds(const struct placement_view *view, uint64_t range_id, uint64_t node_id);
/* The index that a follower on this node had applied at its last heartbeat, if it keeps up. Nodes
 * report at different moments, so the leader's newest index would make every follower look late. */
uint64_t placement_view_due_index(const struct placement_view *view,
                                  const struct placement_view_range *range, uint64_t node_id);
/* How many replicas of living nodes have the range's newest epoch. */
uint32_t placement_view_count_current(const struct placement_view *view,
                                      const struct placement_view_range *range, uint64_t now_us,
                                      uint64_t silence_us);
/* Whether the leader's descriptor should be asked for: a newer epoch was seen than is known. */
bool placement_view_wants(const struct placement_view *view, uint64_t range_id);
/* Whether the range was reported with a newer epoch than this descriptor's. */
bool placement_view_changed_since(const struct placement_view *view,
                                  const struct placement_descriptor *descriptor);
/* Of the piece with that index; a leader on a node that is not alive is left out. */
struct placement_range_entry placement_view_entry(const struct placement_view *view, uint32_t at,
                                                  uint64_t now_us, uint64_t silence_us);
/* Those of all known ranges, by start key. */
const struct placement_range_entry *placement_view_entries(struct placement_view *view,
                                                           uint64_t now_us, uint64_t silence_us,
                                                           uint32_t *ret_count);
/* A page of the same, in `ret_map`: ranges, next and more. query->since is a version of this view.
 * A page of changes may be short or empty, and still have more behind it. */
void placement_view_page(struct placement_view *view, const struct placement_ranges_query *query,
                         uint64_t now_us, uint64_t silence_us, struct placement_range_map *ret_map);
void placement_view_check(const struct placement_view *view);

#endif
