/* What the planner has learned and a view does not show: which ranges refused what was asked of
 * them, where replicas have left lately, and which nodes come and go. Volatile; a planner that
 * knows none of it only tries once more than necessary. */
#ifndef FLOTILLA_PLACEMENT_PLAN_MEMORY_H
#define FLOTILLA_PLACEMENT_PLAN_MEMORY_H

#include <stdbool.h>

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "placement/plan/plan.h"

/* A replica does not return by balancing to a node that it left within this time. */
#define PLAN_RETURN_MS (3600u * 1000u)
/* A range whose operator failed rests for a minute, then two, and so on up to an hour. */
#define PLAN_REST_MS (60u * 1000u)
#define PLAN_REST_MS_MAX (3600u * 1000u)
#define PLAN_RESTING_MAX 4096u
#define PLAN_LEFT_MAX (1u << 20) /* departures remembered; beyond that the oldest go early */

struct plan_resting {
    struct idmap_node by_range;
    uint64_t until_ms, rest_ms;
    uint64_t from_node_id; /* whose replica the failed step was to move; 0: none */
    bool was_removal;      /* of that replica, without another in its place */
    bool urgent;           /* a repair or a drain has failed; else these two do not wait */
    char why[PLAN_REASON_BYTES_MAX];
};

struct plan_left {
    struct idmap_node by_pair; /* a hash of range id and node id */
    struct list_node by_age;
    uint64_t left_ms;
};

/* A node that fell silent, restarted unasked or was unfit more than once within the hour leads
 * nothing for 5 minutes after it, then 10, and so on up to 30: each leadership costs writes a
 * time-out when it ends that way. */
#define PLAN_FAULT_MS (3600u * 1000u)
#define PLAN_PROBATION_MS (300u * 1000u)
#define PLAN_PROBATION_MS_MAX (1800u * 1000u)
/* Times of start that differ by less are the same start, told by another heartbeat. */
#define PLAN_RESTART_MARGIN_MS 5000u

struct plan_conduct {
    struct idmap_node by_node;
    bool was_well, was_full;
    uint64_t reserve_bytes; /* free when it last became full, in this run; 0: it has not */
    uint32_t faults;
    uint64_t fault_ms; /* when it was unwell last */
    uint64_t started_ms;
    bool received;        /* balancing has sent it a replica */
    uint64_t received_ms; /* when the last such move began */
};

struct plan_memory {
    struct idmap resting;
    struct idmap conducts;
    struct idmap left;
    struct list_node left_by_age; /* oldest first; set up with the first of them */
    uint64_t shape;               /* a hash of what shares depend on: nodes, rules, ranges */
    uint64_t shape_ms;            /* when that changed last */
    uint64_t upset_ms; /* when a move ended last that did not aim at the present shares */
};

void plan_memory_done(struct plan_memory *memory);
/* An operator of the range failed: nothing is tried there for a while. */
void plan_memory_failed(struct plan_memory *memory, const struct plan_operator *failed,
                        uint64_t now_ms, bool urgent, const char *why);
void plan_memory_succeeded(struct plan_memory *memory, uint64_t range_id);
/* NULL: it does not rest. */
const struct plan_resting *plan_memory_resting(const struct plan_memory *memory, uint64_t range_id,
                                               uint64_t now_ms);
/* Forgets what has rested for long enough that its next failure is a new one. */
void plan_memory_sweep(struct plan_memory *memory, uint64_t now_ms);

void plan_memory_leaves(struct plan_memory *memory, uint64_t range_id, uint64_t node_id,
                        uint64_t now_ms);
bool plan_memory_left_lately(const struct plan_memory *memory, uint64_t range_id, uint64_t node_id,
                             uint64_t now_ms);

/* Forgets departures up to the last change of shape, or upset. False: none. */
bool plan_memory_forget_outdated(struct plan_memory *memory);

/* To be called once in a round for each node. True: it may be given leaders. */
bool plan_memory_watch(struct plan_memory *memory, const struct plan_node *node, uint64_t now_ms);

/* About how much of a watched node's disk is its reserve; 0: not known. */
uint64_t plan_memory_reserve_bytes(const struct plan_memory *memory, const struct plan_node *node);

/* Balancing begins to send a replica to a node that is watched. */
void plan_memory_receives(struct plan_memory *memory, const struct plan_node *node,
                          uint64_t now_ms);
/* How long ago it did so last; UINT64_MAX: never. */
uint64_t plan_memory_received_ms_ago(const struct plan_memory *memory, const struct plan_node *node,
                                     uint64_t now_ms);

#endif
