/* The state of the routing core. The layers above include core.h.
 *
 * A client's request is a *call*. What of it concerns one range is a *part*: a write, a transfer
 * and the scan's present piece are one part, a GET has one per range. A part is in one state, and
 * its `link` is in that state's list:
 *
 *   READY     router.ready      to be dispatched before the entry point returns
 *   UNROUTED  router.unrouted   no range known for its key; the map is being asked for
 *   WAITING   route.waiting     the range's leader is being searched (search.c); a write across
 *                               ranges is in route.spanning, and `timer` may end its wait
 *   FRAMED    node.framed       encoded in the frame for a node; leaves at the next flush
 *   SENT      node.sent         the node has it; `timer` is the patience with it
 *   PAUSED    router.paused     backing off; `timer` is its end
 *   ADMITTING none              in an admission queue, which makes it ready (admit/)
 *   HELD      none              a layer above has taken it over, and pauses it or ends the call;
 *                               or its scan waits for a piece that it has asked ahead
 *
 * Invariants:
 * 1. A call has its deadline in the timer heap; it is answered exactly once, then gone with all its
 *    parts.
 * 2. FRAMED and SENT parts, and no others, are in router.attempts under an id never used before; so
 *    an answer to an attempt that was given up finds nothing there. It goes on in overdue.c.
 * 3. A write that was SENT and then given up without an answer, or answered UNKNOWN, is
 *    `uncertain` for ever. An uncertain part is dispatched again only if it may run twice (reads;
 *    writes with a request id), and its call never ends as "nothing changed" unless a later attempt
 *    was decided.
 * 4. Between entry points `ready` is empty.
 * 5. Cached ranges do not overlap. */
#ifndef FLOTILLA_ROUTER_CORE_STATE_H
#define FLOTILLA_ROUTER_CORE_STATE_H

#include "base/assert.h"
#include "base/containers/arena.h"
#include "base/containers/hashmap.h"
#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/pace.h"
#include "base/prng.h"
#include "base/telemetry/round_trip.h"
#include "router/admission/queue.h"
#include "router/limits.h"
#include "router/router.h"

enum timer_kind { TIMER_ALARM, TIMER_CALL, TIMER_PART, TIMER_SEARCH, TIMER_REFRESH };

struct router_timer {
    struct heap_node node; /* key: when it is due, us */
    enum timer_kind kind;
};

/* A timer of a layer above. Its owner zeroes it and sets `fire`. */
struct router_alarm {
    struct router_timer timer;
    void (*fire)(struct router_alarm *alarm);
};

/* A range as believed. */
struct route {
    struct idmap_node by_id; /* router.cache.by_id */
    struct range_descriptor descriptor;
    uint64_t leader_node; /* 0: unknown */
    /* What is known while nobody answers as leader; both are forgotten when somebody does. */
    uint64_t silent_node;     /* the last that let the time of an attempt pass; 0: none did */
    uint64_t hinted_node;     /* whom a replica last named as leader; 0: nobody is named */
    uint32_t hints_followed;  /* since somebody last answered as leader */
    struct list_node waiting; /* parts */
    /* Parts of writes across ranges that wait likewise, but are never sent as probes. */
    struct list_node spanning;
    /* ---- overload.c ---- */
    uint64_t serial;       /* of this route; one that is learned again has another */
    struct pace pace;      /* writes that its leader was given */
    uint32_t retry_credit; /* a decided request pays one in, an attempt after BUSY costs several */
    /* ---- silence.c ---- */
    uint64_t wrote_us;        /* when its leader last answered a write; 0: never */
    uint64_t heard_us;        /* when it last answered any request; 0: never */
    uint64_t unheard_us;      /* when it was first sent one since then; 0: nothing waits */
    uint32_t writes_open;     /* attempts of writes and steps that wait for its answer, */
    uint64_t writes_since_us; /* and since when there has been any */
    uint64_t stalled_us;      /* when a layer above last found it silent; 0: never */
    /* ---- the search for the leader (search.c) ---- */
    bool searching;
    struct list_node in_searching;       /* router.searching */
    uint64_t probe_id;                   /* attempt whose answer the search waits for; 0: none */
    uint64_t probes[ROUTER_PROBES_KEPT]; /* the last attempts that it stopped waiting for */
    uint32_t probes_total;
    uint64_t preferred_node; /* to be asked next; 0: the next replica */
    uint32_t candidate;      /* replica to be asked next */
    uint32_t asked, absent;  /* replicas asked in this round; how many have no such range */
    uint32_t rounds;
    struct router_timer timer;   /* next round, or the patience with the probe */
    struct buf complaint;        /* what a node that was UNAVAILABLE said last */
    uint64_t complaint_until_us; /* it lapses then: a reason that lasts would have been repeated */
};

