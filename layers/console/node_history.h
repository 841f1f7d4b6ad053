/* What each node did during one column of the history. Not thread-safe. */
#ifndef FLOTILLA_CONSOLE_NODE_HISTORY_H
#define FLOTILLA_CONSOLE_NODE_HISTORY_H

#include "base/json.h"
#include "range/activity.h"

struct console_node_sample {
    uint64_t node_id;
    uint64_t memory_bytes, write_p99_us;       /* the highest of any round; 0: not known */
    float told_ms;                             /* the time that the node has told of; positive */
    float processors, per_s[RANGE_OPERATIONS]; /* means over that time */
};

/* Zeroed: no node has told. */
struct console_node_samples {
    uint32_t count, cap;
    struct console_node_sample *items;
};

void console_node_samples_add(struct console_node_samples *samples,
                              const struct console_node_sample *sample);
/* Joins the samples of each node into one, and frees the spare room. */
void console_node_samples_join(struct console_node_samples *samples);
void console_node_samples_done(struct console_node_samples *samples);

/* Of joined samples. NULL: the node has told nothing. */
const struct console_node_sample *
console_node_samples_find(const struct console_node_samples *samples, uint64_t node_id);
/* writes_per_s, reads_per_s, processors, write_p99_us, memory_bytes */
void console_add_node_sample(const struct console_node_sample *sample, cJSON *object);

#endif
