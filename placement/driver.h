/* The state of one member, behind placement.h. Known to service/, report/ and driver/.
 *
 * A member is in one of three states, and follow_leadership in driver/driver.c moves it:
 *   follows                 it takes only Raft messages
 *   leads, not yet serving  no entry of its own term is applied yet, so what earlier leaders
 *                           committed may be missing
 *   serves                  until its role or term changes
 * Even while it serves, each answer needs the lease (service/leadership.c). */
#ifndef FLOTILLA_PLACEMENT_DRIVER_H
#define FLOTILLA_PLACEMENT_DRIVER_H

#include <stdatomic.h>

#include "base/containers/arena.h"
#include "base/containers/list.h"
#include "base/prng.h"
#include "placement/admin.h"
#include "placement/oracle/pace.h"
#include "placement/oracle/timestamps.h"
#include "placement/oracle/wall_clock.h"
#include "placement/placement.h"
#include "placement/service/events.h"
#include "placement/service/promise.h"
#include "placement/state/state.h"
#include "placement/view/survey.h"
#include "placement/view/survival.h"
#include "placement/view/view.h"
#include "raft/host/host.h"

/* Ready works taken in one turn; what is left waits for the next. */
#define PLACEMENT_WORKS_MAX 8u
/* How soon a node comes back while something is waiting for it: well below an election time-out, so
 * that the replicas of a range come into being together. */
#define PLACEMENT_EAGER_HEARTBEAT_MS 20u
/* A frame between members: version u8 ‖ sender's wall clock in ms u64 ‖ Raft message
 * (raft/message_codec.h). */
#define PLACEMENT_FRAME_VERSION 2u
/* Range ids are positive, so the group of placement never meets a range's in a shared engine. */
#define PLACEMENT_RAFT_GROUP 0u

/* One ready work between raft_ready and the end of the turn. Pointers borrow from the core. */
struct placement_work {
    struct raft_append append;
    const struct raft_message *after_append;
    uint32_t after_append_count;
    const struct raft_entry *committed;
    uint32_t committed_count;
};

/* A registration on its way through the log. */
struct placement_waiter {
    struct list_node in_waiters; /* ascending by id.index */
    struct raft_log_id id;
    struct placement_uuid uuid;
    uint64_t incarnation;
    placement_register_fn *done;
    void *ctx;
};

/* A request for timestamps that waits for the bound, the lease or the clock. */
struct placement_timestamp_wait {
    uint32_t count;
    placement_timestamps_fn *done;
    void *ctx;
};

/* How the leading member holds back requests for timestamps (service/timestamps.c). */
struct placement_throttle {
    struct placement_pace pace;
    uint64_t since_us; /* the oldest request waits for the clock; 0: it does not */
    uint64_t last_us;  /* when one last had to; 0: never in this leadership */
};

/* Ids that were taken through the log in this leadership and that no node has yet. What is left at
 * its end is never used. */
struct placement_range_ids {
    uint64_t next, end;
    uint64_t asked_index; /* of the RANGE_IDS on its way, until it is applied */
};

/* A directory that waits for its record (placement_driver_join). */
struct placement_join_wait {
    struct raft_log_id id;
    placement_join_fn *done;
    void *ctx;
};

/* Joins on their way through the log: few, since members are. */
#define PLACEMENT_JOINS_MAX 16u

/* When a member was heard last, and what its clock showed. */
struct placement_member_clock {
    uint64_t member_id; /* 0: free */
    struct placement_heard_clock heard;
};

/* The members themselves (service/members.c). */
struct placement_membership {
    uint64_t version;     /* placement_driver_members_version */
    uint64_t leader;      /* as the version has it */
    uint64_t leader_us;   /* since when this member knows that leader, or none */
    uint64_t next_us;     /* when the leading member looks again what is to be done */
    uint64_t asked_index; /* of the MEMBER on its way, until it is applied */
    uint32_t join_count;
    struct placement_join_wait joins[PLACEMENT_JOINS_MAX]; /* ascending by id.index */
    struct placement_member_clock clocks[RAFT_REPLICAS_MAX];
};

/* Somebody who waits for what he wants to be durable (driver/driver_admin.c). */
struct placement_admin_wait {
    struct raft_log_id id;
    enum placement_admin_what what;
    placement_admin_fn *done;
    void *ctx;
};

struct placement_admin_waits {
    uint32_t count;
    struct placement_admin_wait items[PLACEMENT_ADMIN_WAITS_MAX]; /* ascending by id.index */
    /* The last proposal that sets which schedulers are paused, and what it sets. */
    struct raft_log_id paused_id;
    struct placement_pauses pauses;
};

/* A person's operator that waits for a round, which shows the newest nodes and ranges. */
struct placement_operator_wait {
    uint64_t round;                         /* its number */
    struct placement_admin_request request; /* its key and value are those below */
    struct buf kind, split_key;
    placement_admin_fn *done;
    void *ctx;
};

struct placement_operator_waits {
    uint32_t count;
    struct placement_operator_wait items[PLACEMENT_ADMIN_WAITS_MAX]; /* the oldest first */
};

/* A round of planning. It may outlast the leadership that began it (service/rounds.c). */
struct placement_round {
    placement_round_fn *start; /* NULL: rounds run within a turn */
    void *ctx;
    struct planner *planner; /* NULL: no round is away. The runner's, until `over` */
    struct plan_view view;
    _Atomic bool over;
    struct placement_survey abandoned; /* owns the view's arrays once that leadership has ended */
};

enum placement_phase { PLACEMENT_RESTING, PLACEMENT_SURVEYING, PLACEMENT_PLANNING };

