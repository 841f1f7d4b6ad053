/* What the lines of all kinds share (wait.h). Private to router/coordinator/wait/. */
#ifndef FLOTILLA_ROUTER_COORDINATOR_WAIT_QUEUE_H
#define FLOTILLA_ROUTER_COORDINATOR_WAIT_QUEUE_H

#include "router/coordinator/wait/wait.h"

#define SLEEP_ARENA_BLOCK_BYTES 512U

/* Embedded in the lines of each kind. */
struct sleep_line {
    struct bytesmap_node by_name;
    struct bytesmap *table; /* NULL: it is closed, and newcomers form another line */
    struct router_coordinator *coordinator;
    struct arena arena;
    struct list_node asleep, awake; /* places */
    uint32_t asleep_count, awake_count;
    /* ---- what will wake them (wait.h, invariant 3) ---- */
    bool is_asking; /* a request is under way */
    struct router_alarm alarm;
};

/* Pauses the write until that time, or until just after its deadline. */
void coordinator_sleep_park(struct coordinator_client *client, uint64_t until_us);
uint64_t coordinator_sleep_end_us(const struct coordinator_sleep *sleep);   /* 0: it is awake */
void coordinator_sleep_look_again(const struct coordinator_client *client); /* if it is parked */
/* Its turn has come, so its back-off ends. */
void coordinator_sleep_hurry(struct coordinator_client *client);

/* None of these sends or answers anything. */
void sleep_line_init(struct sleep_line *line, struct router_coordinator *coordinator,
                     struct bytesmap *table, struct slice name);
void sleep_line_close(struct sleep_line *line);
void sleep_line_done(struct sleep_line *line); /* its writes wake, and are in it no more */
void sleep_line_wake_first(struct sleep_line *line);
/* Tells operators who waits. The claim borrows from the arena. */
void sleep_line_describe(const struct sleep_line *line, struct arena *arena,
                         struct range_claim *claim);
void sleep_place_take(struct sleep_place *place, struct sleep_line *line,
                      struct coordinator_client *client);
/* The line may miss the write's turn, so the write tries again after a pause that grows. */
void sleep_place_doubt(struct sleep_place *place);
void sleep_place_leave(struct sleep_place *place); /* if it is in a line */

static inline struct sleep_place *sleep_place_of(const struct list_node *link) {
    return CONTAINER_OF(link, struct sleep_place, link);
}

#endif
