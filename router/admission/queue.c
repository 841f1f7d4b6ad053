/* The states of a ticket:
 *
 *   UNCOUNTED -> OPEN, THROTTLED  admission_enter
 *   THROTTLED -> OPEN             admission_open, in its turn or out of it
 *   OPEN -> OVERDUE               admission_review
 *   any other -> UNCOUNTED        admission_leave
 *
 * 1. A tenant's `tickets` counts those that have entered and not left, and `throttled_tickets` the
 *    THROTTLED ones. Exactly the OPEN ones are in its list `open` and in its `open_work`.
 * 2. A ticket waits in one line at most. It does not enter, open or leave while it waits.
 * 3. `waiting` counts the tickets in lines, and `waiting_for_permits` those that are not THROTTLED.
 * 4. `throttled` counts the throttled tenants that are not bulk. */
#include "router/admission/queue.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"

/* A tenant's load is measured over so long. Its peak is that of one or two spans of PEAK_US, and
 * its trough the least load of one or two spans of TROUGH_US. */
#define LOAD_US 40000U
#define PEAK_US 500000U
#define TROUGH_US 1500000U
#define UNUSED_US 10000000U
#define SHARE_MIN 4U
/* An answer that takes longer is a reason to signal, once its tenant has shown its load. */
#define SLOW_US 3000U
#define SIGNAL_AGE_US 200000U
#define MUTE_US 3000000U /* half of it outlasts the drain of a backlog */
#define PART_LOAD_FACTOR 4U
#define TELL_US 50000U
/* A ticket is overdue after four times the base, and at least this. */
#define OVERDUE_US_MIN 100000U
#define BULK_OVERDUE_US 1000000U
/* Bulk work rests for a multiple of the time that its last request took. */
#define REST_FACTOR 3U
#define REST_US_MAX 250000U
/* A burst meets a window that has yet to grow, so the first rate says little. A queue predicts no
 * wait beyond this multiple of its age. */
#define FORESIGHT_FACTOR 4U

/* Tickets of one tenant and rank, the oldest first. */
struct admission_line {
    struct admission_tenant *tenant;
    struct list_node tickets, in_turns;
};

/* A tenant's bulk requests at one node, or its others. */
struct admission_tenant {
    struct admission_queue *queue;
    struct idmap_node by_id;
    struct list_node in_use, in_blocked;
    uint32_t id;
    bool is_bulk, is_throttled;
    /* Throttled tickets have lines of their own, since they wait for the end of the others. */
    struct admission_line lines[ADMISSION_RANKS][2];
    struct pace pace;   /* a ticket in those lines is one unit of work */
    uint64_t queued_us; /* since when they have not been empty */
    uint32_t tickets, throttled_tickets;
    struct list_node open; /* tickets, the oldest first */
    uint64_t open_work;
    uint32_t guess; /* the work of its last request whose work was not known before */
    uint64_t used_us, rest_until_us;
    uint64_t mute_until_us; /* it sends no signal before */
    uint64_t latency_us;    /* a moving mean, from which a descent begins */
    uint64_t peak, peak_before, peak_until_us;
    uint64_t load, trough, trough_before, trough_until_us; /* 0: not measured yet */
    uint64_t work_us, summed_from_us, summed_us;           /* the integral of `open_work` */
};

/* ---- tenants ---- */

static void set_throttled(struct admission_tenant *tenant, bool is_throttled) {
    if (tenant->is_throttled == is_throttled) return;
    tenant->is_throttled = is_throttled;
    if (tenant->is_bulk) return;
    if (is_throttled) {
        tenant->queue->throttled++;
    } else {
        ASSERT_CMP(tenant->queue->throttled, >, 0); /* invariant 4 */
        tenant->queue->throttled--;
    }
}

static void tenant_free(struct admission_tenant *tenant) {
    ASSERT(tenant->tickets == 0 && tenant->pace.queued == 0 && tenant->open_work == 0);
    set_throttled(tenant, false);
    ASSERT(idmap_remove(&tenant->queue->tenants, tenant->by_id.id));
    list_remove(&tenant->in_use);
    memory_free(tenant);
}

static struct admission_tenant *tenant_new(struct admission_queue *queue, uint64_t now_us) {
    LIST_FOR_EACH_SAFE (node, &queue->by_use) {
        struct admission_tenant *old = CONTAINER_OF(node, struct admission_tenant, in_use);
        if (now_us < old->used_us + UNUSED_US) break;
        if (old->tickets == 0 && old->pace.queued == 0) tenant_free(old);
    }
    struct admission_tenant *tenant = MEMORY_NEW(struct admission_tenant);
    tenant->queue = queue;
    tenant->guess = 1;
    tenant->mute_until_us = now_us + SIGNAL_AGE_US;
    tenant->summed_from_us = tenant->summed_us = now_us;
    list_init(&tenant->in_use);
    list_init(&tenant->in_blocked);
    list_init(&tenant->open);
    return tenant;
}

