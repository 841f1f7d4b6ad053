/* A client of KeyValue.Watch that goes on over lost connections: each event comes once, also those
 * that a new call tells once more.
 *
 * Threads: the loop thread. */
#ifndef FLOTILLA_RPC_WATCH_CLIENT_H
#define FLOTILLA_RPC_WATCH_CLIENT_H

#include "router/watch.h"
#include "rpc/link/failover.h"

struct watch_client;

struct watch_client_events {
    void (*changed)(void *ctx, const struct range_event *event);
    /* Not NULL: the watch is ordered, and this takes the place of `changed`. `is_last`: of its
     * transaction, so that a watch after its version continues this one. */
    void (*changed_in_order)(void *ctx, const struct range_event *event, bool is_last);
    void (*progress)(void *ctx, uint64_t version);
    /* Nothing more comes. As router_watch_events.over; or the server refused, and why. */
    void (*over)(void *ctx, uint64_t compacted, struct slice why);
    /* As router_watch_events.broken. May be NULL. */
    void (*broken)(void *ctx, uint64_t compacted, struct slice why);
    /* As router_watch_events.met_standby. May be NULL. */
    void (*met_standby)(void *ctx, struct slice why);
    /* An operator has ended it, and nothing more comes. NULL: `over` tells that. */
    void (*ended)(void *ctx, struct slice why);
    /* A permission is missing, or the credentials hold no more. Nothing more comes either. */
    void (*denied)(void *ctx, struct slice why);
    /* No server has it at present, and it dials again. May be NULL. */
    void (*lost)(void *ctx, enum rpc_failover_verdict verdict, struct slice why);
    bool holds_lock; /* its owner holds the lock on the watched key (rpc/grpc/holds_lock.h) */
};

/* `after`: RANGE_WATCH_FROM_NOW, or a version. The address as kv_client_config's. */
struct watch_client *watch_client_new(struct rpc_loop *loop, const char *address,
                                      const struct router_interval *intervals, uint32_t count,
                                      uint64_t after, bool previous_values,
                                      const struct watch_client_events *events, void *ctx);
/* Goes on at other servers, as after a lost connection. Not within its events. */
void watch_client_move(struct watch_client *client, const char *address);
void watch_client_free(struct watch_client *client); /* not within its events */

#endif
