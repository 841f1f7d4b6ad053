/* What the router is made of. Private to range/router/.
 *
 * A client's request is a *call*. What of it concerns one range is a *part*: a write, a transfer
 * and the scan's present piece are one part, a GET has one per range. A part is in one state, and
 * its `link` is in that state's list:
 *
 *   READY     router.ready      to be dispatched before the entry point returns
 *   UNROUTED  router.unrouted   no range known for its key; the map is being asked for
 *   WAITING   route.waiting     the range's leader is being searched (search.c)
 *   FRAMED    node.framed       encoded in the frame for a node; leaves at the next flush
 *   SENT      node.sent         the node has it; `timer` is the patience with it
 *   PAUSED    router.paused     backing off; `timer` is its end
 *   TRANSACTION  none           call.transaction sees to it, by calls of its own
 *
 * Invariants:
 * 1. A call has its deadline in the timer heap; it is answered exactly once, then gone with all its
 *    parts.
 * 2. FRAMED and SENT parts, and no others, are in router.attempts under an id never used before; so
 *    an answer to an attempt that was given up finds nothing.
 * 3. A write that was SENT and then given up without an answer, or answered UNKNOWN, is
 *    `uncertain` for ever. An uncertain part is dispatched again only if it may run twice (reads;
 *    writes with a request id), and its call never ends as "nothing changed" unless a later attempt
 *    was decided.
 * 4. Between entry points `ready` is empty.
 * 5. Cached ranges do not overlap. */
#ifndef FLOTILLA_RANGE_ROUTER_INTERNAL_H
#define FLOTILLA_RANGE_ROUTER_INTERNAL_H

#include "base/assert.h"
#include "base/containers/arena.h"
#include "base/containers/hashmap.h"
#include "base/containers/heap.h"
#include "base/containers/list.h"
#include "base/memory.h"
#include "base/pace.h"
#include "base/prng.h"
#include "range/router/coordinator/key_wait.h"
#include "range/router/limits.h"
#include "range/router/router.h"

enum timer_kind {
    TIMER_CALL,
    TIMER_PART,
    TIMER_SEARCH,
    TIMER_REFRESH,
    TIMER_HEARTBEAT,
    TIMER_STALL,
    TIMER_LINGER
};

struct router_timer {
    struct heap_node node; /* key: when it is due, us */
    enum timer_kind kind;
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
    /* ---- overload.c ---- */
    uint64_t serial;       /* of this route; one that is learned again has another */
    struct pace pace;      /* writes that its leader was given */
    uint32_t retry_credit; /* a decided request pays one in, an attempt after BUSY costs several */
    uint64_t heard_us;     /* when its leader last answered a request; 0: never */
    uint64_t unheard_us;   /* when it was first sent one since then; 0: nothing waits */
    uint64_t stalled_us;   /* when a transaction last found it silent (stall.c); 0: never */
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
    struct router_timer timer; /* next round, or the patience with the probe */
    struct buf complaint;      /* what a node that was UNAVAILABLE said; empty: nothing */
};

struct route_cache {
    struct route **ordered; /* by start key; never overlapping */
    size_t count, cap;
    struct idmap by_id;
};

struct router_node {
    struct idmap_node by_id;
    bool down;
    bool silent;             /* has let the time of a stale read pass, and said nothing since */
    uint64_t retry_at_us;    /* when a node that is down may be tried all the same */
    struct buf frame;        /* empty: nothing to send */
    struct list_node framed; /* parts in the frame */
    struct list_node sent;   /* parts that wait for its answer */
    struct list_node in_unflushed;
};

enum part_state {
    PART_READY,
    PART_UNROUTED,
    PART_WAITING,
    PART_FRAMED,
    PART_SENT,
    PART_PAUSED,
    PART_TRANSACTION,
};

