/* The planner: from what is known of a cluster, what should be done about it next.
 *
 * A deterministic state machine without clock, I/O or randomness of its own; may include base/
 * only. The leading member of placement hands it a view about once a second, and passes what it
 * orders to the ranges' leaders; `./dev placement-sim` hands it virtual clusters.
 *
 *   view (plan_view)  --plan_round-->  operators (plan_operator)  --their present step-->  orders
 *
 * An operator changes one range, by steps; the next step begins when the view shows that the one
 * before is reached. So nothing is lost when a step is ordered twice, by two leaders of placement,
 * or never arrives. Operators are volatile, as in PD and CockroachDB: a new leader of placement
 * plans anew from where the ranges stand.
 *
 * Invariants:
 * 1. A range has one operator at a time.
 * 2. No operator is made from an incomplete view. After mass loss only what a person gives up
 *    (PLAN_NODE_REMOVING) is replaced.
 * 3. No step takes a voter that a range needs; none makes isolation worse than with the replica
 *    that it moves, unless that one is lost, or a person removes its node.
 * 4. The replicas of a damaged range are added, moved and removed only by a person: nobody else
 *    knows which of them is whole. */
#ifndef FLOTILLA_PLACEMENT_PLAN_PLAN_H
#define FLOTILLA_PLACEMENT_PLAN_PLAN_H

#include "base/control/settings.h"
#include "base/slice.h"
#include "base/status.h"

#define PLAN_REPLICAS_MAX 16u /* as PLACEMENT_REPLICAS_MAX */
#define PLAN_PARTNERS_MAX 4u  /* as PLACEMENT_PARTNERS_MAX */
#define PLAN_LEVELS_MAX SETTING_LEVELS_MAX
#define PLAN_STEPS_MAX 12u      /* of one operator */
#define PLAN_ISOLATED_MAX 32u   /* as PLACEMENT_ISOLATIONS_MAX */
#define PLAN_NAME_BYTES_MAX 64u /* as PLACEMENT_NAME_BYTES_MAX */
#define PLAN_REASON_BYTES_MAX 256u
#define PLAN_NOWHERE UINT32_MAX /* no node: an index into plan_view.nodes otherwise */

/* ---- the view ---- */

enum plan_node_state {
    PLAN_NODE_UP,
    PLAN_NODE_DRAINING, /* leads nothing: it is about to be restarted */
    PLAN_NODE_REMOVING, /* shall have no replica either, and is forgotten then */
};

/* Why a node is judged unfit (fitness.h). */
enum plan_ailment {
    PLAN_FIT,
    PLAN_FULL,
    PLAN_SLOW_DISK,
    PLAN_BAD_LINK,
    PLAN_LAG,
    PLAN_BACKLOG,
    PLAN_SLOW_READS,
    PLAN_SLOW_SERVICE,
    PLAN_AILMENTS
};

struct plan_ailment_words {
    const char *name, *what, *advice; /* a word for programs, and two clauses for people */
};
const struct plan_ailment_words *plan_ailment_words(enum plan_ailment ailment);

struct plan_node {
    uint64_t node_id;
    char name[PLAN_NAME_BYTES_MAX + 1]; /* empty: it has none */
    enum plan_node_state state;
    bool alive;         /* heard lately */
    bool unfit;         /* lost what it had promised: nothing of it counts as live */
    uint64_t silent_ms; /* since it was last heard; counted anew by each leader of placement */
    uint64_t capacity_bytes, available_bytes; /* of the disk; capacity 0: not known */
    /* Where it is, from the widest level to the narrowest (settings.levels): equal numbers are the
     * same place within the same wider one; 0: not said. */
    uint32_t places[PLAN_LEVELS_MAX];
    uint64_t started_ms_ago;         /* a node that has just come gets its leaders back slowly */
    enum plan_ailment ailment;       /* with one, it leads nothing and gets nothing */
    uint32_t workers;                /* 0: it has not said, nor the next field */
    uint64_t split_operations_per_s; /* the load at which it splits a range; 0: never */
    uint32_t idle_workers;
    uint32_t cpu_percent;      /* of the CPU time that its process may use */
    uint32_t processor_millis; /* thousandths of a processor that it may use; 0: it has not said */
    uint32_t weight_millis;    /* as a person has set it: 1000 for an average node; 0: not set */
};

enum plan_role { PLAN_VOTER, PLAN_LEARNER, PLAN_CHANGING /* of a joint configuration */ };

struct plan_replica {
    uint32_t node; /* index; PLAN_NOWHERE: on a node that placement does not know */
    enum plan_role role;
};

