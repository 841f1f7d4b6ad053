#include "router/fair/door.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "router/fair/window.h"

/* A line's load is measured over so long. Its peak is that of one or two spans of PEAK_US, and its
 * trough the least load of one or two spans of TROUGH_US. */
#define LOAD_US 40000U
#define PEAK_US 500000U
#define TROUGH_US 1500000U
#define WINDOW_MIN 4U
/* A younger party has not shown its load yet, and does not plead. */
#define PLEADING_AGE_US 200000U
#define UNUSED_US 10000000U
/* A ticket is overdue after four times the latency without a queue, and at least this. */
#define OVERDUE_US_MIN 100000U
#define BULK_OVERDUE_US 1000000U
/* Bulk work rests for a multiple of the time that its last request took. */
#define REST_FACTOR 3U
#define REST_US_MAX 250000U

/* A party's bulk requests at one door, or its others. */
struct fair_line {
    struct idmap_node by_id;
    struct list_node in_use, in_blocked;
    uint32_t party;
    bool is_bulk, is_governed;
    struct list_node waiting, open; /* tickets, the oldest first */
    uint64_t open_work;
    uint32_t tickets; /* in any state */
    uint32_t guess;   /* the work of its last request whose work was not known before */
    uint64_t born_us, used_us;
    uint64_t peak, peak_before, peak_until_us;
    uint64_t load, trough, trough_before, trough_until_us; /* 0: not measured yet */
    uint64_t work_us, summed_from_us,
        summed_us;       /* the integral of `open_work`, for the next load */
    uint64_t latency_us; /* a moving mean */
    uint64_t rest_until_us;
    struct fair_window window; /* while it is governed */
};

static struct fair_ticket *first_of(const struct list_node *tickets) {
    return list_empty(tickets) ? NULL : CONTAINER_OF(tickets->next, struct fair_ticket, link);
}

/* ---- lines ---- */

static void set_governed(struct fair_door *door, struct fair_line *line, bool is_governed) {
    if (!line->is_bulk) door->governed = door->governed - line->is_governed + is_governed;
    line->is_governed = is_governed;
}

/* Before each change of `open_work`. */
static void measure_load(struct fair_line *line, uint64_t now_us) {
    line->work_us += line->open_work * (now_us - line->summed_us);
    line->summed_us = now_us;
    if (now_us < line->summed_from_us + LOAD_US) return;
    line->load = line->work_us / (now_us - line->summed_from_us) + 1;
    line->work_us = 0;
    line->summed_from_us = now_us;
    if (now_us >= line->trough_until_us) {
        line->trough_before = line->trough > 0 ? line->trough : line->load;
        line->trough = line->load;
        line->trough_until_us = now_us + TROUGH_US;
    }
    line->trough = min_u64(line->trough, line->load);
}

static void line_free(struct fair_door *door, struct fair_line *line) {
    ASSERT(line->tickets == 0 && line->open_work == 0 && list_empty(&line->in_blocked));
    set_governed(door, line, false);
    ASSERT(idmap_remove(&door->lines, line->by_id.id));
    list_remove(&line->in_use);
    memory_free(line);
}

static void forget_unused(struct fair_door *door, uint64_t now_us) {
    LIST_FOR_EACH_SAFE (node, &door->by_use) {
        struct fair_line *line = CONTAINER_OF(node, struct fair_line, in_use);
        if (now_us < line->used_us + UNUSED_US) return;
        if (line->tickets == 0) line_free(door, line);
    }
}

static struct fair_line *use_line(struct fair_door *door, uint32_t party, bool is_bulk,
                                  uint64_t now_us) {
    uint64_t id = (uint64_t)party << 1 | is_bulk;
    struct idmap_node *node = idmap_get(&door->lines, id);
    struct fair_line *line;
    if (node) {
        line = CONTAINER_OF(node, struct fair_line, by_id);
        list_remove(&line->in_use);
    } else {
        forget_unused(door, now_us);
        line = MEMORY_NEW(struct fair_line);
        *line = (struct fair_line){.party = party,
                                   .is_bulk = is_bulk,
                                   .guess = 1,
                                   .born_us = now_us,
                                   .summed_from_us = now_us,
                                   .summed_us = now_us};
        list_init(&line->in_blocked);
        list_init(&line->waiting);
        list_init(&line->open);
        idmap_put(&door->lines, &line->by_id, id);
    }
    line->used_us = now_us;
    list_push_back(&door->by_use, &line->in_use);
    return line;
}