static struct admission_tenant *use_tenant(struct admission_queue *queue, uint32_t id, bool is_bulk,
                                           uint64_t now_us) {
    uint64_t key = (uint64_t)id << 1 | is_bulk;
    struct idmap_node *node = idmap_get(&queue->tenants, key);
    struct admission_tenant *tenant =
        node ? CONTAINER_OF(node, struct admission_tenant, by_id) : tenant_new(queue, now_us);
    if (!node) idmap_put(&queue->tenants, &tenant->by_id, key);
    tenant->id = id;
    tenant->is_bulk = is_bulk;
    tenant->used_us = now_us;
    list_remove(&tenant->in_use);
    list_push_back(&queue->by_use, &tenant->in_use);
    return tenant;
}

/* Before each change of `open_work`. */
static void measure_load(struct admission_tenant *tenant, uint64_t now_us) {
    tenant->work_us += tenant->open_work * (now_us - tenant->summed_us);
    tenant->summed_us = now_us;
    if (now_us < tenant->summed_from_us + LOAD_US) return;
    tenant->load = tenant->work_us / (now_us - tenant->summed_from_us) + 1;
    tenant->work_us = 0;
    tenant->summed_from_us = now_us;
    if (now_us >= tenant->trough_until_us) {
        tenant->trough_before = tenant->trough > 0 ? tenant->trough : tenant->load;
        tenant->trough = tenant->load;
        tenant->trough_until_us = now_us + TROUGH_US;
    }
    tenant->trough = min_u64(tenant->trough, tenant->load);
}

void admission_queue_init(struct admission_queue *queue, uint32_t permits_min, uint64_t now_us) {
    ASSERT_CMP(permits_min, >, 0);
    *queue = (struct admission_queue){0};
    admission_window_init(&queue->window, permits_min, now_us);
    list_init(&queue->permits);
    list_init(&queue->by_use);
    list_init(&queue->blocked);
    for (uint32_t rank = 0; rank < ADMISSION_RANKS; rank++)
        list_init(&queue->turns[rank]);
}

void admission_queue_done(struct admission_queue *queue) {
    ASSERT(queue->waiting == 0 && queue->window.permits_taken == 0);
    LIST_FOR_EACH_SAFE (node, &queue->by_use)
        tenant_free(CONTAINER_OF(node, struct admission_tenant, in_use));
    idmap_done(&queue->tenants);
}

/* ---- congestion signals ---- */

void admission_hear(struct admission_queue *queue, struct range_signal signal, uint64_t now_us) {
    if (!range_signal_replaces(signal, queue->signal, now_us - queue->signal_us)) return;
    queue->signal = signal;
    queue->signal_us = now_us;
}

void admission_pass_signal(const struct admission_queue *from, struct admission_queue *to) {
    if (from->signal_us > to->signal_us) admission_hear(to, from->signal, from->signal_us);
}

void admission_hear_slow_disk(struct admission_queue *queue, uint64_t now_us) {
    queue->slow_disk_until_us = now_us + ADMISSION_CALM_US;
}

bool admission_has_to_tell(const struct admission_queue *queue, uint64_t now_us) {
    return now_us >= queue->tell_us && (queue->untold.load > 0 || queue->has_heavy);
}

bool admission_tell(struct admission_queue *queue, uint64_t now_us,
                    struct range_signal *ret_signal) {
    if (!admission_has_to_tell(queue, now_us)) return false;
    *ret_signal = queue->untold;
    queue->untold = (struct range_signal){0};
    queue->has_heavy = false;
    queue->tell_us = now_us + TELL_US;
    return true;
}

bool admission_finds_backlog(const struct admission_ticket *ticket, uint64_t now_us) {
    struct admission_tenant *tenant = ticket->line->tenant;
    if (tenant->pace.queued < ADMISSION_FLOOR || now_us + MUTE_US / 2 < tenant->mute_until_us)
        return false;
    tenant->mute_until_us = now_us + MUTE_US;
    return true;
}

void admission_mute(struct admission_queue *queue, uint32_t tenant_id, uint64_t now_us) {
    use_tenant(queue, tenant_id, false, now_us)->mute_until_us = now_us + MUTE_US;
}

