/* Logins that wait for their passwords to be checked, and the order in which they are.
 *
 * 1. At most LOGIN_CHECKS_MAX are being checked, at most LOGIN_THROTTLE_BURST of them for one host,
 *    and at most LOGIN_WAITING_MAX wait.
 * 2. A check begins only when the throttle admits it. Waiting therefore earns no guess.
 * 3. One host's logins begin in their order. Among hosts, the one with the fewest checks goes
 *    first, and then the one with the shortest line.
 * 4. When the queue is full, the longest line loses its newest login.
 *
 * It has no clock of its own. Threads: one. */
#ifndef FLOTILLA_RPC_SECURITY_LOGIN_QUEUE_H
#define FLOTILLA_RPC_SECURITY_LOGIN_QUEUE_H

#include "base/containers/list.h"
#include "base/status.h"
#include "rpc/security/login/login_throttle.h"

#define LOGIN_CHECKS_MAX 8U
#define LOGIN_WAITING_MAX 512U

/* The owner embeds it, and sets only `until_us`. */
struct login_ticket {
    uint64_t until_us; /* it waits no longer than this */
    struct list_node in_waiting;
    uint32_t host; /* its bucket of the throttle */
    bool checking;
};

struct login_load {
    uint16_t checks, waiting;
};

struct login_queue {
    struct login_throttle throttle;
    struct list_node waiting; /* the oldest first */
    struct login_load all, hosts[LOGIN_THROTTLE_BUCKETS];
};

void login_queue_init(struct login_queue *queue, uint64_t seed);
/* Returns the ticket that has left for lack of room, which may be this one, or NULL. `address`: as
 * rpc_call_address gives it. */
struct login_ticket *login_queue_add(struct login_queue *queue, struct login_ticket *ticket,
                                     const char *address) MUST_CHECK;
/* Removes a ticket that has waited until its time. NULL: there is none. */
struct login_ticket *login_queue_pop_expired(struct login_queue *queue, uint64_t now_us);
/* Begins the next check, which login_queue_end_check must end. NULL: none may begin now. */
struct login_ticket *login_queue_begin_check(struct login_queue *queue, uint64_t now_us);
/* Only a wrong password counts against its host. */
void login_queue_end_check(struct login_queue *queue, struct login_ticket *ticket, bool wrong);
/* When a ticket expires or a check may begin. UINT64_MAX: nothing waits. */
uint64_t login_queue_due_us(const struct login_queue *queue);

#endif
