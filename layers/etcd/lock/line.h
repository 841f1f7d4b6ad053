/* A line is a router's copy of one queue, which all its waiting calls share. One scan reads the
 * keys, and one watch keeps them current. So a change of the queue reaches a router once, however
 * many calls wait there. A line lasts as long as it has waiters. */
#ifndef FLOTILLA_ETCD_LOCK_LINE_H
#define FLOTILLA_ETCD_LOCK_LINE_H

#include "base/containers/list.h"
#include "layers/etcd/lock/lock.h"

#define LINE_PAGE_ROWS 1000U
#define LINE_REQUEST_US 7000000U

/* Where a key stands in its queue. */
struct line_place {
    uint64_t create_ts;
    struct slice key;
};

static inline int line_place_compare(struct line_place a, struct line_place b) {
    if (a.create_ts != b.create_ts) return a.create_ts < b.create_ts ? -1 : 1;
    return slice_compare(a.key, b.key);
}

enum line_verdict {
    LINE_WAITING,
    LINE_FIRST,  /* all keys before its place are gone, and none can come any more */
    LINE_LOST,   /* its key is gone, or was created anew */
    LINE_FAILED, /* the queue cannot be read or watched */
};

/* The owner sets `caller` and `place`, which must last until the waiter leaves. */
struct line_waiter {
    const struct etcd_caller *caller; /* is woken for a verdict, and for the line's turns */
    struct line_place place;
    enum line_verdict verdict;
    enum router_code code; /* of LINE_FAILED, */
    struct buf text;       /* and why; the owner frees it */
    struct line *line;     /* NULL: it is in none */
    struct list_node in_line;
    struct list_node link; /* until the verdict: at its entry, or among the line's unplaced */
};

/* The caller must have read the key at its place, and have the permission to read the span. */
void line_join(struct etcd_lock_lines *lines, struct router_interval span,
               struct line_waiter *waiter);
/* When a waiter without a verdict is woken. */
void line_turn(struct line *line);
/* The nearest place before the waiter's that the line knows, until the line changes. NULL: none. */
const struct line_place *line_place_before(const struct line_waiter *waiter);
void line_leave(struct line_waiter *waiter);

#endif