/* A steady tenant's load swells with the queue. If shares followed it, the queue would stay. */
static void signal_congestion(const struct admission_tenant *tenant, uint64_t now_us) {
    struct admission_queue *queue = tenant->queue;
    uint64_t load = tenant->id & ADMISSION_TENANT_IS_PART
                        ? PART_LOAD_FACTOR * max_u64(tenant->peak, tenant->peak_before)
                        : min_u64(tenant->trough, tenant->trough_before);
    const struct range_signal signal = {tenant->id, (uint32_t)min_u64(load, RANGE_SIGNAL_LOAD_MAX)};
    admission_hear(queue, signal, now_us);
    if (range_signal_replaces(signal, queue->untold, 0)) queue->untold = signal;
}

/* UINT64_MAX: no other tenant has signalled. */
static uint64_t signal_age_us(const struct admission_tenant *tenant, uint64_t now_us) {
    const struct admission_queue *queue = tenant->queue;
    bool is_of_other = queue->signal.load > 0 && queue->signal.tenant != tenant->id;
    return is_of_other ? now_us - queue->signal_us : UINT64_MAX;
}

/* ---- shares ---- */

static uint64_t floor_of(const struct admission_queue *queue) {
    return min_u64(queue->window.permits_min, ADMISSION_FLOOR);
}

static uint64_t share_min(const struct admission_queue *queue) {
    uint64_t part = floor_of(queue) / max_u64(queue->throttled, 1);
    return max_u64(max_u64(part, min_u64(floor_of(queue), SHARE_MIN)), queue->signal.load);
}

static bool is_heavy(const struct admission_tenant *tenant) {
    uint64_t load = min_u64(tenant->load, tenant->open_work);
    return load >= floor_of(tenant->queue) && 4 * load > UINT64_C(5) * tenant->queue->signal.load;
}

static void follow_signal(struct admission_tenant *tenant, uint64_t now_us) {
    uint64_t age_us = signal_age_us(tenant, now_us);
    if (admission_has_slow_disk(tenant->queue, now_us))
        set_throttled(tenant, false);
    else if (tenant->is_bulk)
        set_throttled(tenant, age_us < RANGE_SIGNAL_KEPT_US);
    else if (tenant->is_throttled)
        set_throttled(tenant, age_us < ADMISSION_CALM_US || tenant->throttled_tickets > 0);
    else if (age_us < RANGE_SIGNAL_FRESH_US && is_heavy(tenant))
        set_throttled(tenant, true);
    if (!tenant->is_throttled || tenant->is_bulk) return;
    admission_window_throttle(
        &tenant->queue->window, tenant->open_work, tenant->latency_us,
        &(struct admission_sample){.now_us = now_us, .share_min = share_min(tenant->queue)});
}

static bool has_room(const struct admission_tenant *tenant, uint64_t now_us) {
    if (!tenant->is_throttled) return true;
    if (tenant->is_bulk) return tenant->open_work == 0 && now_us >= tenant->rest_until_us;
    return tenant->open_work < max_u64(tenant->queue->window.share, share_min(tenant->queue));
}

/* ---- tickets ---- */

/* Takes the ticket out of what its tenant counts for its present state. */
static void uncount(struct admission_ticket *ticket, uint64_t now_us) {
    struct admission_tenant *tenant = ticket->tenant;
    if (ticket->state == TICKET_THROTTLED) {
        ASSERT_CMP(tenant->throttled_tickets, >, 0); /* invariant 1 */
        tenant->throttled_tickets--;
        if (tenant->throttled_tickets == 0) list_remove(&tenant->in_blocked);
    }
    if (ticket->state != TICKET_OPEN) return;
    ASSERT_CMP(tenant->open_work, >=, ticket->work);
    measure_load(tenant, now_us);
    tenant->open_work -= ticket->work;
    list_remove(&ticket->in_open);
}

void admission_open(struct admission_ticket *ticket, uint64_t now_us) {
    struct admission_tenant *tenant = ticket->tenant;
    ASSERT(ticket->state == TICKET_UNCOUNTED || ticket->state == TICKET_THROTTLED);
    ASSERT(!ticket->line); /* invariant 2 */
    uncount(ticket, now_us);
    ticket->state = TICKET_OPEN;
    ticket->opened_us = now_us;
    list_push_back(&tenant->open, &ticket->in_open);
    measure_load(tenant, now_us);
    tenant->open_work += ticket->work;
    if (now_us >= tenant->peak_until_us) {
        tenant->peak_before = now_us < tenant->peak_until_us + PEAK_US ? tenant->peak : 0;
        tenant->peak = 0;
        tenant->peak_until_us = now_us + PEAK_US;
    }
    tenant->peak = max_u64(tenant->peak, tenant->open_work);
}