/* What last stood in a part's way: what the client hears at the deadline. */
enum part_obstacle {
    OBSTACLE_NONE,
    OBSTACLE_NO_LEADER,
    OBSTACLE_NO_REPLICA, /* stale reads: none of those asked so far serves the range */
    OBSTACLE_BUSY,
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
    uint64_t range_id;         /* of the last dispatch; 0: none */
    struct range_epoch sent;   /* epoch of range_id in the last attempt */
    bool fits;                 /* WRITE: its keys lie in range_id as of `sent` */
    bool uncertain;
    uint32_t silences, pauses, busy; /* so far, for the back-off */
    uint32_t locks_met;              /* so often a lock has stood in the way */
    uint32_t asked;                  /* stale: steps through the replicas of range_id (stale.c) */
    uint64_t first_asked;            /* the replica of the first step */
    bool too_old;                    /* stale: a replica was, so the leader is asked */
    uint64_t route_serial, work; /* FRAMED, SENT: what it counts in which route's pace; 0: not */
    uint32_t first, last;        /* GET: positions [first, last) of call.order */
};

/* Decided writes that went the same way (stages.c). */
struct router_stage_run {
    uint64_t begun_us, first_sent_us, last_sent_us, done_us;
    uint32_t count;
};

struct router_call {
    struct router *router;
    struct list_node in_router;
    struct list_node parts;
    struct router_timer deadline;
    router_done_fn *done;
    void *ctx;
    enum router_op op;
    struct slice user; /* empty: none */
    enum range_read_mode read_mode;
    bool per_range;
    uint64_t at;         /* READ_AT; RANGE_AT_NOW until the first range has said which that is */
    uint64_t max_age_ms; /* READ_STALE; 0: any */
    struct arena arena;  /* everything that the call owns */
    size_t charged_bytes;
    uint32_t retry_after_us; /* last said by a node that was BUSY */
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
    uint32_t *order;           /* indexes of keys in key order */
    uint32_t held; /* at RANGE_AT_NOW: from this position of `order` on, keys wait for the first
                      part's timestamp; 0: none do */
    /* ---- GET, SCAN ---- */
    struct range_row *rows;
    uint32_t row_count, row_cap; /* SCAN */
    size_t row_bytes;            /* of the rows, as range/request.h counts them */
    bool stale_seen;             /* a part of a stale read was answered: */
    uint64_t as_of;              /* the least that one of them said */
    /* ---- SCAN: [start, end) shrinks from its front (or back, when reverse) ---- */
    struct slice start, end;
    struct slice piece_start, piece_end; /* as last sent */
    bool advanced;                       /* a part of [start, end) is done with */
    bool reverse, keys_only;
    uint32_t row_limit, byte_limit;
    /* ---- WRITE; SPLIT: the key ---- */
    struct slice command, anchor;
    uint64_t age; /* of all its attempts (txn/locks/priority.h) */
    struct router_key_wait key_wait;
    struct slice missing; /* a key of which no range is known, if not the anchor */
    bool has_request_id;  /* or is a part of a transaction: it may come twice */
    enum txn_phase phase; /* of a part of a transaction; 0: it is a client's */
    struct router_transaction *transaction; /* NULL: one range has all keys, as far as is known */
    bool was_uncertain;                     /* before that began */
    uint32_t stalls; /* attempts that were given up for a silent range, up to a maximum */
    /* ---- operators ---- */
    uint64_t range_id;
    uint64_t to_node;         /* TRANSFER */
    struct range_epoch epoch; /* CHANGE_REPLICAS */
    uint32_t change_count;
    struct range_replica_change *changes;
    /* ---- WATCH: [start, piece_end) of [start, end) ---- */
    struct range_watch_question *watch;
};

/* An attempt whose call was over before it was answered. */
struct router_late {
    uint64_t attempt_id; /* 0: unused */
    uint64_t node_id, range_id;
};

/* Clean-up that waits for a request to travel with (linger.c). */
struct router_linger {
    struct list_node transactions;
    struct router_timer timer; /* when the first has waited long enough */
    uint64_t suspended_until_us;
};