struct route_cache {
    struct route **ordered; /* by start key; never overlapping */
    size_t count, cap;
    struct idmap by_id;
};

/* The admission queue of a node, or of a range without a leader (admit/). */
struct router_queue {
    struct router *router;
    uint64_t node_id;           /* 0: it is a range's */
    struct idmap_node by_range; /* router.range_queues */
    struct admission_queue admission;
    struct router_alarm alarm;
};

struct router_node {
    struct idmap_node by_id;
    bool down;
    bool silent;             /* has let the time of a stale read pass, and said nothing since */
    uint64_t retry_at_us;    /* when a node that is down may be tried all the same */
    uint64_t lag_us;         /* how long its slowest recent answer took (silence.c), */
    uint64_t lagged_us;      /* and when that came */
    uint64_t write_us;       /* how long its writes take of late */
    uint64_t wrote_us;       /* when it last did one */
    struct buf frame;        /* empty: nothing to send */
    struct list_node framed; /* parts in the frame */
    struct list_node sent;   /* parts that wait for its answer */
    struct list_node in_unflushed;
    struct router_queue queue;
    /* ---- nearby.c ---- */
    struct round_trip trip;
    uint64_t probe_id; /* that is under way; 0: none */
    uint64_t probe_sent_us, probe_due_us;
    uint64_t shunned_until_us;
};

enum part_state {
    PART_READY,
    PART_UNROUTED,
    PART_WAITING,
    PART_FRAMED,
    PART_SENT,
    PART_PAUSED,
    PART_ADMITTING,
    PART_HELD,
};

/* What last stood in a part's way: what the client hears at the deadline. */
enum part_obstacle {
    OBSTACLE_NONE,
    OBSTACLE_NO_LEADER,
    OBSTACLE_NO_REPLICA, /* stale reads: none of those asked so far serves the range */
    OBSTACLE_BUSY,
    OBSTACLE_MEMORY, /* no room for its rows, here or at the node (room.c) */
};

struct router_part {
    struct list_node link;
    struct list_node in_call;
    struct router_call *call;
    enum part_state state;
    enum part_obstacle obstacle;
    struct router_timer timer;
    struct idmap_node attempt; /* router.attempts; id: call id on the wire */
    uint64_t node_id;          /* FRAMED, SENT: whom it was given to */
    uint64_t asked_us;         /* FRAMED, SENT: since when */
    uint64_t range_id;         /* of the last dispatch; 0: none */
    struct range_epoch sent;   /* epoch of range_id in the last attempt */
    bool fits;                 /* WRITE: its keys lie in range_id as of `sent` */
    bool uncertain;
    uint32_t silences, pauses, busy; /* so far, for the back-off */
    uint32_t locks_met;              /* so often a lock has stood in the way */
    uint32_t asked;                  /* stale: steps through the replicas of range_id (stale.c) */
    uint64_t first_asked;            /* the replica of the first step */
    uint32_t absent;                 /* stale: how many of those steps found no such range */
    bool too_old;                    /* stale: a replica was, so the leader is asked */
    bool at_follower;                /* the last attempt went to a nearby replica (nearby.c) */
    bool for_leader;                 /* such an attempt has failed */
    bool is_probe;                   /* WATCH: its last attempt only asked who leads */
    uint64_t route_serial, work; /* FRAMED, SENT: what it counts in which route's pace; 0: not */
    bool is_open_write;          /* it counts in writes_open of that route */
    uint32_t first, last;        /* GET: positions [first, last) of call.order */
    struct list_node overdue;    /* earlier attempts whose answer it would take (overdue.c) */
    uint32_t overdue_count;
};