bool admission_enter(struct admission_queue *queue, struct admission_ticket *ticket,
                     uint64_t now_us) {
    ASSERT(ticket->state == TICKET_UNCOUNTED && !ticket->line);
    ticket->is_guessed = ticket->work == 0;
    if (ticket->is_guessed)
        ticket->work = use_tenant(queue, ticket->tenant_id, false, now_us)->guess;
    struct admission_tenant *tenant =
        use_tenant(queue, ticket->tenant_id, ticket->work >= ADMISSION_BULK_WORK, now_us);
    ticket->tenant = tenant;
    tenant->tickets++;
    follow_signal(tenant, now_us);
    queue->has_heavy |=
        tenant->is_bulk || tenant->is_throttled || tenant->open_work >= floor_of(queue);
    if (tenant->throttled_tickets == 0 && has_room(tenant, now_us)) {
        admission_open(ticket, now_us);
        return true;
    }
    ticket->state = TICKET_THROTTLED;
    if (tenant->throttled_tickets++ == 0) list_push_back(&queue->blocked, &tenant->in_blocked);
    return false;
}

static void note_served(const struct admission_ticket *ticket, uint64_t now_us) {
    struct admission_tenant *tenant = ticket->tenant;
    uint64_t took_us = now_us - ticket->opened_us;
    tenant->latency_us = tenant->latency_us ? (7 * tenant->latency_us + took_us) / 8 : took_us;
    if (tenant->is_bulk)
        tenant->rest_until_us = now_us + min_u64(REST_FACTOR * took_us, REST_US_MAX);
    else if (tenant->is_throttled)
        admission_window_note_throttled(&tenant->queue->window,
                                        &(struct admission_sample){ticket->opened_us, now_us,
                                                                   share_min(tenant->queue),
                                                                   signal_age_us(tenant, now_us)});
    else if (took_us > SLOW_US && !ticket->is_slow_by_itself && now_us >= tenant->mute_until_us)
        signal_congestion(tenant, now_us);
}

void admission_leave(struct admission_ticket *ticket, uint32_t work_done, uint64_t now_us) {
    struct admission_tenant *tenant = ticket->tenant;
    ASSERT(ticket->state != TICKET_UNCOUNTED && !ticket->line);
    uncount(ticket, now_us);
    ticket->is_slow_by_itself |= work_done >= ADMISSION_BULK_WORK;
    if (work_done > 0 && ticket->state != TICKET_THROTTLED) note_served(ticket, now_us);
    if (work_done > 0 && ticket->is_guessed)
        use_tenant(tenant->queue, tenant->id, false, now_us)->guess = work_done;
    ASSERT_CMP(tenant->tickets, >, tenant->throttled_tickets); /* invariant 1 */
    tenant->tickets--;
    *ticket = (struct admission_ticket){0};
}

/* ---- permits ---- */

void admission_take(struct admission_queue *queue, struct admission_permit *permit,
                    uint64_t now_us) {
    ASSERT(!permit->queue);
    *permit = (struct admission_permit){.queue = queue, .taken_us = now_us};
    list_push_back(&queue->permits, &permit->link);
    admission_window_take(&queue->window, now_us);
}

void admission_give_back(struct admission_permit *permit) {
    ASSERT_CMP(permit->queue->window.permits_taken, >, 0);
    permit->queue->window.permits_taken--;
    permit->queue = NULL;
    list_remove(&permit->link);
}

/* ---- waiting ---- */

static bool waits_in_later_rank(const struct admission_tenant *tenant, uint32_t rank) {
    for (uint32_t later = rank + 1; later < ADMISSION_RANKS; later++)
        if (tenant->lines[later][0].tenant || tenant->lines[later][1].tenant) return true;
    return false;
}

