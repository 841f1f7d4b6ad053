/* What has happened to the cluster of late, for people: a ring of PLACEMENT_EVENTS_MAX. Volatile,
 * and of one member: it sees who leads placement at any time, and all else while it leads. Nothing
 * is decided by it. Inside placement/ only; placement/report/inspect.h reads it. */
#ifndef FLOTILLA_PLACEMENT_EVENTS_H
#define FLOTILLA_PLACEMENT_EVENTS_H

#include "placement/messages.h"
#include "placement/plan/plan.h"

struct placement_driver;

struct placement_event {
    uint64_t at_us;
    const char *kind; /* static; docs/console/README.md has the list */
    bool warning;
    uint64_t node_id, range_id; /* 0: of none in particular */
    uint64_t other_range_id;    /* that was split off `range_id`, or merged into it */
    struct buf text;            /* a sentence */
    size_t keys_at, keys_len;   /* the part of it that names keys, which not every viewer may see */
    /* Of an operator. Its end repeats what its beginning said, since the range has changed by then.
     */
    uint64_t operator_id;
    uint64_t from_node, to_node; /* of its first step; 0: none, or not known */
    struct buf work;             /* a part of the text: the range, its keys, and the steps */
    size_t work_at;              /* where it stands in the text */
};

struct placement_events {
    uint64_t count;                /* ever; event n, from 1 on, is at (n - 1) modulo the size */
    struct placement_event *ring;  /* NULL before the first */
    bool alarms[PLACEMENT_ALARMS]; /* those whose last event says that they hold */
};

void placement_events_done(struct placement_events *events);

void placement_event_leader(struct placement_driver *driver, uint64_t member_id); /* 0: none */
void placement_event_lead_moved(struct placement_driver *driver, struct slice reason);
void placement_event_node_started(struct placement_driver *driver, uint64_t node_id);
/* `ended` NULL: it has begun. */
void placement_event_operator(struct placement_driver *driver,
                              const struct plan_operator *operator_,
                              const struct plan_ended *ended);
/* Splits and merges that the heartbeat tells of: before the view learns of them. */
void placement_events_of_heartbeat(struct placement_driver *driver,
                                   const struct placement_heartbeat_request *request);
/* What has changed: of nodes after each survey, of alarms after each round, behind alarms.c. */
void placement_events_of_nodes(struct placement_driver *driver);
void placement_events_of_alarms(struct placement_driver *driver);

#endif
