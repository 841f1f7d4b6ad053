/* Which history the ranges may forget, as part of the replicated state: the permitted safe point,
 * the history holds (base/control/control.h), whether a restore is under way, and the role.
 *
 * Invariants (placement_history_valid):
 * 1. The permitted point only grows, except when an empty cluster becomes a standby, or a restored
 *    placement learns that it has. No range passes what its node has heard of it.
 * 2. No active hold is below the permitted point. So a hold is true as soon as it is granted.
 * 3. A generation is given out once. */
#ifndef FLOTILLA_PLACEMENT_STATE_HISTORY_H
#define FLOTILLA_PLACEMENT_STATE_HISTORY_H

#include "base/control/control.h"
#include "placement/state/reopenings.h"
#include "placement/state/versions.h"

/* A scan's hold lasts so long after its last page, whose answer may have been lost. */
#define PLACEMENT_SCAN_END_MS 30000U

/* While nodes report, a permit is logged at this interval. Of a longer gap, only the first
 * PLACEMENT_GAP_COUNTED_MS count against the holds, and the rest is an outage. So holds age however
 * often placement restarts. */
#define PLACEMENT_PERMIT_INTERVAL_MS 10000U
#define PLACEMENT_GAP_COUNTED_MS 30000U

/* Since cluster version 9. Its record has the three fields as varints. */
struct placement_uptime {
    uint64_t seen_ts; /* of the last permit; 0: outages are not noticed yet */
    /* For the feeds of tenants, which expire by the age of their position: when the last outage
     * ended, and its length with that of the earlier ones which such a feed has not yet passed. */
    uint64_t outage_end_ts, outage_ms;
};

struct placement_history {
    uint64_t permitted_ts; /* 0 until the first command */
    uint64_t last_generation;
    /* Rises when a restore begins and when it ends, so it is odd while one is under way. Nodes
     * keep the highest that they have heard, and a late answer cannot undo a change. From cluster
     * version 7, a restore that finishes raises it to the timestamp of that moment. */
    uint64_t restore_phase;
    uint64_t restore_id;
    struct role_record role; /* roles.h */
    uint64_t successor;      /* as in cluster_phase; since cluster version 8 */
    /* The cluster's id, exclusive-or that of the cluster where its history began, which planned
     * switches have handed on. So a copy with a new identity gets a new origin. Likewise. */
    uint64_t origin_shift;
    struct placement_reopenings reopenings;
    struct history_hold *holds; /* ascending by name; it owns their names and notes */
    uint32_t hold_count, hold_cap;
    struct placement_uptime uptime; /* in a record of its own, which backups leave out */
};

/* Lets overdue holds expire, and raises the permitted point as far as the others allow. */
struct placement_permit {
    uint64_t now_ts, wanted_ts;
};

/* A request that changes something, with a timestamp that the leader took for it. */
struct placement_control {
    uint64_t now_ts;
    struct control_request request;
};

static inline bool placement_control_is_of_hold(const struct placement_control *control) {
    return control->request.op >= CONTROL_ACQUIRE && control->request.op <= CONTROL_DROP;
}

/* Of a restore, or of the cluster's role. */
static inline bool placement_control_is_of_phase(const struct placement_control *control) {
    return control->request.op >= CONTROL_RESTORE_BEGIN && control->request.op != CONTROL_ROLE;
}

/* Without these, the stored history could not be read again. */
static inline bool placement_control_has_sound_role(const struct placement_control *control) {
    const struct control_request *request = &control->request;
    const bool ends_copy = request->op == CONTROL_FOLLOW && request->restore_id;
    return !control_op_is_of_role(request->op) ||
           (request->role.backup_id && (!ends_copy || request->role.moment_ts));
}

static inline bool placement_history_restoring(const struct placement_history *history) {
    return history->restore_phase % 2 == 1;
}

/* Even, since the cluster is open, and as near to the timestamp as that allows. */
static inline uint64_t placement_history_open_phase_at(uint64_t ts) {
    return ts - (ts % 2);
}

/* Whether a demotion with this owner and successor has nothing left to do. */
static inline bool placement_history_is_demoted_for(const struct placement_history *history,
                                                    uint64_t owner, uint64_t successor) {
    if (history->role.role != CLUSTER_DEMOTED) return false;
    if (!successor) return history->role.owner == owner;
    return history->successor == successor && history->role.owner >= owner;
}

static inline struct cluster_phase
placement_history_phase(const struct placement_history *history) {
    return (struct cluster_phase){.number = history->restore_phase,
                                  .role = history->role.role,
                                  .moment_ts = history->role.moment_ts,
                                  .successor = history->successor,
                                  .promoted_ts = history->role.promoted_ts};
}

void placement_history_done(struct placement_history *history);
/* NULL: there is none. Valid until the next change. */
struct history_hold *placement_history_find(const struct placement_history *history,
                                            struct slice name);
void placement_history_erase(struct placement_history *history, struct history_hold *hold);
/* Takes a copy of a hold that another placement has granted, in place of one with its name. It
 * changes nothing if the hold is malformed, its history is not kept, or the table is full. */
void placement_history_adopt(struct placement_history *history, const struct history_hold *hold);
/* For when the cluster gets other data. The feeds of a standby's primary count as dropped. */
void placement_history_end_holds(struct placement_history *history, uint32_t cluster_version);
/* Copies the note into a hold of a history. */
void placement_history_set_note(struct history_hold *hold, struct slice note);
/* Whether a permit has to show that the cluster is up. */
bool placement_history_is_uptime_due(const struct placement_history *history, uint64_t now_ts);
/* Whether `permit` would end a hold, or raise the permitted point by `step_ts` at least. */
bool placement_history_is_due(const struct placement_history *history,
                              struct placement_permit permit, uint64_t step_ts);
void placement_history_permit(struct placement_history *history, struct placement_permit permit);

/* The checks of ACQUIRE, MOVE, RELEASE and DROP that need no state. INVALID, with a sentence. */
enum status placement_history_check_request(const struct placement_control *control,
                                            struct buf *why) MUST_CHECK;
/* For the leader, before it proposes. If this is the ACQUIRE of a scan that has ended, it gets a
 * lifetime that ends PLACEMENT_SCAN_END_MS from now. Members of every release apply that alike. */
void placement_history_limit_ended_scan(struct placement_control *control);
/* Whether it is a scan's ACQUIRE that is not worth an entry of the log: it repeats a recent one,
 * or its timestamp is younger than `young_ms`, or too old to be kept, or its user has no room. With
 * `must_hold`, only a repeat is skipped. */
bool placement_history_can_skip(const struct placement_history *history,
                                const struct placement_control *control, uint64_t young_ms);
/* Applies one of these four. A refusal appends a sentence and changes nothing. */
enum status placement_history_apply(struct placement_history *history,
                                    const struct placement_control *control,
                                    uint32_t cluster_version, struct buf *why) MUST_CHECK;

/* permitted ts, last generation, restore phase, restore id, count: varints ‖ hold* ‖
 * a role record, if it names a backup ‖ successor u64 ‖ origin shift u64 ‖ reopenings; the last
 * three without those at the end that are 0 or empty */
void placement_history_encode(struct buf *out, const struct placement_history *history);
/* Into an empty one. A failure sticks to the decoder. */
void placement_history_decode(struct decoder *in, struct placement_history *history);
bool placement_history_valid(const struct placement_history *history);

#endif
