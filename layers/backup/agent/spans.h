/* The spans that a catalog lacks, cut at the bounds of ranges so that nodes can be read at once. */
#ifndef FLOTILLA_BACKUP_AGENT_SPANS_H
#define FLOTILLA_BACKUP_AGENT_SPANS_H

#include "layers/backup/agent/state.h"

struct agent_goal {
    bool bases;          /* for chains that are broken or old */
    bool increments;     /* for the others */
    bool spans_damage;   /* in place of bases, broken chains get the changes after `reach_ts` */
    uint64_t reach_ts;   /* a chain that ends below this is broken; above 0 */
    uint64_t renewed_ts; /* a chain that starts below this is old */
    /* If some chain starts below this, `renewed_ts` counts. Otherwise no chain is old. */
    uint64_t overdue_ts;
    uint64_t level_ts; /* a chain that reaches this needs no increment */
};

struct agent_span {
    struct backup_coverage coverage; /* without `until_ts` */
    struct slice range_start;
    uint64_t node_id; /* the range's leader; 0: unknown */
    bool taken;
};

struct agent_spans {
    struct agent_goal goal;
    struct backup_chains chains; /* as they were at the start; its arena has all keys */
    struct agent_span *items;    /* ascending */
    size_t count, cap;
    size_t open_idx; /* all before this one are taken */
    bool complete;   /* otherwise the keys from `next_key` on wait for the range map */
    struct slice next_key;
    uint64_t ask_at_us; /* for the map again; 0: it was not asked for this key */
};

bool agent_goal_is_met(const struct agent_goal *goal, const struct backup_catalog *catalog);

void agent_spans_init(struct agent_spans *spans, const struct agent_goal *goal,
                      const struct backup_catalog *catalog);
void agent_spans_done(struct agent_spans *spans);
/* Adds spans as far as the router knows the ranges. */
void agent_spans_extend(struct agent_spans *spans, struct agent_state *state);
/* One of the next spans whose leader is none of these. Its keys live as long as `spans`. */
bool agent_spans_take(struct agent_spans *spans, const uint64_t *busy_nodes, size_t busy_count,
                      struct agent_span *ret_span);

#endif