struct router {
    struct router_config config; /* zeros replaced by the defaults */
    struct router_io io;
    struct prng prng;
    uint64_t now_us;   /* of the entry point */
    uint64_t stall_us; /* after which an unanswered part of a transaction is stalled */
    uint64_t next_attempt_id;
    /* A Lamport clock for ages: it counts writes, and follows the timestamps in their answers. */
    uint64_t logical_ts;
    uint64_t routes_made; /* for their serials */
    uint64_t near_node;   /* 0: none */
    uint64_t stale_reads; /* sent to no near node: whose turn it is */
    struct route_cache cache;
    struct idmap nodes;
    struct idmap attempts;
    struct router_late late[ROUTER_LATE_MAX]; /* a ring */
    uint32_t late_at;
    struct heap timers;
    struct list_node calls;
    struct router_key_waits key_waits;
    struct bytesmap transactions;
    struct router_linger linger;
    struct list_node ready, unrouted, paused; /* parts */
    struct list_node searching;               /* routes */
    struct list_node unflushed;               /* nodes with a frame */
    size_t outstanding, outstanding_bytes;
    struct list_node spare_calls;
    struct list_node spare_parts;
    size_t spare_call_count, spare_part_count;
    struct arena reply_arena; /* of the reply at hand */
    struct arena scratch;     /* of the dispatch at hand; never held over a callback */
    struct range_descriptor reply_descriptor;
    struct buf encoded; /* scratch for commands */
    uint32_t depth;     /* entry points under way: a callback may submit */
    bool closing;
    /* ---- the range map (refresh.c) ---- */
    struct router_timer refresh_timer; /* when it may be asked for again */
    bool refresh_wanted;
    uint32_t refresh_attempts; /* since it last helped */
    bool map_seen;
    uint64_t retries_total, redirects_total, refreshes_total;
    /* ---- stages and traces (stages.c) ---- */
    struct router_stage_run stage_run;
    uint64_t trace_second_us;
    uint32_t traced, untraced; /* in that second */
};

/* ---- router.c ---- */
/* Every entry point begins with enter and ends with settle, which dispatches what is ready and
 * fires the timers that are due. Entries from inside a callback leave that to the outermost one. */
void router_enter(struct router *router, uint64_t now_us);
void router_settle(struct router *router);
/* Inside an entry point: as router_submit, but nothing is sent before the pause is over. Returns
 * the call, which lives until `done` is called; NULL: that has happened already. */
struct router_call *router_submit_after(struct router *router, const struct router_request *request,
                                        uint64_t pause_us, router_done_fn *done, void *ctx);
void router_timer_set(struct router *router, struct router_timer *timer, uint64_t at_us);
void router_timer_clear(struct router *router, struct router_timer *timer);
/* Doubles from `min` to `max` with the attempts; between half of it and all of it, by chance. */
uint64_t router_backoff_us(struct router *router, uint64_t min_us, uint64_t max_us,
                           uint32_t attempts);

/* ---- cache.c ---- */
void route_cache_done(struct route_cache *cache);
struct route *route_cache_find(const struct route_cache *cache, struct slice key);
/* The range that holds the last keys before `end`; empty end: the last range. */
struct route *route_cache_find_before(const struct route_cache *cache, struct slice end);
struct route *route_cache_by_id(const struct route_cache *cache, uint64_t range_id);
/* True when it was newer than what is cached of that range and of every range it overlaps
 * (those are evicted). */
bool router_learn(struct router *router, const struct range_descriptor *descriptor);
/* Its waiting parts become ready. */
void router_evict(struct router *router, struct route *route);

/* ---- calls.c ---- */
struct router_call *router_call_new(struct router *router);
struct router_part *router_part_new(struct router_call *call);
void router_part_free(struct router_part *part);
/* Answers and frees the call. `reply` may borrow from the call's arena. */
void router_call_finish(struct router_call *call, const struct router_reply *reply);
void router_call_fail(struct router_call *call, enum router_code code, struct slice text);
/* The call ends with that code, or as UNKNOWN. */
void router_part_refuse(struct router_part *part, enum router_code code, struct slice why);
/* Whether something may have been proposed whose outcome nobody has told. */
bool router_call_uncertain(const struct router_call *call);
/* The deadline passed, or enough was tried: answers with what stood in the way of the part (NULL:
 * of any). */
void router_call_expire(struct router_call *call, const struct router_part *part);
/* The router's end, or a write that must not be repeated. */
void router_call_abandon(struct router_call *call, struct slice text);
/* A read of which nothing is answered yet spans ranges: it becomes a snapshot, by default.
 * False: it stays what it is. */
bool router_call_make_snapshot(struct router_call *call);
void router_call_charge(struct router_call *call);
bool router_part_repeatable(const struct router_part *part);
/* It names the range, not keys. */
/* Something may have become of it although nobody says so. */
bool router_call_changes(const struct router_call *call);
bool router_call_by_range(const struct router_call *call);
/* The first key that it is about; not of calls by range, nor of reverse scans. */
struct slice router_part_key(const struct router_part *part);

