/* Lanes: where writes that span ranges wait for each other, to go as a group (group.h).
 *
 * Writes of one user and priority share a lane if they overwrite no hot key, or if their most
 * contended key is the same. Reserved keys do not count. While a lane is not crowded, its writes go
 * alone and at once. In a crowded one, those that come while a group is under way form the next.
 *
 * Waiting saves work and decides nothing. Each waiting write is a call, which bounds their number.
 * Private to router/coordinator/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_LANE_H
#define FLOTILLA_ROUTER_COORDINATOR_LANE_H

#include "router/coordinator/batch/alone.h"
#include "router/coordinator/batch/width.h"
#include "router/coordinator/wait/wait.h"
#include "router/core/core.h"

struct router_lanes {
    struct router *router;
    const struct coordinator_sleep_lines *turns; /* of lone writes (sleep_keys.c) */
    struct bytesmap by_name;
    struct list_node due;      /* lanes whose next group begins at the next flush */
    uint64_t closed_until_us;  /* a range has shown that it knows no groups */
    uint64_t crowded_until_us; /* the latest of any lane */
    uint64_t queue_us;         /* that prewrites have lately spent in a node's queue */
    uint32_t waiting;          /* in all lanes */
    struct buf name;           /* scratch */
    struct router_key_heat heat;
    struct router_width width;
    uint64_t members; /* of all its groups so far */
};

/* It lives while it has writes, or is crowded. */
struct router_lane {
    struct bytesmap_node by_name;
    struct list_node in_due;
    struct router_lanes *lanes;
    struct router_alarm alarm;
    struct slice key; /* for which its writes contend; empty: they overwrite no hot one */
    bool is_sequence; /* it has the first attempts of one sequence (router_request), and no key */
    struct list_node queue;
    uint32_t writes, waiting; /* all of them; those in the queue */
    /* Only the newest departure is waited for, so one that is stuck holds the lane up once. */
    uint64_t departure, departed_us;
    uint32_t under_way;
    uint32_t room;    /* the members with which its last group would have been full */
    bool left_behind; /* it had no room for the ranges of the writes that wait */
    bool sparse;      /* its last group had more ranges than members; set by that group */
    /* The next departure is put off until then, or until so many writes wait. */
    uint64_t held_until_us;
    uint32_t expected;
    uint64_t crowded_until_us;
    uint64_t gathers_until;  /* the first departure after those with forwarded writes */
    uint8_t priority;        /* of its writes, as in their ages */
    uint64_t mixed_until_us; /* one of another priority has wanted its key */
    uint8_t name[];
};

/* Of a write; zeroed at first. */
struct router_lane_place {
    struct router_lane *lane; /* NULL: it is in none */
    struct list_node in_queue;
    bool waits;
    uint64_t departure; /* with which it is under way; 0: none */
};

void router_lanes_init(struct router_lanes *lanes, struct router *router,
                       const struct coordinator_sleep_lines *turns);
void router_lanes_done(struct router_lanes *lanes);                  /* no write is left */
uint32_t router_lanes_members_max(const struct router_lanes *lanes); /* of one group */
/* Whether a member's operation makes its group wait for the key. A put of an absent key does not.
 */
bool router_lane_takes_turns(const struct txn_command *command, const struct txn_op *op);
/* A guess, before a new write is routed, whether it will wait in a lane. */
bool router_lanes_may_take(const struct router_lanes *lanes, const struct txn_command *command);
/* NO_CAUSE: the write waits. Else it is to go alone now, and leaves when that attempt is over. */
enum router_alone_cause router_lane_enter(struct router_lanes *lanes,
                                          struct router_lane_place *place,
                                          const struct router_call *call,
                                          const struct txn_command *command);
/* Likewise for a forwarded write. It is one of many, so it always waits. False: it cannot. */
bool router_lane_enter_crowd(struct router_lanes *lanes, struct router_lane_place *place,
                             const struct router_call *call, const struct txn_command *command);
/* The write waits for the next flush, in the lane of its sequence. False: it cannot be a member. */
bool router_lane_enter_sequence(struct router_lanes *lanes, struct router_lane_place *place,
                                const struct router_call *call, const struct txn_command *command,
                                uint64_t sequence);
/* Whether writes of that sequence wait there. */
bool router_lanes_gather_sequence(struct router_lanes *lanes, const struct router_call *call,
                                  uint64_t sequence);
/* For a new write of one range: the lane in which it would wait if it spanned ranges, provided that
 * groups take turns at its key. With only escrow adds and inserts: provided that the next group
 * leaves within DELAY_ESCROW_JOIN_US. Else NULL. */
struct router_lane *router_lanes_find_departing(struct router_lanes *lanes,
                                                struct router_call *call);
void router_lane_ride(struct router_lane *lane, struct router_lane_place *place);
void router_lane_leave(struct router_lane_place *place); /* if it is in one */
/* Its group has left it out, so nobody waits for it. */
void router_lane_arrive(struct router_lane_place *place);
/* At the front. No group departs before the pause is over. */
void router_lane_wait_again(struct router_lane_place *place, uint64_t pause_us);
/* Its group is about to be answered. The next one waits a little for those clients' next writes. */
void router_lane_expect_return(const struct router_lane_place *place);

/* Begins the next departure of a lane that is due; NULL: none is. */
struct router_lane *router_lanes_depart(struct router_lanes *lanes);
/* The first write that waits joins it; NULL: none waits. */
struct router_lane_place *router_lane_board(struct router_lane *lane);
/* The departure is too wide for the writes that still wait. They would gain nothing by waiting. */
void router_lane_depart_again(struct router_lane *lane);

#endif