void fair_door_init(struct fair_door *door, uint32_t floor, void (*let_in)(struct fair_ticket *)) {
    ASSERT_CMP(floor, >, 0);
    *door = (struct fair_door){.let_in = let_in, .floor = floor};
    list_init(&door->by_use);
    list_init(&door->blocked);
}

void fair_door_done(struct fair_door *door) {
    LIST_FOR_EACH_SAFE (node, &door->by_use)
        line_free(door, CONTAINER_OF(node, struct fair_line, in_use));
    idmap_done(&door->lines);
}

/* ---- pleas ---- */

void fair_hear(struct fair_door *door, struct range_plea plea, uint64_t now_us) {
    if (!range_plea_replaces(plea, door->plea, now_us - door->plea_us)) return;
    door->plea = plea;
    door->plea_us = now_us;
}

bool fair_tell(struct fair_door *door, uint64_t now_us, struct range_plea *ret_plea) {
    if (now_us < door->tell_us || (door->untold.load == 0 && !door->has_heavy)) return false;
    *ret_plea = door->untold;
    door->untold = (struct range_plea){0};
    door->has_heavy = false;
    door->tell_us = now_us + FAIR_TELL_US;
    return true;
}

/* A steady party's load swells with the queue. If windows followed it, the queue would stay. */
static void plead(struct fair_door *door, const struct fair_line *line, uint64_t now_us) {
    uint64_t load = line->party & FAIR_PARTY_IS_PART
                        ? FAIR_PART_LOAD_FACTOR * max_u64(line->peak, line->peak_before)
                        : min_u64(line->trough, line->trough_before);
    const struct range_plea plea = {line->party, (uint32_t)min_u64(load, RANGE_PLEA_LOAD_MAX)};
    fair_hear(door, plea, now_us);
    if (range_plea_replaces(plea, door->untold, 0)) door->untold = plea;
}

/* UINT64_MAX: no other party has pleaded. */
static uint64_t plea_age_us(const struct fair_door *door, const struct fair_line *line,
                            uint64_t now_us) {
    bool is_of_other = door->plea.load > 0 && door->plea.party != line->party;
    return is_of_other ? now_us - door->plea_us : UINT64_MAX;
}

static uint64_t window_min(const struct fair_door *door) {
    uint64_t part = door->floor / max_u64(door->governed, 1);
    return max_u64(max_u64(part, min_u64(door->floor, WINDOW_MIN)), door->plea.load);
}

static bool is_heavy(const struct fair_door *door, const struct fair_line *line) {
    uint64_t load = min_u64(line->load, line->open_work);
    return load >= door->floor && 4 * load > UINT64_C(5) * door->plea.load;
}

/* ---- room ---- */

static void follow_pleas(struct fair_door *door, struct fair_line *line, uint64_t now_us) {
    uint64_t age_us = plea_age_us(door, line, now_us);
    if (line->is_bulk) {
        set_governed(door, line, age_us < RANGE_PLEA_KEPT_US);
    } else if (line->is_governed) {
        set_governed(door, line, age_us < FAIR_CALM_US || !list_empty(&line->waiting));
    } else if (age_us < RANGE_PLEA_FRESH_US && is_heavy(door, line)) {
        set_governed(door, line, true);
        line->window = (struct fair_window){.size = line->open_work};
        fair_window_descend(&line->window, line->latency_us,
                            &(struct fair_answer){.now_us = now_us, .size_min = window_min(door)});
    }
}

static bool has_room(const struct fair_door *door, const struct fair_line *line, uint64_t now_us) {
    if (!line->is_governed) return true;
    if (line->is_bulk) return line->open_work == 0 && now_us >= line->rest_until_us;
    return line->open_work < max_u64(line->window.size, window_min(door));
}

static void open_ticket(struct fair_ticket *ticket, uint64_t now_us) {
    struct fair_line *line = ticket->line;
    ticket->state = FAIR_OPEN;
    ticket->opened_us = now_us;
    list_push_back(&line->open, &ticket->link);
    measure_load(line, now_us);
    line->open_work += ticket->work;
    if (now_us >= line->peak_until_us) {
        line->peak_before = now_us < line->peak_until_us + PEAK_US ? line->peak : 0;
        line->peak = 0;
        line->peak_until_us = now_us + PEAK_US;
    }
    line->peak = max_u64(line->peak, line->open_work);
}

static void unlist(struct fair_ticket *ticket, uint64_t now_us) {
    struct fair_line *line = ticket->line;
    list_remove(&ticket->link);
    if (ticket->state == FAIR_OPEN) {
        ASSERT_CMP(line->open_work, >=, ticket->work);
        measure_load(line, now_us);
        line->open_work -= ticket->work;
    } else if (list_empty(&line->waiting)) {
        list_remove(&line->in_blocked);
    }
}