struct plan_range {
    uint64_t range_id;
    uint64_t conf_version, span_version;
    uint64_t bytes, log_bytes;          /* of data, and of its leader's log; approximate */
    uint32_t writes_per_s, reads_per_s; /* averages of the last minute, from its leader */
    bool hot_key;                       /* nearly all of its load is on one key: no split helps */
    bool kept_whole;                    /* it is due to split, but that would part most writes */
    bool worker_saturated;              /* on its leader; known only with kept_whole */
    uint64_t merge_bytes_max;           /* its leader would split a larger merge; 0: none */
    bool begins_at_birth_key;           /* the cluster was born with a boundary at its start */
    bool split_kept;                    /* a person wants the boundary at its start to stay */
    bool damaged;                       /* its replicas differ, or one cannot be read */
    uint32_t rule;                      /* index into plan_view.rules */
    uint32_t
        isolated; /* the isolated prefix of its first key, from 1 on, the oldest first; 0: none */
    struct slice border; /* its first key under another rule or isolated prefix; empty: none */
    uint32_t leader;     /* PLAN_NOWHERE: none known */
    uint32_t replica_count;
    struct plan_replica replicas[PLAN_REPLICAS_MAX];
    uint64_t partners[PLAN_PARTNERS_MAX]; /* ids of ranges that it often commits with, then zeros */
    /* What large requests cost on top of the two rates, in small requests. */
    uint32_t extra_writes_per_s, extra_reads_per_s;
};

/* What a person wants of the ranges of a key span. */
struct plan_rule {
    uint32_t replicas;    /* voters; odd */
    uint32_t spread_over; /* replicas are in different places down to this level; 0: only nodes */
    /* Where all replicas shall be, and where the leader, as a place of a level; level 0: anywhere.
     * Levels count from 1 here. */
    uint32_t replicas_level, replicas_place;
    uint32_t leader_level, leader_place;
    bool followers_only; /* the leader's replica need not be in replicas_place */
    bool of_own_rows;    /* it stands for the strongest rule, in the ranges of the cluster's rows */
};

struct plan_view {
    uint64_t now_ms; /* steady; of the same clock at each round */
    bool complete;   /* every living node has reported all its replicas, since placement's leader
                        leads and for every range a leader is known or known to be lost */
    uint32_t node_count;
    const struct plan_node *nodes; /* ascending by id */
    uint32_t range_count;
    const struct plan_range *ranges; /* in key order, covering the key space */
    uint32_t rule_count;
    const struct plan_rule *rules; /* at least one */
    uint32_t isolated_count;       /* of prefixes */
    uint64_t isolated_stamp;       /* differs if the prefixes do; not 0 if there are any */
    struct cluster_settings settings;
    bool filling;         /* a restore stages tables, which a move would void */
    bool merge_bytes_set; /* a person has set settings.merge_bytes, so no merge is larger */
};

/* ---- what is done ---- */

enum plan_scheduler {
    PLAN_BY_HAND, /* a person's: never paused */
    PLAN_REPAIR,  /* a node is gone; too few or too many replicas; learners left behind */
    PLAN_RULES,   /* replicas or leaders at places where they should not be */
    PLAN_DRAIN,
    PLAN_BALANCE_LEADERS,
    PLAN_BALANCE_REPLICAS,
    PLAN_HOT,   /* load */
    PLAN_MERGE, /* replicas of small neighbours are brought together, then merged */
    /* New ones come last: an older program reads the setting `paused` up to a name that it lacks.
     */
    PLAN_COLOCATE, /* ranges that commit together are led on one node */
    PLAN_PEERS,    /* a node shares ranges with few others */
    PLAN_SCHEDULERS,
};
const char *plan_scheduler_name(enum plan_scheduler scheduler);

enum plan_step_kind {
    PLAN_STEP_MOVE,  /* node `to` has a voter and node `from` no replica; one of them may be 0 */
    PLAN_STEP_LEAD,  /* node `to` leads */
    PLAN_STEP_SPLIT, /* at `key`, or in the middle when that is empty */
    PLAN_STEP_MERGE, /* with its right neighbour */
};

struct plan_step {
    enum plan_step_kind kind;
    uint64_t to, from; /* ids of nodes */
};

struct plan_operator {
    uint64_t operator_id;
    uint64_t range_id;
    enum plan_scheduler scheduler;
    uint32_t step_count, at; /* steps[at] is under way */
    struct plan_step steps[PLAN_STEPS_MAX];
    uint64_t span_version; /* when it began, and after its own splits and merges */
    uint64_t conf_version; /* that a scheduler planned it on */
    uint64_t began_ms, step_began_ms;
    uint64_t bytes;              /* that it moves */
    uint64_t neighbour_range_id; /* that it is merged with, and that stays as it is meanwhile */
    bool force;
    struct buf key;                     /* of PLAN_STEP_SPLIT */
    char reason[PLAN_REASON_BYTES_MAX]; /* in words, for people */
};