/* ---- attempts.c ---- */
/* Takes the part out of whatever state it is in; the caller puts it into the next one. */
void router_part_detach(struct router_part *part);
void router_part_ready(struct router_part *part);
void router_part_pause(struct router_part *part, uint64_t pause_us);
void router_part_dispatch(struct router_part *part);
/* Encodes an attempt into the frame for the node. */
void router_part_send(struct router_part *part, struct route *route, uint64_t node_id);
/* No answer will come to a SENT part, or UNKNOWN did: READY again, or the call ends UNKNOWN. */
void router_part_give_up(struct router_part *part, const char *why);
void router_part_timer(struct router_part *part);
/* It changes something and has no time for an answer: refused while that is certain. */
bool router_part_too_late(const struct router_part *part);

/* ---- silence.c ---- */
/* A request leaves for the node; not a stale read, which anybody answers. */
void router_silence_sent(struct router *router, struct route *route, uint64_t node_id);
void router_silence_heard(struct route *route); /* its leader has answered */
/* The part's call is over before it was answered. */
void router_silence_late(const struct router_part *part);
/* An answer to an attempt that is not known any more. */
void router_silence_heard_late(struct router *router, uint64_t node_id, uint64_t attempt_id);

/* ---- overload.c ---- */
/* A write is given to a node; the answer is no more waited for; it was decided. */
void router_overload_send(struct router_part *part, struct route *route);
void router_overload_leave(struct router_part *part);
void router_overload_served(struct router_part *part);
/* True: the range cannot do it in time. The call was answered, or the part pauses. */
bool router_overload_refuses(struct router_part *part, struct route *route);
bool router_overload_may_retry(struct router_part *part, struct route *route, uint64_t pause_us);
bool router_overload_heard(const struct router_part *part, const struct route *route,
                           uint64_t patience_us);

/* ---- nodes.c ---- */
struct router_node *router_node(struct router *router, uint64_t node_id); /* made on first use */
bool router_node_usable(struct router *router, uint64_t node_id);
void router_node_send(struct router *router, struct router_node *node);
void router_nodes_done(struct router *router);

/* ---- search.c ---- */
/* The leader is not known, or not where it was believed to be (`not_node`, 0: no idea). */
void route_search(struct router *router, struct route *route, uint64_t not_node);
void route_wait(struct router *router, struct route *route, struct router_part *part);
void route_found(struct router *router, struct route *route, uint64_t leader_node);
/* The probe was answered otherwise, or will not be. */
void route_probe_failed(struct router *router, struct route *route, uint64_t attempt_id);
void route_search_timer(struct router *router, struct route *route);
void route_search_stop(struct router *router, struct route *route);

/* ---- stages.c ---- */
void router_stages_sent(const struct router_part *part); /* its frame has left */
void router_stages_done(const struct router_call *call, enum router_code code);
void router_stages_flush(struct router *router);

/* ---- refresh.c ---- */
void router_want_refresh(struct router *router);
void router_refresh_timer(struct router *router);
void router_reroute(struct router *router); /* the cache has changed: unrouted parts try again */

/* ---- get.c, scan.c, write.c, replicas.c ---- */
/* How a submitted request becomes a call. False: it was refused and the call is answered. */
bool router_get_begin(struct router_call *call, const struct router_request *request);
bool router_scan_begin(struct router_call *call, const struct router_request *request);
bool router_write_begin(struct router_call *call, const struct router_request *request);
bool router_change_begin(struct router_call *call, const struct router_request *request);
/* Leaves out the keys of the part that are not wanted any more. False: that was all of them, and
 * the part is gone. */
bool router_get_trim(struct router_part *part);
/* Cuts the part to what lies in the range (which holds its first key). */
void router_get_fit(struct router_part *part, const struct route *route);
/* The timestamp of the call is known: the parts that waited for it are made. */
void router_get_release(struct router_call *call);
void router_scan_fit(struct router_part *part, const struct route *route);
/* False: its keys lie in several ranges, and a transaction sees to it; or a range is missing; or
 * the call was answered. */
