/* Calls, their parts, and the attempts of these. Private to router/core/. */
#ifndef FLOTILLA_ROUTER_CORE_CALLS_H
#define FLOTILLA_ROUTER_CORE_CALLS_H

#include "router/core/core.h"

/* It names the range, not keys. */
static inline bool router_call_by_range(const struct router_call *call) {
    return call->op == ROUTER_TRANSFER || call->op == ROUTER_CHANGE_REPLICAS ||
           call->op == ROUTER_DESCRIBE || call->op == ROUTER_CLOSE;
}

/* It is for one node, whoever leads. */
static inline bool router_call_is_direct(const struct router_call *call) {
    return call->op == ROUTER_CLOSE || (call->op == ROUTER_IMPORT && call->to_node != 0);
}

static inline bool router_call_changes(const struct router_call *call) {
    return call->op == ROUTER_WRITE || call->op == ROUTER_CHANGE_REPLICAS ||
           call->op == ROUTER_SPLIT || call->op == ROUTER_MERGE || call->op == ROUTER_IMPORT;
}

static inline bool router_part_repeatable(const struct router_part *part) {
    return part->call->op != ROUTER_WRITE || part->call->has_request_id;
}

/* Any replica may answer it. Only a GET or a SCAN has a read mode. */
static inline bool router_part_stale(const struct router_part *part) {
    return part->call->read_mode == RANGE_READ_STALE && !part->too_old;
}

/* Its attempt says nothing of who leads. */
static inline bool router_part_bypasses_leader(const struct router_part *part) {
    return router_part_stale(part) || part->at_follower;
}

/* Its answer says as of when it is. */
static inline bool router_part_dated(const struct router_part *part) {
    const struct router_call *call = part->call;
    return call->read_mode == RANGE_READ_STALE || call->read_mode == RANGE_READ_AT ||
           call->parting.state == ROUTER_PARTS_NEWEST;
}

/* It changes something and has no time for an answer: refused while that is certain. */
static inline bool router_part_too_late(const struct router_part *part) {
    const struct router_call *call = part->call;
    return router_call_changes(call) && !part->uncertain &&
           call->deadline.node.key < call->router->now_us + ROUTER_SEND_TIME_LEFT_US_MIN;
}

/* ---- parts.c ---- */
/* Takes the part out of whatever state it is in; the caller puts it into the next one. */
void router_part_detach(struct router_part *part);
void router_parts_ready(struct list_node *parts); /* all of that list */
/* The first key that it is about; not of calls by range, nor of reverse scans. */
struct slice router_part_key(const struct router_part *part);
/* Of a reverse scan: the last keys that it may see lie before this one. */
struct slice router_part_end(const struct router_part *part);

/* Such calls stand outside of the router's limits. A watch needs one for each of its pieces, all at
 * once and for good, and its owner has found the memory for them (router_watch_piece_count). */
static inline bool router_op_is_of_watch(enum router_op op) {
    return op == ROUTER_WATCH || op == ROUTER_CLOSE;
}

/* ---- bounds.c ---- */
enum router_place { PLACE_NONE, PLACE_ORDINARY, PLACE_RESERVE };
enum router_place router_place_for(const struct router *router,
                                   const struct router_request *request, enum call_service service);
void router_place_take(struct router_call *call, enum router_place place); /* its op is set */
void router_call_charge(struct router_call *call); /* for what its arena has grown by */
void router_place_leave(const struct router_call *call);

/* ---- calls.c ---- */
struct router_call *router_call_new(struct router *router);
/* A read of which nothing is answered yet spans ranges: it becomes a snapshot, by default.
 * False: it stays what it is. */
bool router_call_make_snapshot(struct router_call *call);
/* Replaces all its parts by a new one, which is not ready yet. */
struct router_part *router_call_renew_part(struct router_call *call);
struct router_part *router_part_new(struct router_call *call);
void router_part_free(struct router_part *part);
/* The call ends with that code, or as UNKNOWN. */
void router_part_refuse(struct router_part *part, enum router_code code, struct slice why);
/* No answer will come to a SENT part, or UNKNOWN did: READY again, or the call ends UNKNOWN. */
void router_part_give_up(struct router_part *part, const char *why);

/* ---- attempts.c ---- */
enum range_request_kind router_request_kind(enum router_op op);
/* Encodes an attempt into the frame for the node. */
void router_part_send(struct router_part *part, struct route *route, uint64_t node_id);
void router_part_timer(struct router_part *part);

/* ---- overdue.c ---- */
void router_overdue_note(struct router_part *part); /* before its silent attempt is given up */
void router_overdue_forget(struct router_part *part);
/* A reply that no part waits for. Returns the part that is to take its rows, which is READY and
 * stands as when it sent that attempt; or NULL. */
struct router_part *router_overdue_answered(struct router *router, uint64_t node_id,
                                            const struct range_reply *reply);

/* ---- overload.c ---- */
/* A write is given to a node; the answer is no more waited for; it was decided. */
void router_overload_send(struct router_part *part, struct route *route);
void router_overload_leave(struct router_part *part);
void router_overload_locked(const struct router_part *part);
void router_overload_served(struct router_part *part);
/* What slow links may need to carry its command to the leader, and on to the followers. Silence
 * counts only after that, because another attempt would stand behind this one. */
uint64_t router_part_transfer_us(const struct router_part *part);
/* True: the range cannot do it in time, and call.retry_after_us is set. */
bool router_overload_refuses(struct router_part *part, struct route *route);
bool router_overload_persists(const struct router_part *part); /* it waits rather than fails */
bool router_overload_may_retry(struct router_part *part, struct route *route, uint64_t pause_us);

/* ---- stages.c ---- */
void router_stages_sent(const struct router_part *part); /* its frame has left */
void router_stages_done(struct router_call *call, enum router_code code);

#endif