static inline bool router_part_is_listed(const struct router_part *part) {
    return part->state != PART_ADMITTING && part->state != PART_HELD;
}

/* Decided writes that went the same way (stages.c). */
struct router_stage_run {
    uint64_t begun_us, first_sent_us, last_sent_us, done_us;
    uint32_t count;
};

/* How the core treats a call. */
enum call_service {
    CALL_CLIENT, /* it is seen through every obstacle, and a failure says what has changed */
    /* One write of a larger operation. It may run twice. Its sender hears of a lock in the way, or
     * of keys outside the range, as an outcome. A full router takes it, since the operations that
     * were admitted bound the number of these. */
    CALL_STEP,
    /* A step that others may be waiting for. Not even an overloaded range refuses it, and
     * it follows its key through a split. Its sender bounds the number of these. */
    CALL_URGENT_STEP,
};

/* What a call has of its client's account (room.c). */
struct router_room {
    struct account *account; /* counted; NULL: it has none */
    size_t request_bytes;    /* charged to ACCOUNT_REQUESTS */
    size_t reserved_bytes;   /* charged to ACCOUNT_FETCHES */
    size_t needed_bytes;     /* by rows that were dropped; reserved before they are asked again */
};

/* What a scan has asked ahead (scan_ahead.h). */
struct router_ahead {
    struct list_node pieces; /* in the scan's order; valid while there are any */
    uint32_t count;
    size_t bytes;          /* that they may take */
    uint32_t short_pieces; /* so many in a row were read to their end by one request */
    uint32_t last_rows;    /* of the last reply, */
    size_t last_bytes;     /* and their size */
    bool is_question;      /* this call is itself asked ahead, for another scan */
    void (*give_up)(struct router_call *call); /* frees the pieces; valid while there are any */
};

struct router_permit {
    struct router_call *call;
    uint64_t range_id;
    struct admission_permit permit;
};

/* A client's call on its way in (admit/). While it waits it has one part, PAUSED or ADMITTING. */
struct router_admittance {
    enum { ADMITTANCE_PASSED, ADMITTANCE_NEW, ADMITTANCE_PAID } stage;
    bool has_begun;          /* it has had permits before, or others may be waiting for it */
    bool is_readmitted;      /* its permits were revoked once */
    struct account *account; /* counted, or NULL */
    uint64_t bytes;          /* of its request */
    struct admission_ticket ticket;
    struct router_queue *counts_in; /* NULL: none */
    struct router_queue *waits_in;  /* while its ticket is in a line */
    uint64_t until_us;              /* likewise: the end of its patience */
    struct router_permit *permits;  /* one for each range, in the call's arena */
    uint32_t permit_count, permit_cap;
};

/* Of a get whose ranges are read without a common timestamp (get_parts.c). */
struct router_parting {
    enum { ROUTER_PARTS_NONE, ROUTER_PARTS_NEWEST, ROUTER_PARTS_CATCHING_UP } state;
    bool is_dated;
    uint64_t floor_ts;  /* was issued before the call */
    uint64_t since_ts;  /* no row that is answered has changed later */
    uint64_t *until_ts; /* by position in `order`: that row has not changed up to here */
};