/* What the leading member plans (service/rounds.c, service/planning.c). */
struct placement_planning {
    enum placement_phase phase;
    struct planner *planner; /* or its stand-in; NULL: this member does not serve */
    struct placement_survey survey, next_survey; /* the last whole one; the one being taken */
    bool restoring;                              /* when the last survey began */
    bool outdated; /* nodes, settings or rules have changed since the last survey began */
    uint64_t begun, finished, wanted; /* numbers of rounds; the last is not to wait for its time */
    uint64_t next_us;                 /* of the next round, or of the survey's next slice */
    uint64_t heard_us;                /* no round begins before: nodes are yet to be heard */
    uint64_t listened_us;             /* the last turn in which heartbeats could be taken */
    uint64_t logged_begun, logged_ended;  /* operator id, and number of the last that was logged */
    uint64_t alarms_us[PLACEMENT_ALARMS]; /* since when (alarms.c); 0: it does not hold */
};

/* What one walk over all ranges has counted. Of `status` and `nodes`, only numbers are valid. */
struct placement_counts {
    struct placement_status status;
    struct placement_node_status *nodes; /* owned; NULL: the walk has not begun */
    struct buf endangered;               /* ids, u64 each, of ranges that may lack a majority */
};

/* Of the leading member (service/census.c). */
struct placement_census {
    struct placement_counts last, next; /* whole; under way */
    struct placement_survival last_survival, next_survival;
    struct buf cursor; /* the key at which `next` goes on */
    uint64_t next_us;  /* of the next slice */
};

/* The member that the lead is about to go to (service/writers.c). */
struct placement_following {
    uint64_t member_id; /* 0: none */
    uint64_t since_us;  /* it has been worth the move at every look since */
    uint64_t next_us;   /* of the next look */
};

/* What the leading member of a standby has heard of its follower (service/follower.c). */
struct placement_follower {
    uint64_t heard_us;       /* from any follower; at first, when this member began to serve */
    uint64_t owner_heard_us; /* from the one that owns the standby; 0: not yet */
    int64_t ahead_ms;        /* by so much this member's wall clock is ahead of the primary's */
    uint64_t compared_ts;    /* of the last manifest that gave a lower bound for that; 0: none */
    int64_t least_ms;        /* that bound */
    char stall[ROLE_TROUBLE_BYTES_MAX + 1];
};

/* A restored placement waits for the nodes' copies of the role (service/recall.c). */
struct placement_recall {
    bool waits;
    uint64_t until_us; /* for a majority; 0 until the first node has registered */
};

/* What the leading member knows of plaintext beside the replicated state (service/plaintext.c). */
struct placement_plaintext {
    uint64_t heard_us;        /* of a caller that accepts it; at first, when this member began */
    bool is_heard;            /* there was such a caller in this leadership */
    uint64_t leased_until_us; /* no router has a lease from then on */
    uint64_t paused_until_us; /* none is granted before, because a restore is about to begin */
    uint64_t asked_index;     /* of the PLAINTEXT on its way, until it is applied */
};

struct placement_driver {
    struct placement_config config; /* split_keys: not kept */
    struct buf split_keys;          /* as FORM carries them */
    uint32_t split_key_count;
    struct storage_engine *engine;
    struct placement_transport transport;
    const struct clock *clock;
    struct prng prng;

    struct raft *raft;
    struct raft_host host;        /* log and hard state */
    struct raft_log_id log_base;  /* last compacted entry */
    struct raft_conf_state conf;  /* as applied */
    struct raft_log_id applied;   /* last applied entry */
    struct placement_state state; /* as applied */
    struct placement_promise promise;

    uint64_t now_us; /* of the latest call */
    uint64_t next_tick_us;
    struct storage_batch *batch;   /* log and hard state of this turn, to be synced */
    struct storage_batch *effects; /* of applied entries: buffered, the log is the durable copy */
    struct placement_work works[PLACEMENT_WORKS_MAX];
    uint32_t work_count;
    bool sync_needed; /* `batch` promises something */
    bool wakened;     /* an input came that a turn must look at */

    uint64_t migration_term; /* in which this member has proposed to migrate the cluster */
    bool has_old_leader;     /* it has followed a leader that served below the oldest version */

    uint64_t serving_term;       /* 0: not serving */
    uint64_t housekeeping_index; /* FORM or BIRTH on its way, until it is applied */
    uint64_t permit_index;       /* likewise, of a PERMIT */
    uint64_t young_scan_ms;      /* a scan at a younger version needs no history hold yet */
    uint64_t first_book_version; /* when this member began to serve */
    uint64_t note_synced_us;     /* when SYNCED may be proposed next */
    struct placement_timestamps timestamps;
    struct placement_throttle throttle;
    struct placement_wall wall;
    uint64_t confirm_us; /* when the others' clocks are looked at next */
    bool clock_refused;  /* and said */
    struct placement_membership membership;
    struct placement_arrival *arrival; /* owned; NULL: the owner does not ask (arrival.h) */
    struct placement_following following;
    struct placement_follower follower;
    struct placement_recall recall;
    struct placement_plaintext plaintext;
    struct placement_view view;
    struct placement_planning planning;
    struct placement_round round;
    struct placement_census census;
    struct placement_operator_waits operator_waits;
    struct placement_events events;
    struct placement_admin_waits admin_waits;
    struct list_node attempts; /* the open ones of requests with an id (driver/once.c) */
    struct placement_range_ids range_ids;
    struct list_node waiters;
    uint32_t waiter_count;
    struct placement_timestamp_wait *queue; /* ring of PLACEMENT_TIMESTAMP_QUEUE_MAX */
    uint32_t queue_head, queue_count;
    uint64_t queued_timestamps;

    struct arena arena;  /* decoded messages of one call */
    struct buf scratch;  /* bytes of one call */
    struct buf text;     /* borrowed by the last answer */
    struct arena answer; /* likewise: its arrays */
};

#endif