uint64_t admission_wait(struct admission_queue *queue, struct admission_ticket *ticket,
                        uint32_t rank, uint64_t now_us) {
    ASSERT(!ticket->line && rank < ADMISSION_RANKS);
    bool is_throttled = ticket->state == TICKET_THROTTLED;
    struct admission_tenant *tenant =
        is_throttled ? ticket->tenant : use_tenant(queue, ticket->tenant_id, false, now_us);
    ASSERT(tenant->queue == queue);
    struct admission_line *line = &tenant->lines[rank][is_throttled];
    ticket->line = line;
    if (!line->tenant) {
        line->tenant = tenant;
        list_init(&line->tickets);
        list_push_back(&queue->turns[rank], &line->in_turns);
    }
    list_push_back(&line->tickets, &ticket->in_line);
    queue->waiting++;
    if (!is_throttled) queue->waiting_for_permits++;
    if (tenant->pace.queued == 0) tenant->queued_us = now_us;
    uint64_t wait_us = min_u64(pace_wait_us(&tenant->pace, now_us),
                               FORESIGHT_FACTOR * (now_us - tenant->queued_us));
    pace_enter(&tenant->pace, 1, now_us);
    /* The ticket passes those of later ranks, so their wait says nothing of its own. */
    return waits_in_later_rank(tenant, rank) ? 0 : wait_us;
}

struct pace *admission_pace(const struct admission_ticket *ticket) {
    return &ticket->line->tenant->pace;
}

static void leave_line(struct admission_ticket *ticket) {
    struct admission_line *line = ticket->line;
    struct admission_queue *queue = line->tenant->queue;
    ASSERT_CMP(queue->waiting, >, 0); /* invariant 3 */
    queue->waiting--;
    if (ticket->state != TICKET_THROTTLED) queue->waiting_for_permits--;
    ASSERT_CMP(queue->waiting_for_permits, <=, queue->waiting);
    ticket->line = NULL;
    list_remove(&ticket->in_line);
    if (!list_empty(&line->tickets)) return;
    list_remove(&line->in_turns);
    line->tenant = NULL;
}

void admission_stop_waiting(struct admission_ticket *ticket) {
    pace_withdraw(admission_pace(ticket), 1);
    leave_line(ticket);
}

/* Takes the tenant's overdue tickets out of its open work. Returns when it may next have room, if
 * none of its requests ends before. */
static uint64_t review_tenant(struct admission_tenant *tenant, uint64_t grace_us, uint64_t now_us) {
    const struct admission_window *window = &tenant->queue->window;
    uint64_t usual_us = window->descent.phase == DESCENT_OVER ? window->throttled.base_us
                                                              : window->descent.latency_before_us;
    uint64_t life_us = tenant->is_bulk ? BULK_OVERDUE_US : max_u64(4 * usual_us, OVERDUE_US_MIN);
    life_us = max_u64(life_us, grace_us);
    LIST_FOR_EACH_SAFE (node, &tenant->open) {
        struct admission_ticket *oldest = CONTAINER_OF(node, struct admission_ticket, in_open);
        if (now_us < oldest->opened_us + life_us) return oldest->opened_us + life_us;
        ASSERT_CMP(oldest->state, ==, TICKET_OPEN); /* invariant 1 */
        uncount(oldest, now_us);
        oldest->state = TICKET_OVERDUE;
    }
    return tenant->rest_until_us > now_us ? tenant->rest_until_us : UINT64_MAX;
}

uint64_t admission_review(struct admission_queue *queue, uint64_t grace_us, uint64_t now_us) {
    uint64_t next_us = UINT64_MAX;
    LIST_FOR_EACH (node, &queue->blocked) {
        struct admission_tenant *tenant = CONTAINER_OF(node, struct admission_tenant, in_blocked);
        next_us = min_u64(next_us, review_tenant(tenant, grace_us, now_us));
        follow_signal(tenant, now_us);
        queue->window.share_was_full |= !tenant->is_bulk && !has_room(tenant, now_us);
    }
    return next_us;
}

/* A line whose first ticket has no room is passed over. */
struct admission_ticket *admission_next(struct admission_queue *queue, uint64_t now_us) {
    bool has_permit = queue->window.permits_taken < queue->window.permits;
    if (!has_permit && queue->waiting == queue->waiting_for_permits) return NULL;
    for (uint32_t rank = 0; rank < ADMISSION_RANKS; rank++) {
        LIST_FOR_EACH (node, &queue->turns[rank]) {
            struct admission_line *line = CONTAINER_OF(node, struct admission_line, in_turns);
            struct admission_ticket *first =
                CONTAINER_OF(line->tickets.next, struct admission_ticket, in_line);
            if (first->state == TICKET_THROTTLED && !has_room(line->tenant, now_us)) continue;
            if (first->needs_permit && !has_permit) continue;
            list_remove(node);
            list_push_back(&queue->turns[rank], node);
            pace_serve(&line->tenant->pace, 1, now_us);
            leave_line(first);
            if (first->state == TICKET_THROTTLED) admission_open(first, now_us);
            return first;
        }
    }
    return NULL;
}
