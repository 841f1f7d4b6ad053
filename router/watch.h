/* Watches: what happens to the keys of some intervals, over whatever ranges hold them by then. A
 * watch asks each range for what is new, again and again (range/protocol/watch_message.h), and goes
 * on where it was when the answer comes from another leader, another half, or a range that has
 * merged.
 *
 * Per key, the versions come in their order, none twice and none left out. Between keys of
 * different ranges there is no order; `progress` tells up to where everything was told. An
 * *ordered* watch tells all events by version, then by key, and so each transaction as a whole.
 *
 * One owner thread, that of the router, which must outlive the watch. */
#ifndef FLOTILLA_ROUTER_WATCH_H
#define FLOTILLA_ROUTER_WATCH_H

#include "router/router.h"

#define ROUTER_WATCH_INTERVALS_MAX 1000u
#define ROUTER_WATCH_BROKEN_TEXT                                                            \
    "a restore or an unsafe recovery has broken the history, so changes that were already " \
    "reported may be lost"

struct router_watch;

/* [start, end); empty end: no end. */
struct router_interval {
    struct slice start, end;
};

/* Why it cannot be watched; NULL: it can. */
const char *router_interval_problem(const struct router_interval *interval);

struct router_watch_events {
    /* Of some range, in order; valid during the call. False: there is no room; the same comes once
     * more, when the watch is not held. */
    bool (*changed)(void *ctx, const struct range_event *events, uint32_t count);
    /* For an ordered watch, in place of `changed`: whole transactions, and the progress that they
     * complete. Only a large transaction comes in parts; each part but the
     * last comes alone, with a progress of 0. False: as for `changed`. */
    bool (*committed)(void *ctx, const struct range_event *events, uint32_t count,
                      uint64_t progress);
    /* If set, the events of a transaction that is too large to hold come here from all ranges at
     * once, in no order of keys, after all older ones and before all newer ones. It is complete
     * when the progress reaches its version. False: as for `changed`. */
    bool (*part)(void *ctx, const struct range_event *events, uint32_t count);
    /* If set, it comes in place of `changed`, and the watch follows for a backup: it tells versions
     * and request records as encoded rows (range/protocol/export_message.h), each once. Only the
     * rows of one call are in order. `progress` covers records as well. Such a watch begins at a
     * timestamp, cannot be ordered, and needs the permission `backup`. False: as for `changed`. */
    bool (*exported)(void *ctx, struct slice rows);
    /* An ordered watch holds back this many bytes of events. Returns how many it may hold. It drops
     * the newest ones to comply, and fetches them again later; but it keeps the batch that is being
     * told, and one more transaction. Freeing the watch frees them unreported. May be NULL. */
    size_t (*holds)(void *ctx, size_t bytes);
    /* Whether an ordered watch may take these events from a range. False: as for `changed`. May be
     * NULL. */
    bool (*may_hold)(void *ctx, const struct range_event *events, uint32_t count);
    /* All events up to this version were told, and none at or below it will come: a watch that
     * begins there continues this one. It only grows, and is never below the start. A watch from
     * now tells its start first. */
    void (*progress)(void *ctx, uint64_t version);
    /* It is over; nothing more comes. `compacted` > 0: what happened after the position is
     * forgotten up to this version at least; read the keys, and watch from there. */
    void (*over)(void *ctx, uint64_t compacted, struct slice why);
    /* In place of `over`, if a restore or an unsafe recovery has begun a new history, which may
     * lack events that were told. May be NULL. */
    void (*broken)(void *ctx, uint64_t compacted, struct slice why);
    /* In place of `over`, if the cluster is a standby. May be NULL. */
    void (*met_standby)(void *ctx, struct slice why);
    /* It is over, since a node misses a permission. May be NULL where no user is set. */
    void (*denied)(void *ctx, struct slice why);
    /* router_watch_turn is due then, and not before, whatever was said earlier. */
    void (*wake_at)(void *ctx, uint64_t at_us);
};

/* From the version `after` on, or RANGE_WATCH_FROM_NOW: from one new timestamp of the oracle. The
 * intervals are copied. It begins with the first turn. */
struct router_watch *router_watch_new(struct router *router,
                                      const struct router_interval *intervals, uint32_t count,
                                      uint64_t after, bool previous_values,
                                      const struct router_watch_events *events, void *ctx);
/* For a watch whose intervals come from a user: its questions are as by router_submit_narrowed.
 * `user` is as in router_request, and borrowed until the watch is freed. Before the first turn. */
void router_watch_narrow(struct router_watch *watch, struct slice user);
/* Events get `meta` and `previous_meta`. Before the first turn. */
void router_watch_set_with_meta(struct router_watch *watch);
/* Makes it an ordered watch, before the first turn. It holds back at most so many bytes of events;
 * 0: ROUTER_WATCH_BACKLOG_BYTES_DEFAULT. A longer history is caught up with in several passes. */
void router_watch_set_ordered(struct router_watch *watch, size_t backlog_bytes_max);
/* For tests, after that. A larger transaction is fetched in the order of its keys. */
void router_watch_set_transaction_bytes_max(struct router_watch *watch, size_t bytes);
/* No event comes any more. Not from within one. */
void router_watch_free(struct router_watch *watch);
/* Asks whoever is to be asked, and tells the progress. Not from within an event. */
void router_watch_turn(struct router_watch *watch, uint64_t now_us);
/* Its intervals, as far as they have been cut at the bounds of ranges. Each takes memory. */
uint32_t router_watch_piece_count(const struct router_watch *watch);
/* While it is held nobody is asked: what happens meanwhile is caught up with later. A turn is due
 * when it is held no more. */
void router_watch_hold(struct router_watch *watch, bool held);
/* Asks for progress up to `version` at once, however many watches the router has. The oracle must
 * have issued that timestamp. */
void router_watch_hurry(struct router_watch *watch, uint64_t version);

#endif
