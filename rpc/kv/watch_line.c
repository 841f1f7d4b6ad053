#include "rpc/kv/watch_line.h"

#include "base/assert.h"

#define POLL_US 20000U
/* A watch whose range does not answer gives its reservation back after this. */
#define RESERVATION_US 1000000U

static struct account *account_of(const struct watch_ticket *ticket) {
    return rpc_stream_account(ticket->stream);
}

static void set_holds(struct watch_ticket *ticket, bool holds) {
    if (holds && !ticket->holds) ++*ticket->holders;
    if (!holds && ticket->holds) --*ticket->holders;
    ticket->holds = holds;
}

void watch_ticket_recount(struct watch_ticket *ticket) {
    set_holds(ticket, account_held(account_of(ticket), ACCOUNT_EVENTS) > ACCOUNT_SMALL_BYTES);
}

static bool has_precedence(const struct watch_ticket *ticket) {
    return *ticket->holders == 0;
}

static void reserve(struct watch_ticket *ticket, size_t bytes) {
    struct rpc_loop *loop = ticket->line->loop;
    account_recharge(account_of(ticket), ACCOUNT_EVENTS, &ticket->reserved_bytes, bytes);
    watch_ticket_recount(ticket);
    if (bytes > 0)
        rpc_timer_start(loop, &ticket->expiry, rpc_loop_now_us(loop) + RESERVATION_US);
    else
        rpc_timer_stop(loop, &ticket->expiry);
}

static void expire(struct rpc_timer *timer) {
    reserve(CONTAINER_OF(timer, struct watch_ticket, expiry), 0);
}

/* ---- the line ---- */

static void poll_later(struct watch_line *line) {
    rpc_timer_start(line->loop, &line->poll, rpc_loop_now_us(line->loop) + POLL_US);
}

/* It looks at every ticket, because one user may be out of room while another is not. */
static void walk(struct watch_line *line, bool from_back, bool all) {
    struct list_node *link = from_back ? line->waiting.prev : line->waiting.next;
    while (link != &line->waiting) {
        struct watch_ticket *ticket = CONTAINER_OF(link, struct watch_ticket, link);
        link = from_back ? link->prev : link->next;
        if (!all && !has_precedence(ticket)) continue;
        if (account_room(account_of(ticket), ACCOUNT_EVENTS) == 0) continue;
        line->from_back = !from_back;
        list_remove(&ticket->link);
        reserve(ticket, ticket->wanted_bytes);
        ticket->resume(ticket);
    }
}

static void serve(struct rpc_timer *timer) {
    struct watch_line *line = CONTAINER_OF(timer, struct watch_line, poll);
    bool from_back = line->from_back;
    walk(line, from_back, false);
    walk(line, from_back, true);
    if (!list_empty(&line->waiting)) poll_later(line);
}

void watch_line_init(struct watch_line *line, struct rpc_loop *loop) {
    *line = (struct watch_line){.loop = loop, .poll.fire = serve};
    list_init(&line->waiting);
}

void watch_line_done(struct watch_line *line) {
    ASSERT(list_empty(&line->waiting));
    rpc_timer_stop(line->loop, &line->poll);
}

/* ---- a ticket ---- */

void watch_ticket_init(struct watch_ticket *ticket, struct watch_line *line,
                       struct rpc_stream *stream, void (*resume)(struct watch_ticket *ticket)) {
    *ticket = (struct watch_ticket){
        .line = line, .stream = stream, .resume = resume, .expiry.fire = expire};
    ticket->holders = &line->holders[rpc_stream_connection_hash(stream) % WATCH_LINE_BUCKETS];
    list_init(&ticket->link);
}

void watch_ticket_done(struct watch_ticket *ticket) {
    list_remove(&ticket->link);
    reserve(ticket, 0);
    set_holds(ticket, false);
}

/* The account also holds what is not queued yet, and only a queue drains. */
bool watch_ticket_is_behind(const struct watch_ticket *ticket) {
    return rpc_stream_queued_bytes(ticket->stream) > ACCOUNT_SMALL_BYTES &&
           account_is_behind(account_of(ticket), ACCOUNT_EVENTS);
}

bool watch_ticket_admits(struct watch_ticket *ticket, size_t bytes) {
    struct watch_line *line = ticket->line;
    const struct account *account = account_of(ticket);
    bool reserved = ticket->reserved_bytes > 0 && bytes <= ticket->reserved_bytes;
    reserve(ticket, 0);
    if (reserved ||
        (has_precedence(ticket) && account_fits_spare(account, ACCOUNT_EVENTS, bytes)) ||
        account_admits(account, ACCOUNT_EVENTS, bytes))
        return true;
    ticket->wanted_bytes = bytes;
    /* A client that is behind waits for itself, and its next drain resumes it. */
    if (watch_ticket_is_behind(ticket) || !list_empty(&ticket->link)) return false;
    if (list_empty(&line->waiting)) poll_later(line);
    list_push_back(&line->waiting, &ticket->link);
    return false;
}

void watch_ticket_drained(struct watch_ticket *ticket) {
    watch_ticket_recount(ticket);
    if (list_empty(&ticket->link) && !watch_ticket_is_behind(ticket)) ticket->resume(ticket);
}