struct router_call {
    struct router *router;
    struct list_node in_router;
    struct list_node parts;
    struct router_timer deadline;
    router_done_fn *done;
    void *ctx;
    enum router_op op;
    enum call_service service;
    struct slice user; /* empty: none */
    enum range_read_mode read_mode;
    bool per_range, follower;
    uint64_t at; /* READ_AT; RANGE_AT_NOW until the first range has said which that is */
    bool has_chosen_at, has_started_over; /* the first range has said; a later one has refused it */
    size_t dropped_bytes; /* of the rows that a scan has read before it started over */
    uint64_t page_due_us; /* once it has started over */
    uint64_t chosen_us;   /* when a read's first range has said that; 0: its `at` is not fresh */
    uint64_t max_age_ms;  /* READ_STALE; 0: any */
    struct arena arena;   /* everything that the call owns */
    size_t charged_bytes;
    bool is_admitted; /* as in its request */
    bool in_reserve;  /* it counts in router.reserve */
    struct router_room room;
    struct router_admittance admittance;
    uint32_t retry_after_us;   /* last said by a node that was BUSY */
    bool met_standby;          /* the reason, if it ends as INVALID */
    uint32_t instant_failures; /* the router's, when it began */
    /* The transaction whose lock it met last. The coordinator keeps this for `router.blame`. */
    struct {
        struct txn_id id;
        uint64_t anchor_range_id; /* 0: it has met none */
    } holder;
    /* ---- for stages and traces ---- */
    uint64_t begun_us, first_sent_us, last_sent_us; /* sent: 0 before */
    uint64_t last_node_id, last_range_id, last_attempt_id;
    uint32_t attempts; /* sent, of all parts */
    /* ---- GET ---- */
    uint32_t key_count;
    uint32_t wanted;   /* the answer will be of the first so many keys; it only falls */
    uint32_t answered; /* of these; their rows have keys, the others' have none */
    struct slice *keys;
    struct range_claim *claim; /* NULL: it reads */
    struct slice record_id;    /* as in its request */
    bool holds_claims;         /* its transaction has locks for update; a write: of its keys */
    uint32_t *order;           /* indexes of keys in key order */
    uint32_t held; /* at RANGE_AT_NOW: from this position of `order` on, keys wait for the first
                      part's timestamp; 0: none do */
    struct router_parting parting;
    /* ---- GET, SCAN ---- */
    struct range_row *rows;
    uint32_t row_count, row_cap; /* SCAN */
    size_t row_bytes;            /* of the rows, as range/protocol/request.h counts them */
    bool stale_seen;             /* a part of a stale read was answered: */
    uint64_t as_of;              /* the least that one of them said */
    /* ---- SCAN: [start, end) shrinks from its front (or back, when reverse) ---- */
    struct slice start, end;
    struct slice piece_start, piece_end; /* as last sent */
    struct slice from;                   /* the bound at which the page began */
    bool advanced;                       /* a part of [start, end) is done with */
    bool takes_loads;                    /* so the first range has said */
    bool reverse, keys_only;
    bool narrowed; /* of any kind of call: it does not see reserved rows */
    bool count_only;
    uint64_t count; /* count_only: so far */
    bool with_meta; /* GET, too */
    uint32_t row_limit, byte_limit;
    uint32_t page_us;
    uint64_t sample_bytes;
    struct router_ahead ahead;
    /* ---- WRITE; SPLIT: the key ---- */
    struct slice command, anchor;
    const struct txn_command *decoded; /* router_write_command keeps it; NULL: not yet */
    uint64_t age;                      /* of all its attempts (txn/locks/priority.h) */
    struct slice missing;              /* a key of which no range is known, if not the anchor */
    bool has_private_id; /* as in its request, while no attempt with that id is in doubt */
    bool has_request_id; /* or is a step: it may come twice */
    bool has_drawn_id;   /* its client gave none, and does not know this one */
    /* ---- operators ---- */
    uint64_t range_id;
    uint64_t to_node;         /* TRANSFER, CLOSE */
    struct range_epoch epoch; /* CHANGE_REPLICAS */
    uint32_t change_count;
    struct range_replica_change *changes;
    /* ---- WATCH: [start, piece_end) of [start, end) ---- */
    struct range_watch_question *watch;
    /* WATCH: a piece sets these two for its question. */
    uint64_t slack_us;                    /* an answer may take so much longer than usual */
    bool moves_deadline;                  /* it lasts as long as the search for its leader */
    struct range_close_request *close;    /* CLOSE */
    struct range_renew_request *renew;    /* RENEW */
    struct range_export_question *export; /* EXPORT, with a span like that of WATCH */
};

