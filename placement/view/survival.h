/* Which single losses a cluster survives: of one region, zone, rack, host, node or member.
 *
 * 1. A Raft group survives if live voters outside the loss are a majority, in both halves of a
 *    joint configuration. Learners do not count.
 * 2. A failure domain is a label, with the wider labels that all nodes of its level have.
 * 3. A member of placement is where the nodes on its host are, if they agree.
 * 4. A server whose domain is unknown may be in any. That never counts as a loss, only as a doubt.
 *
 * The cost of a range depends on its replicas and the levels, and not on the number of domains. */
#ifndef FLOTILLA_PLACEMENT_VIEW_SURVIVAL_H
#define FLOTILLA_PLACEMENT_VIEW_SURVIVAL_H

#include "base/containers/arena.h"
#include "placement/messages.h"
#include "placement/state/settings.h"

#define PLACEMENT_HOST_LEVEL SLICE_LITERAL("host")

/* A node, or a member of placement. */
struct placement_server {
    uint64_t id;
    bool is_live;
    struct slice address;
    struct slice labels;      /* of a node */
    enum placement_role role; /* of a member */
    struct slice name;        /* of a node; empty: it has none */
};

struct placement_servers {
    const struct placement_server *items; /* the nodes, ascending by id, and then the members */
    uint32_t node_count, member_count;    /* at most 32 members */
    const struct placement_settings *settings;
};

struct placement_domain {
    const char *name; /* "region=eu,zone=a", or "node 3" */
    uint32_t ranges;  /* that have a majority, but not without it */
    bool stops_placement;
};

struct placement_level {
    const char *name;
    struct placement_domain *domains;
    uint32_t domain_count;
    uint32_t *domain_of;     /* by server */
    bool may_stop_ranges;    /* a loss does, if the servers of unknown domains are lost with it */
    bool may_stop_placement; /* likewise */
};

/* Zeroes are an empty one. It borrows nothing. */
struct placement_survival {
    struct arena arena;
    uint64_t fingerprint; /* of its servers */
    uint64_t *node_ids;
    bool *is_live; /* by server */
    uint32_t node_count;
    /* The levels that some node has, the widest first; then "node", and last "member". */
    struct placement_level levels[PLAN_LEVELS_MAX + 2];
    uint32_t level_count;
    uint32_t ranges, ranges_stopped; /* counted; of those, without a majority already */
    uint32_t ranges_unknown;         /* whose replicas are not known; the caller counts these */
};

/* Changes with anything that the result depends on, except the ranges. */
uint64_t placement_servers_fingerprint(const struct placement_servers *servers);

/* Begins to count ranges anew. That is cheap if the servers are the same as last time. */
void placement_survival_begin(struct placement_survival *survival,
                              const struct placement_servers *servers);
void placement_survival_count(struct placement_survival *survival,
                              const struct placement_descriptor *range);
void placement_survival_done(struct placement_survival *survival);

#endif
