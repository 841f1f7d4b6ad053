/* One call of etcd's services Lock and Election (README.md). Threads: that of the router. No
 * function here may be called from within a callback of the call. */
#ifndef FLOTILLA_ETCD_LOCK_LOCK_H
#define FLOTILLA_ETCD_LOCK_LOCK_H

#include "base/containers/hashmap.h"
#include "layers/etcd/caller.h"

#define ETCD_LOCK_LINES_BYTES (8U << 20)

enum etcd_lock_method {
    ETCD_LOCK,
    ETCD_UNLOCK,
    ETCD_CAMPAIGN,
    ETCD_PROCLAIM,
    ETCD_RESIGN,
    ETCD_LEADER,
    ETCD_OBSERVE,
};

struct etcd_lock_call;

/* The copies of queues that the calls of one router share. The owner sets `bytes_max` and zeroes
 * the rest. It must outlive the router, and holds no memory while no call waits. */
struct etcd_lock_lines {
    size_t bytes_max; /* beyond it, a copy keeps only the front of its queue, one key at least */
    size_t bytes;
    struct bytesmap by_start;
};

const ProtobufCMessageDescriptor *etcd_lock_request_type(enum etcd_lock_method method);
/* Borrows the request until the close. Replies are followed by one `end` or `fail_router`, possibly
 * before this returns. The owner flushes the router. */
struct etcd_lock_call *etcd_lock_open(const struct etcd_caller *caller,
                                      struct etcd_lock_lines *lines, enum etcd_lock_method method,
                                      const ProtobufCMessage *request);
void etcd_lock_turn(struct etcd_lock_call *call);
/* What a call that waits relies on: it reads the queue, and has put its own key. */
struct etcd_lock_keys {
    struct router_interval queue; /* empty: the call has not looked at one */
    struct slice own;             /* empty: it does not contend */
};

/* Borrowed until the close. */
struct etcd_lock_keys etcd_lock_keys(const struct etcd_lock_call *call);
/* The call has ended, or its client has given up. No callback follows. Takes NULL. */
void etcd_lock_close(struct etcd_lock_call *call);

#endif
