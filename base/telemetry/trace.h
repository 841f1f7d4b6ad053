/* Finished traces: what a slow request did, stage by stage, for whoever wants to keep or show it.
 * The places that log `slow_write`, `expired_write` and `slow_call` emit them, at the same bounded
 * rate. Sinks are of the process, like the log.
 *
 * Threads: sinks are added and removed while nothing emits; trace_emit from any. */
#ifndef FLOTILLA_BASE_TRACE_H
#define FLOTILLA_BASE_TRACE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/access/caller.h"
#include "base/containers/list.h"

#define TRACE_ATTRIBUTES_MAX 8u
#define TRACE_STAGES_MAX 8u

struct trace_attribute {
    const char *name;
    const char *text; /* NULL: it is the number */
    uint64_t number;
};

/* Stages may overlap: a leader syncs while it waits for the quorum. */
struct trace_stage {
    const char *name;
    uint64_t offset_us; /* from the beginning of the trace */
    uint64_t duration_us;
};

/* A plain value: all texts but the caller's are static. Both arrays end at the first entry without
 * a name. */
struct trace {
    const char *name; /* the event of its log line: "slow_write" */
    bool failed;
    uint64_t duration_us;
    uint64_t end_unix_us; /* set by trace_emit */
    struct caller caller; /* zeroed: none is known */
    struct trace_attribute attributes[TRACE_ATTRIBUTES_MAX + 1];
    struct trace_stage stages[TRACE_STAGES_MAX + 1];
};

struct trace_sink {
    struct list_node node;
    /* On the thread that emits, a worker or the loop: it copies what it wants and never blocks. */
    void (*take)(struct trace_sink *sink, const struct trace *trace);
};

void trace_add_sink(struct trace_sink *sink); /* borrowed until it is removed */
void trace_remove_sink(struct trace_sink *sink);

/* Appends a stage that begins where the last one ends. */
void trace_add_stage(struct trace *trace, const char *name, uint64_t duration_us);
/* Appends one that begins together with the stage named `other`. */
void trace_add_stage_beside(struct trace *trace, const char *other, const char *name,
                            uint64_t duration_us);
/* The trace has ended just now. */
void trace_emit(struct trace *trace);

#endif
