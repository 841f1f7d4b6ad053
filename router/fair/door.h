/* A router's door to one node. A heavy party's excess waits here, in a line of its own, so that the
 * queues behind the door stay short for everybody else.
 *
 * A *party* is a user, or else a host. Its *load* is the mean of the work that it has open. A party
 * whose request was slow *pleads* (range/protocol/plea.h) with its lowest load of late, and the
 * node tells other routers.
 *
 * 1. Nobody waits without the plea of another party. So a lone party is never held back.
 * 2. After a plea, a party with a quarter more load than the pleader is *governed*: it may have
 * only a window of work open. The window is cut while that shortens its answers, which finds
 * their latency without a queue. It then grows until they take a quarter longer.
 * 3. A window is never smaller than the pleader's load, so its party keeps an equal share. Nor is a
 *    party governed below the door's floor, which all windows together also have at least.
 * 4. Bulk requests have a second line. After a plea they go one at a time, with rests between.
 * 5. A request that is open for long waits for something else than its turn, and frees its place.
 *
 * Nothing here reads a clock. A door is used by one thread. */
#ifndef FLOTILLA_ROUTER_FAIR_DOOR_H
#define FLOTILLA_ROUTER_FAIR_DOOR_H

#include "base/containers/hashmap.h"
#include "base/containers/list.h"
#include "range/protocol/plea.h"

#define FAIR_FLOOR_DEFAULT 32U
/* A party with this bit is one connection, or one router of a program, and may be just a part of a
 * client. So that a client does not hold itself back, it pleads with a multiple of its peak load.
 */
#define FAIR_PARTY_IS_PART 1U
#define FAIR_PART_LOAD_FACTOR 4U
/* A request of so much work is bulk: about 500 keys, or 512 KiB. */
#define FAIR_BULK_WORK 128U
/* An answer that takes longer makes its party plead. */
#define FAIR_SLOW_US 3000U
/* A door talks to its node at most so often. */
#define FAIR_TELL_US 50000U

/* One request. Zeroed, it is at no door. */
struct fair_ticket {
    struct fair_line *line;
    struct list_node link;
    enum { FAIR_OUTSIDE, FAIR_WAITING, FAIR_OPEN, FAIR_OVERDUE } state;
    uint32_t work;
    bool guessed;           /* its work is that of the party's last such request */
    bool is_slow_by_itself; /* the caller may set this before it leaves; then it does not plead */
    uint64_t opened_us;
};

struct fair_door {
    void (*let_in)(struct fair_ticket *ticket); /* of one that has waited; must not call the door */
    uint32_t floor;
    uint32_t governed; /* lines that have a window */
    struct idmap lines;
    struct list_node by_use;  /* lines, the longest unused first */
    struct list_node blocked; /* lines in which somebody waits */
    struct range_plea plea;   /* the lightest, from here or from the node */
    uint64_t plea_us;
    struct range_plea untold; /* the lightest from here since the node was last told */
    bool has_heavy;           /* since then, a party has had enough load to be held back */
    uint64_t tell_us;         /* the node is not told before */
};

/* A small request is 1. */
static inline uint32_t fair_work(uint64_t keys, uint64_t bytes) {
    return (uint32_t)(1 + keys / 4 + bytes / 4096);
}

void fair_door_init(struct fair_door *door, uint32_t floor, void (*let_in)(struct fair_ticket *));
void fair_door_done(struct fair_door *door); /* no ticket is left */

/* The caller has set `ticket->work`, to 0 if only the answer will tell. False: it waits. */
bool fair_enter(struct fair_door *door, struct fair_ticket *ticket, uint32_t party,
                uint64_t now_us);
/* Lets a ticket that waits in out of turn, without the callback. */
void fair_force(struct fair_ticket *ticket, uint64_t now_us);
/* In any state but OUTSIDE. `work_done` is 0 unless the request was served. It may let others in.
 */
void fair_leave(struct fair_door *door, struct fair_ticket *ticket, uint32_t work_done,
                uint64_t now_us);
/* Lets in whom time has made room for. Returns when to call again; UINT64_MAX: nobody waits. */
uint64_t fair_review(struct fair_door *door, uint64_t now_us);

/* Whether to send `ret_plea` to the node now. */
bool fair_tell(struct fair_door *door, uint64_t now_us, struct range_plea *ret_plea);
void fair_hear(struct fair_door *door, struct range_plea plea, uint64_t now_us);

#endif