enum plan_end { PLAN_FINISHED, PLAN_LATE, PLAN_POINTLESS, PLAN_REFUSED, PLAN_CANCELLED };
const char *plan_end_name(enum plan_end end);

struct planner;

#define PLAN_ENDED_MAX 256u
#define PLAN_PROBLEMS_MAX 64u

/* Operator ids begin at `first_operator_id`, so that those of two leaderships differ. */
struct planner *planner_new(uint64_t first_operator_id);
void planner_free(struct planner *planner);

/* Ends operators that are finished, late or pointless, and makes new ones. Takes time in proportion
 * to the ranges: 100,000 in less than a second. */
void planner_round(struct planner *planner, const struct plan_view *view);

/* The operator of the range; NULL: none. Borrowed until the next call that changes something. */
const struct plan_operator *planner_operator(const struct planner *planner, uint64_t range_id);
/* In the order of their ids: *cursor 0 begins. NULL: no more. */
const struct plan_operator *planner_next(const struct planner *planner, uint64_t *cursor);
uint32_t planner_operator_count(const struct planner *planner);

/* The range's leader has refused the step for good, or a person cancels. NOT_FOUND. */
enum status planner_end(struct planner *planner, uint64_t operator_id, enum plan_end end,
                        struct slice why) MUST_CHECK;

/* A person's operator. It takes the place of one that the planner made. EXISTS: another person's is
 * under way there; INVALID: `error` says why it cannot be. */
enum status planner_add(struct planner *planner, const struct plan_view *view, uint64_t range_id,
                        const struct plan_step *steps, uint32_t step_count, struct slice key,
                        bool force, struct buf *error, uint64_t *ret_operator_id) MUST_CHECK;

/* The last operators that ended, newest first: *cursor 0 begins. NULL: no more. */
struct plan_ended {
    uint64_t number; /* 1, 2, 3, … as they ended */
    struct plan_operator operator_;
    enum plan_end end;
    uint64_t ended_ms;
    char why[PLAN_REASON_BYTES_MAX];
};
const struct plan_ended *planner_ended(const struct planner *planner, uint64_t *cursor);

/* ---- a round on another thread ---- */

/* A copy of the planner's operators and problems. It answers questions and takes planner_end while
 * the planner is in a round. Its cost does not depend on the number of ranges. */
struct planner *planner_stand_in(const struct planner *planner);
typedef bool plan_may_start_fn(void *ctx, const struct plan_operator *planned);
/* After that round: ends what has ended at the stand-in, and frees it. New operators that may not
 * start are withdrawn without a trace; returns how many. */
uint32_t planner_resume(struct planner *planner, struct planner *stand_in,
                        plan_may_start_fn *may_start, void *ctx);

/* ---- what stands in the way, for status and for `node drain` ---- */

/* Why the planner does nothing, or cannot do what it should, in words; empty: all is well. */
struct plan_problem {
    uint64_t node_id, range_id; /* 0: of none in particular */
    char text[PLAN_REASON_BYTES_MAX];
};
/* Of the last round; borrowed until the next. At most 64 are kept, `ret_total` counts all. */
const struct plan_problem *planner_problems(const struct planner *planner, uint32_t *ret_count,
                                            uint32_t *ret_total);

/* ---- how far an isolated prefix has come ---- */

enum plan_isolated_obstacle {
    PLAN_ISOLATED_UNHINDERED,
    PLAN_ISOLATED_TOO_FEW_NODES,
    PLAN_ISOLATED_NO_PLACE, /* no node that should lead some range can get a replica of it */
    PLAN_ISOLATED_PAUSED,
};

struct plan_isolated {
    uint64_t range_id; /* the first that begins with the prefix; 0: none does yet */
    uint32_t range_count;
    uint64_t node_id;         /* that is dedicated to it; 0: none is */
    uint32_t leaders_to_move; /* to that node, or away from it */
    enum plan_isolated_obstacle obstacle;
    uint64_t stuck_range_id; /* of NO_PLACE */
};
/* Of the last round; borrowed until the next. `number`: as in plan_range.isolated. NULL: that round
 * had an incomplete view, or one with another stamp. */
const struct plan_isolated *planner_isolated(const struct planner *planner, uint64_t stamp,
                                             uint32_t number);

void planner_check(const struct planner *planner);

#endif
