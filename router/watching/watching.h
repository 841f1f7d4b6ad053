/* The state of a watch, and what router/watch.c asks of its parts.
 *
 * A watch's intervals are cut into *pieces*, one for each range. Each piece has a position, and
 * keeps one question waiting at its range (pieces.c). The *frontier* is the least position: every
 * event up to it has arrived. *Rounds* raise the positions of pieces in which nothing happens
 * (rounds.c). An ordered watch holds events back until the frontier has passed them (held.c).
 *
 * Invariants:
 *  W1  The pieces are in the order of their keys, do not overlap, and cover the intervals.
 *  W2  Every event that a piece's position covers is told or held, and no other is.
 *  W3  No position and no held event lies above the horizon, and the progress never does.
 *  W4  A question that is under way asks from its piece's position.
 *  W5  A question that has timed out is not repeated with the same time for its answer. */
#ifndef FLOTILLA_ROUTER_WATCHING_H
#define FLOTILLA_ROUTER_WATCHING_H

#include "router/core/core.h"
#include "router/watch.h"
#include "router/watching/held.h"

struct watch_piece {
    struct list_node link; /* watch->pieces */
    struct router_watch *watch;
    struct buf start, end;
    struct range_watch_position position; /* it borrows from these two */
    struct buf key, within;
    struct router_call *question; /* under way; NULL: none is */
    uint64_t wait_us;             /* of the next question */
    uint64_t slack_us;            /* its answers may take so much longer than usual */
    uint64_t retry_us;            /* it is not asked before */
    uint32_t failures;            /* in a row */
    uint32_t worker;              /* of its node that had the range last */
};

struct watch_rounds {
    struct list_node calls; /* of the round under way */
    uint64_t wanted;        /* the frontier should reach this version soon */
    uint64_t issued;        /* the newest version of an event, which the oracle has passed */
    uint64_t shared_us;     /* its next round waits for those of other watches until then; or 0 */
    uint64_t frontier;      /* when the last round began */
    uint64_t begun_us;      /* of the last round */
    uint64_t idle_us;       /* when the next one is due though nothing is wanted */
    uint64_t witness_us;    /* witnesses have left a claim open: its rounds use probes until then */
    uint32_t fruitless;     /* rounds in a row after which the frontier was where it had been */
};

struct router_watch {
    struct router *router;
    uint32_t piece_count;
    struct list_node pieces;
    bool previous_values, with_meta;
    bool narrowed;
    struct slice user;
    const struct router_watch_events *events;
    void *ctx;
    uint64_t due_us;      /* of the next turn; UINT64_MAX: none is */
    uint64_t progress;    /* told last, */
    uint64_t reported_us; /* and when; 0: never */
    bool begun;           /* the oracle or a range has confirmed its position */
    bool hurried;         /* progress is told without a pause until it reaches rounds.wanted */
    bool held, over;
    struct watch_rounds rounds;
    /* ---- ordered watches ---- */
    bool ordered;
    struct held_events backlog;
    size_t backlog_bytes_max, transaction_bytes_max;
    /* Events above it were dropped for lack of room, and are asked for again once all up to it are
     * told. UINT64_MAX: none were. */
    uint64_t horizon;
    /* Of a transaction that is too large to hold; 0: none. The horizon waits just below it until
     * all older events are told. Then it rises to this version, whose events are told as they come.
     */
    uint64_t large_version;
};

static inline struct watch_piece *watch_piece_of(struct list_node *link) {
    return CONTAINER_OF(link, struct watch_piece, link);
}

static inline bool watch_is_amid_large(const struct router_watch *watch) {
    return watch->horizon == watch->large_version;
}

static inline void watch_wake_at(struct router_watch *watch, uint64_t at_us) {
    if (at_us >= watch->due_us || watch->over) return;
    watch->due_us = at_us;
    watch->events->wake_at(watch->ctx, at_us);
}

/* A position has risen. The turn that looks for the frontier serves all that rise until then. */
static inline void watch_moved(struct router_watch *watch) {
    bool at_once = !watch->begun || watch->hurried || !router_held_is_empty(&watch->backlog);
    watch->begun = true;
    watch_wake_at(watch, at_once ? 0 : watch->reported_us + ROUTER_WATCH_PROGRESS_US);
}

/* All of these run inside an entry point of the router, except router_pieces_add. */

/* ---- pieces.c ---- */

/* Behind all others. */
void router_pieces_add(struct router_watch *watch, const struct router_interval *interval,
                       uint64_t after);
void router_pieces_free(struct router_watch *watch);
/* The attempt that waits for all keys of the piece, at its position; NULL: there is none. */
const struct router_part *router_piece_waiting_part(const struct watch_piece *piece);
/* Neighbours that wait at one range and one position become one piece: their ranges have merged. */
void router_pieces_join(struct router_watch *watch);
/* Asks for every piece that has no question and may have one. */
void router_pieces_ask(struct router_watch *watch);
/* RANGE_WATCH_FROM_NOW until the oracle has said when that is. */
uint64_t router_pieces_frontier(const struct router_watch *watch);
/* Nothing has happened to the piece's keys between its position and `closed`. */
void router_piece_close(struct watch_piece *piece, uint64_t closed);
/* Tells the owner how much an ordered watch holds, and drops what exceeds the room for it. */
void router_pieces_fit_backlog(struct router_watch *watch);

/* ---- rounds.c ---- */

/* Begins a round if one is due, or sees to a turn when it will be. */
void router_rounds_follow(struct router_watch *watch, uint64_t frontier);
void router_rounds_cancel(struct router_watch *watch);

#endif