bool router_write_fit(struct router_part *part, const struct route *route);
void router_write_init(struct router *router);
/* A lock for update has refused a client's write. */
void router_write_claim_keys(struct router_call *call);
/* Answers with what was read so far. False: that is nothing. */
bool router_scan_answer_early(struct router_call *call);
/* The node's answer OK. CORRUPTION: it does not answer what was asked. */
enum status router_get_reply(struct router_part *part, const struct range_reply *reply) MUST_CHECK;
enum status router_scan_reply(struct router_part *part, const struct range_reply *reply) MUST_CHECK;
enum status router_write_reply(struct router_part *part,
                               const struct range_reply *reply) MUST_CHECK;
enum status router_change_reply(struct router_part *part,
                                const struct range_reply *reply) MUST_CHECK;
enum status router_describe_reply(struct router_part *part,
                                  const struct range_reply *reply) MUST_CHECK;
/* A change that this attempt did not make: the call ends, BUSY or UNKNOWN. */
void router_change_refused(struct router_part *part, struct slice why);

/* ---- intervals.c ---- */
/* Whether the command stays within TXN_COMMAND_PARTS_MAX when it is cut. */
bool router_intervals_fit(const struct route_cache *cache, const struct txn_command *command);
/* Replaces the guards of one that fits by their pieces. Returns the guard that each came from. */
const uint32_t *router_intervals_cut(const struct route_cache *cache, struct arena *arena,
                                     struct txn_command *command);

/* ---- transaction.c, recovery.c ---- */
struct txn_lock;
/* False: no range is known for a key. */
bool router_transaction_begin(struct router_part *part, struct slice *ret_missing);
/* The call is over, or goes on by itself. */
void router_transaction_leave(struct router_call *call);
/* A lock has stood in the way for long: its transaction is finished, unless that is alive. */
void router_transaction_recover(struct router *router, const struct txn_lock *lock);

/* ---- heartbeat.c ---- */
struct router_heartbeat;
/* Keeps the locks of that transaction alive until it is stopped, which frees it, and must come
 * before the router's end. It borrows the anchor for so long. */
struct router_heartbeat *router_heartbeat_start(struct router *router, const struct txn_id *id,
                                                struct slice anchor);
void router_heartbeat_stop(struct router_heartbeat *heartbeat);
void router_heartbeat_timer(struct router_timer *timer);

/* ---- stall.c ---- */
void router_stall_timer(struct router_timer *timer);

/* ---- linger.c: each of these sends what lingers ---- */
void router_linger_flush(struct router *router);
void router_linger_suspend(struct router *router); /* somebody may be waiting for a lock */
void router_linger_on_request(struct router *router, const struct router_request *request);

/* ---- watch.c ---- */
bool router_watch_begin(struct router_call *call, const struct router_request *request);
void router_watch_fit(struct router_part *part, const struct route *route);
uint64_t router_watch_wait_us(const struct router_call *call); /* at the node */
void router_watch_fill(const struct router_call *call, struct range_request *request);
enum status router_watch_reply(struct router_part *part,
                               const struct range_reply *reply) MUST_CHECK;

/* ---- split.c ---- */
bool router_split_begin(struct router_call *call, const struct router_request *request);
/* False: a range begins there already, and the call is answered. */
bool router_split_fit(struct router_part *part, const struct route *route);
enum status router_split_reply(struct router_part *part,
                               const struct range_reply *reply) MUST_CHECK;
/* False: no range begins there, and the call is answered. */
bool router_merge_fit(struct router_part *part, const struct route *route);
enum status router_merge_reply(struct router_part *part,
                               const struct range_reply *reply) MUST_CHECK;

/* ---- replies.c ---- */
/* The present descriptor of the range that was asked, and of the half that it has split off, which
 * the same node leads, as far as it knows. */
void router_learn_halves(struct router *router, uint64_t node_id, const struct range_reply *reply);

/* ---- stale.c ---- */
/* Any replica may answer it. */
bool router_part_stale(const struct router_part *part);
void router_stale_dispatch(struct router_part *part, struct route *route);
/* By a replica that cannot serve the range as it was asked for. */
void router_stale_refused(struct router_part *part, const struct range_reply *reply);
void router_stale_unanswered(struct router_part *part);
void router_stale_answered(struct router_part *part, uint64_t as_of);
/* Whether its answer says as of when it is. */
bool router_part_dated(const struct router_part *part);

#endif
