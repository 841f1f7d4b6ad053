/* The routing core, for the layers above it: it sees a call through to the leaders of its ranges.
 * Its functions only queue work. router/router.c takes the ready parts and the due timers one
 * by one, and decides what becomes of a write that spans ranges or meets a lock. */
#ifndef FLOTILLA_ROUTER_CORE_CORE_H
#define FLOTILLA_ROUTER_CORE_CORE_H

#include "router/core/admit/admit.h"
#include "router/core/silence.h"
#include "router/core/state.h"

void router_core_init(struct router *router, const struct router_config *config,
                      const struct router_io *io);
void router_core_done(struct router *router); /* no call is left */

/* ---- calls ---- */
/* As router_submit, but nothing is sent before the pause is over. Returns the call, which lives
 * until `done` is called; NULL: that has happened already. */
struct router_call *router_call_start(struct router *router, const struct router_request *request,
                                      enum call_service service, uint64_t pause_us,
                                      router_done_fn *done, void *ctx);
/* These five answer the call and free it. `reply` may borrow from the call's arena. */
void router_call_finish(struct router_call *call, const struct router_reply *reply);
void router_call_answer(struct router_call *call, const struct txn_outcome *outcome); /* a write */
void router_call_fail(struct router_call *call, enum router_code code, struct slice text);
/* The deadline passed, or enough was tried: tells what stood in the part's way (NULL: in any's). */
void router_call_expire(struct router_call *call, const struct router_part *part);
/* The router's end, or a write that must not be repeated. */
void router_call_abandon(struct router_call *call, struct slice text);
/* Likewise, and the text names the part's range, or the failing one that the call waits for. */
void router_part_abandon(struct router_part *part, const char *why);

/* The write's command. It is decoded once, into the call's arena. */
const struct txn_command *router_write_command(struct router_call *call);
/* Gives a write without a request id, `command`, one of its own, so that it can be repeated. */
void router_write_draw_id(struct router_call *call, const struct txn_command *command);

/* The first part; a write has no other. */
static inline struct router_part *router_call_part(const struct router_call *call) {
    return CONTAINER_OF(call->parts.next, struct router_part, in_call);
}

/* ---- for the texts of failures ---- */
/* When the range was last asked, it had no leader, or one that was silent or could not serve. */
bool route_is_failing(const struct router *router, const struct route *route);
void route_describe_failure(struct buf *out, const struct router_call *call,
                            const struct route *route);

/* ---- parts ---- */
/* Takes a ready part off its list. NULL: it waits for the range map, or is not needed any more. */
struct route *router_part_route(struct router_part *part);
/* Whether the range has all keys of the write. */
bool router_write_fits(struct router_part *part, const struct route *route);
void router_part_dispatch(struct router_part *part, struct route *route); /* a write must fit */
void router_part_ready(struct router_part *part);
void router_part_hold(struct router_part *part);
void router_part_await_map(struct router_part *part);
void router_part_pause(struct router_part *part, uint64_t pause_us);
void router_part_back_off(struct router_part *part); /* each pause is longer than the last */
void router_part_pause_for_lock(struct router_part *part);
/* Whether a write that has met a lock had better wait for its deadline than for this pause. */
bool router_part_is_late_after_lock(const struct router_part *part, uint64_t pause_us);

/* ---- inputs and output; router.h explains them ---- */
/* Sets `ret_locked` if a lock has refused that part: the caller pauses it, or ends its call. */
enum status router_on_reply(struct router *router, uint64_t node_id,
                            const struct range_reply *reply,
                            struct router_part **ret_locked) MUST_CHECK;
/* It is unfit or drained. */
bool router_node_avoided(const struct router *router, uint64_t node_id);
void router_on_node_down(struct router *router, uint64_t node_id);
void router_on_node_up(struct router *router, uint64_t node_id);
void router_on_ranges(struct router *router, const struct router_range *ranges, size_t count);
void router_on_no_range(struct router *router, uint64_t range_id);
void router_on_denied_key(struct router *router, struct slice key, struct slice text);
struct router_node *router_node(struct router *router, uint64_t node_id); /* made on first use */
void router_node_send(struct router *router, struct router_node *node);
/* Congestion signals travel with requests. This sends those that are due without any. */
void router_exchange_signals(struct router *router);
void router_stages_flush(struct router *router);

/* ---- time and keys ---- */
void router_timer_set(struct router *router, struct router_timer *timer, uint64_t at_us);
void router_timer_clear(struct router *router, struct router_timer *timer);
bool router_timer_fire_next(struct router *router); /* false: none is due */
/* Doubles from `min` to `max` with the attempts; between half of it and all of it, by chance. */
uint64_t router_backoff_us(struct router *router, uint64_t min_us, uint64_t max_us,
                           uint32_t attempts);
struct route *route_cache_find(const struct route_cache *cache, struct slice key);
struct route *route_cache_by_id(const struct route_cache *cache, uint64_t range_id);
/* Where a route ends for a request. A narrowed one sees no reserved rows, so the range with the
 * users' last keys has no end for it, and it never needs the ranges behind that one. */
struct slice route_end_for(const struct route *route, bool narrowed);
/* The position in [start, end) of a larger interval whose position is given. */
struct range_watch_position router_position_within(const struct range_watch_position *position,
                                                   struct slice start, struct slice end);

#endif