void fair_force(struct fair_ticket *ticket, uint64_t now_us) {
    ASSERT(ticket->state == FAIR_WAITING);
    unlist(ticket, now_us);
    open_ticket(ticket, now_us);
}

static uint64_t overdue_at_us(const struct fair_ticket *ticket) {
    const struct fair_line *line = ticket->line;
    uint64_t usual_us = line->window.descending ? line->window.before_us : line->window.base_us;
    return ticket->opened_us +
           (line->is_bulk ? BULK_OVERDUE_US : max_u64(4 * usual_us, OVERDUE_US_MIN));
}

static void let_in_while_room(struct fair_door *door, struct fair_line *line, uint64_t now_us) {
    struct fair_ticket *first;
    if (list_empty(&line->waiting)) return;
    while ((first = first_of(&line->open)) && now_us >= overdue_at_us(first)) {
        unlist(first, now_us);
        first->state = FAIR_OVERDUE;
    }
    follow_pleas(door, line, now_us);
    line->window.was_full = true;
    while ((first = first_of(&line->waiting)) && has_room(door, line, now_us)) {
        fair_force(first, now_us);
        door->let_in(first);
    }
}

uint64_t fair_review(struct fair_door *door, uint64_t now_us) {
    uint64_t next_us = UINT64_MAX;
    LIST_FOR_EACH_SAFE (node, &door->blocked) {
        struct fair_line *line = CONTAINER_OF(node, struct fair_line, in_blocked);
        let_in_while_room(door, line, now_us);
        if (list_empty(&line->waiting)) continue;
        const struct fair_ticket *oldest = first_of(&line->open);
        next_us = min_u64(next_us, oldest ? overdue_at_us(oldest) : line->rest_until_us);
    }
    ASSERT_CMP(next_us, >, now_us);
    return next_us;
}

/* ---- coming and going ---- */

bool fair_enter(struct fair_door *door, struct fair_ticket *ticket, uint32_t party,
                uint64_t now_us) {
    ASSERT(ticket->state == FAIR_OUTSIDE);
    ticket->guessed = ticket->work == 0;
    if (ticket->guessed) ticket->work = use_line(door, party, false, now_us)->guess;
    struct fair_line *line = use_line(door, party, ticket->work >= FAIR_BULK_WORK, now_us);
    ticket->line = line;
    line->tickets++;
    follow_pleas(door, line, now_us);
    door->has_heavy |= line->is_bulk || line->is_governed || line->open_work >= door->floor;
    if (list_empty(&line->waiting) && has_room(door, line, now_us)) {
        open_ticket(ticket, now_us);
        return true;
    }
    ticket->state = FAIR_WAITING;
    if (list_empty(&line->waiting)) list_push_back(&door->blocked, &line->in_blocked);
    list_push_back(&line->waiting, &ticket->link);
    return false;
}

static void note_served(struct fair_door *door, const struct fair_ticket *ticket, uint64_t now_us) {
    struct fair_line *line = ticket->line;
    uint64_t latency_us = now_us - ticket->opened_us;
    line->latency_us = line->latency_us ? (7 * line->latency_us + latency_us) / 8 : latency_us;
    if (line->is_bulk)
        line->rest_until_us = now_us + min_u64(REST_FACTOR * latency_us, REST_US_MAX);
    else if (line->is_governed)
        fair_window_note(&line->window,
                         &(struct fair_answer){.opened_us = ticket->opened_us,
                                               .now_us = now_us,
                                               .size_min = window_min(door),
                                               .plea_age_us = plea_age_us(door, line, now_us)});
    else if (latency_us > FAIR_SLOW_US && !ticket->is_slow_by_itself &&
             now_us >= line->born_us + PLEADING_AGE_US)
        plead(door, line, now_us);
}

void fair_leave(struct fair_door *door, struct fair_ticket *ticket, uint32_t work_done,
                uint64_t now_us) {
    struct fair_line *line = ticket->line;
    ASSERT(ticket->state != FAIR_OUTSIDE);
    unlist(ticket, now_us);
    ticket->is_slow_by_itself |= work_done >= FAIR_BULK_WORK;
    if (work_done > 0 && ticket->state != FAIR_WAITING) note_served(door, ticket, now_us);
    if (work_done > 0 && ticket->guessed)
        use_line(door, line->party, false, now_us)->guess = work_done;
    line->tickets--;
    *ticket = (struct fair_ticket){0};
    let_in_while_room(door, line, now_us);
}
