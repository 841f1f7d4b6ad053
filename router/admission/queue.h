/* A router's admission queue for one node. Work waits here, where it holds nothing, so that the
 * queues at the node stay short. It leaves by priority, and within a priority tenants take turns.
 *
 * A *tenant* is a user, or else a host. Its *load* is the mean of the work that it has open. A
 * request waits until both limits of the node's window (window.h) have room for it:
 *
 * 1. A write across ranges needs a *permit* for each prewrite. A prewrite that queued at the node
 *    would keep its other keys locked, and locks that expire make more work.
 * 2. A tenant whose request was slow sends a congestion signal (range/protocol/congestion.h). Any
 *    other with a quarter more load is then *throttled* to a *share* of open work. So a lone tenant
 *    is never throttled. A share is at least the signal's load, and all shares together are at
 *    least the queue's floor. Bulk requests go one at a time instead, with rests between. Nobody is
 *    throttled while the node says that its disk is what is slow.
 *
 * A request that stays open far longer than the node takes waits for something else, and gives up
 * its place in the share. A permit lasts until its owner gives it back.
 * Waiting decides nothing. Nothing here reads a clock, and a queue is used by one thread. */
#ifndef FLOTILLA_ROUTER_ADMISSION_QUEUE_H
#define FLOTILLA_ROUTER_ADMISSION_QUEUE_H

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "base/pace.h"
#include "range/protocol/congestion.h"
#include "router/admission/window.h"

#define ADMISSION_FLOOR 32U
/* A tenant with this bit is one connection, or one router of a program, and may be just a part of a
 * client. So that a client does not throttle itself, it signals a multiple of its peak load. */
#define ADMISSION_TENANT_IS_PART 1U
#define ADMISSION_BULK_WORK 128U /* about 500 keys, or 512 KiB */
/* Work that has begun goes first. The priorities of txn/locks/priority.h follow. */
#define ADMISSION_RANK_BEGUN 0U
#define ADMISSION_RANKS 4U

/* One request. Its owner zeroes it, and sets the first four fields. */
struct admission_ticket {
    uint32_t tenant_id;
    uint32_t work;          /* 0: only the answer will tell */
    bool needs_permit;      /* while it waits */
    bool is_slow_by_itself; /* before it leaves; then it sends no signal */
    bool is_guessed;        /* its work is that of the tenant's last such request */
    enum { TICKET_UNCOUNTED, TICKET_THROTTLED, TICKET_OPEN, TICKET_OVERDUE } state;
    struct admission_tenant *tenant; /* in whose load it counts */
    struct list_node in_open;
    uint64_t opened_us;
    struct admission_line *line; /* NULL: it does not wait */
    struct list_node in_line;
};

struct admission_permit {
    struct admission_queue *queue; /* NULL: it is not taken */
    struct list_node link;
    uint64_t taken_us;
};

struct admission_queue {
    struct admission_window window;
    struct list_node permits;                /* the oldest first */
    struct list_node turns[ADMISSION_RANKS]; /* lines in which somebody waits */
    uint32_t waiting, waiting_for_permits;   /* tickets; those that lack nothing else */
    struct idmap tenants;
    struct list_node by_use;    /* tenants, the longest unused first */
    struct list_node blocked;   /* tenants that have throttled tickets */
    uint32_t throttled;         /* tenants that have a share */
    struct range_signal signal; /* the lightest, from here or from the node */
    uint64_t signal_us;
    uint64_t slow_disk_until_us; /* the node has said that throttling would gain nothing */
    struct range_signal untold;  /* the lightest from here since the node was last told */
    bool has_heavy;              /* since then, a tenant has had enough load to be throttled */
    uint64_t tell_us;            /* the node is not told before */
};

/* A small request is 1. */
static inline uint32_t admission_work(uint64_t keys, uint64_t bytes) {
    return (uint32_t)(1 + keys / 4 + bytes / 4096);
}

void admission_queue_init(struct admission_queue *queue, uint32_t permits_min, uint64_t now_us);
void admission_queue_done(struct admission_queue *queue); /* no ticket or permit is left */

/* ---- tickets ---- */
/* Counts the request in its tenant's load. False: it is throttled, and must wait in this queue. */
bool admission_enter(struct admission_queue *queue, struct admission_ticket *ticket,
                     uint64_t now_us);
void admission_open(struct admission_ticket *ticket, uint64_t now_us); /* out of its turn */
/* Of one that does not wait. `work_done` is 0 unless the request was served. */
void admission_leave(struct admission_ticket *ticket, uint32_t work_done, uint64_t now_us);

/* ---- waiting ---- */
/* Returns how long the ticket is expected to wait. */
uint64_t admission_wait(struct admission_queue *queue, struct admission_ticket *ticket,
                        uint32_t rank, uint64_t now_us);
void admission_stop_waiting(struct admission_ticket *ticket);
/* Of the tenant of a ticket that waits. */
struct pace *admission_pace(const struct admission_ticket *ticket);
/* Frees the places of what is overdue, which nothing is within `grace_us`. Returns when time alone
 * may next make room for somebody. */
uint64_t admission_review(struct admission_queue *queue, uint64_t grace_us, uint64_t now_us);
/* Ends the wait of the next ticket, which takes its permits. NULL: none has room. */
struct admission_ticket *admission_next(struct admission_queue *queue, uint64_t now_us);

/* ---- permits, which may be taken beyond their number ---- */
void admission_take(struct admission_queue *queue, struct admission_permit *permit,
                    uint64_t now_us);
void admission_give_back(struct admission_permit *permit);

/* ---- congestion signals ---- */
bool admission_has_to_tell(const struct admission_queue *queue, uint64_t now_us);
/* Whether to send `ret_signal` to the node now. */
bool admission_tell(struct admission_queue *queue, uint64_t now_us,
                    struct range_signal *ret_signal);
void admission_hear(struct admission_queue *queue, struct range_signal signal, uint64_t now_us);
/* `to` hears the signal of `from`, which becomes no younger by that. */
void admission_pass_signal(const struct admission_queue *from, struct admission_queue *to);
/* Of a ticket that waits. True, once in a while: its tenant has so many waiting here that it must
 * be muted in all queues. It would look light in the others, since its callers are stuck here. */
bool admission_finds_backlog(const struct admission_ticket *ticket, uint64_t now_us);
void admission_mute(struct admission_queue *queue, uint32_t tenant_id, uint64_t now_us);
void admission_hear_slow_disk(struct admission_queue *queue, uint64_t now_us);
static inline bool admission_has_slow_disk(const struct admission_queue *queue, uint64_t now_us) {
    return now_us < queue->slow_disk_until_us;
}

#endif
