#include "rpc/security/login/login_queue.h"

#include "base/assert.h"
#include "base/numbers.h"

_Static_assert(LOGIN_THROTTLE_BURST < LOGIN_CHECKS_MAX, "one host leaves room for others");
_Static_assert(LOGIN_WAITING_MAX < UINT16_MAX, "the counts fit");

static struct login_ticket *ticket_of(struct list_node *link) {
    return CONTAINER_OF(link, struct login_ticket, in_waiting);
}

static struct login_ticket *unlist(struct login_queue *queue, struct login_ticket *ticket) {
    ASSERT(!ticket->checking && queue->hosts[ticket->host].waiting > 0);
    list_remove(&ticket->in_waiting);
    queue->hosts[ticket->host].waiting--;
    queue->all.waiting--;
    return ticket;
}

void login_queue_init(struct login_queue *queue, uint64_t seed) {
    *queue = (struct login_queue){.throttle.seed = seed};
    list_init(&queue->waiting);
}

struct login_ticket *login_queue_add(struct login_queue *queue, struct login_ticket *ticket,
                                     const char *address) {
    ticket->host = login_throttle_bucket(&queue->throttle, address);
    ticket->checking = false;
    list_push_back(&queue->waiting, &ticket->in_waiting);
    queue->hosts[ticket->host].waiting++;
    if (++queue->all.waiting <= LOGIN_WAITING_MAX) return NULL;
    struct login_ticket *loser = ticket;
    LIST_FOR_EACH (link, &queue->waiting)
        if (queue->hosts[ticket_of(link)->host].waiting >= queue->hosts[loser->host].waiting)
            loser = ticket_of(link);
    return unlist(queue, loser);
}

struct login_ticket *login_queue_pop_expired(struct login_queue *queue, uint64_t now_us) {
    LIST_FOR_EACH (link, &queue->waiting)
        if (ticket_of(link)->until_us <= now_us) return unlist(queue, ticket_of(link));
    return NULL;
}

static bool is_lighter(struct login_load one, struct login_load other) {
    return one.checks != other.checks ? one.checks < other.checks : one.waiting < other.waiting;
}

/* UINT64_MAX: not before a check has ended. The throttle alone would admit one more each second,
 * while those that were forwarded wait at placement. */
static uint64_t check_due_us(const struct login_queue *queue, uint32_t host) {
    if (queue->all.checks == LOGIN_CHECKS_MAX || queue->hosts[host].checks == LOGIN_THROTTLE_BURST)
        return UINT64_MAX;
    return login_throttle_due_us(&queue->throttle, host);
}

struct login_ticket *login_queue_begin_check(struct login_queue *queue, uint64_t now_us) {
    struct login_ticket *next = NULL;
    LIST_FOR_EACH (link, &queue->waiting) {
        struct login_ticket *ticket = ticket_of(link);
        if (check_due_us(queue, ticket->host) > now_us) continue;
        if (!next || is_lighter(queue->hosts[ticket->host], queue->hosts[next->host]))
            next = ticket;
    }
    if (!next) return NULL;
    ASSERT(login_throttle_take(&queue->throttle, next->host, now_us));
    unlist(queue, next)->checking = true;
    queue->hosts[next->host].checks++;
    queue->all.checks++;
    return next;
}

void login_queue_end_check(struct login_queue *queue, struct login_ticket *ticket, bool wrong) {
    ASSERT(ticket->checking && queue->hosts[ticket->host].checks > 0);
    ticket->checking = false;
    queue->hosts[ticket->host].checks--;
    queue->all.checks--;
    if (!wrong) login_throttle_refund(&queue->throttle, ticket->host);
}

uint64_t login_queue_due_us(const struct login_queue *queue) {
    uint64_t due_us = UINT64_MAX;
    LIST_FOR_EACH (link, &queue->waiting) {
        const struct login_ticket *ticket = ticket_of(link);
        due_us = min_u64(due_us, ticket->until_us);
        due_us = min_u64(due_us, check_due_us(queue, ticket->host));
    }
    return due_us;
}