/* An attempt whose call was over before it was answered. */
struct router_late {
    uint64_t attempt_id; /* 0: unused */
    uint64_t node_id, range_id;
};

struct router {
    struct router_config config; /* zeros replaced by the defaults */
    struct router_io io;
    struct prng prng;
    uint64_t now_us; /* of the entry point */
    uint64_t next_attempt_id;
    /* A Lamport clock for ages: it counts writes, and follows the timestamps in their answers. */
    uint64_t logical_ts;
    uint64_t snapshot_ts, snapshot_us; /* the last timestamp that was made for a read, and when */
    uint64_t routes_made;              /* for their serials */
    uint32_t cluster_version;
    struct range_unfit_nodes unfit; /* as placement last said */
    uint64_t near_node;             /* 0: none */
    uint64_t stale_reads;           /* sent to no near node: whose turn it is */
    uint64_t nearby_reads;          /* likewise, among the nearest replicas */
    struct route_cache cache;
    struct idmap nodes;
    struct idmap range_queues;
    struct idmap attempts;
    struct idmap overdue;
    struct router_late late[ROUTER_LATE_MAX]; /* a ring */
    uint32_t late_at;
    struct heap timers;
    struct list_node calls;
    struct list_node ready, unrouted, paused; /* parts */
    struct list_node searching;               /* routes */
    struct list_node unflushed;               /* nodes with a frame */
    size_t outstanding, outstanding_bytes;
    size_t watch_calls; /* the outstanding calls that are of watches */
    struct {
        size_t calls, bytes;
    } reserve;        /* the outstanding calls that came when it was full (bounds.c) */
    struct pace pace; /* of clients' calls; it says when a refused one may come back */
    struct list_node spare_calls;
    struct list_node spare_parts;
    size_t spare_call_count, spare_part_count;
    struct arena reply_arena; /* of the reply at hand */
    struct arena scratch;     /* of the dispatch at hand; never held over a callback */
    struct range_descriptor reply_descriptor;
    struct buf encoded; /* scratch for commands */
    bool closing;
    /* During a callback: how many calls in a row have failed in the turn in which they began, each
     * begun by the callback of the one before. */
    uint32_t instant_failures;
    uint64_t spins_total; /* calls that had to wait because there were too many of those */
    /* Set by a layer above. If a client's call waits for a failing range that the core cannot see,
     * this replaces the text and returns true. */
    bool (*blame)(const struct router_call *call, struct buf *text);
    /* ---- the range map (refresh.c) ---- */
    struct router_timer refresh_timer; /* when it may be asked for again */
    uint64_t standby_until_us;         /* reads are snapshots until then (standby.c) */
    uint64_t read_ahead_us;            /* a scan may then ask for more of it again */
    bool refresh_wanted;
    uint32_t refresh_attempts; /* since it last helped */
    bool may_not_describe;     /* a node has denied it a range's description (search.c) */
    bool map_seen;
    uint64_t retries_total, redirects_total, refreshes_total;
    /* ---- stages and traces (stages.c) ---- */
    struct router_stage_run stage_run;
    uint64_t trace_second_us;
    uint32_t traced, untraced; /* in that second */
    /* ---- of router/expiring/; the core does not use it ---- */
    struct router_expiring *expiring;
    /* ---- of router/watching/; the core does not use it ---- */
    struct {
        uint64_t watch_count, piece_count;
        uint64_t wide_us, next_wide_us; /* when the last wide round began, and the next one may */
    } watching;
    /* ---- of router/once/, as in router_plaintext_leases; the core does not use them ---- */
    uint64_t plaintext_absent_until_us, plaintext_allowed_until_us;
    /* ---- of router/router.c; the core uses neither ---- */
    struct router_coordinator *coordinator;
    bool entered; /* an entry point is under way */
};

#endif
