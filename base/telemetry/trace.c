#include "base/telemetry/trace.h"

#include <string.h>
#include <time.h>

#include "base/assert.h"

static struct list_node sinks = {&sinks, &sinks};

void trace_add_sink(struct trace_sink *sink) {
    list_push_back(&sinks, &sink->node);
}

void trace_remove_sink(struct trace_sink *sink) {
    list_remove(&sink->node);
}

static struct trace_stage *next_stage(struct trace *trace) {
    struct trace_stage *stage = trace->stages;
    while (stage->name)
        stage++;
    ASSERT(stage < &trace->stages[TRACE_STAGES_MAX]);
    return stage;
}

void trace_add_stage(struct trace *trace, const char *name, uint64_t duration_us) {
    struct trace_stage *stage = next_stage(trace);
    uint64_t offset_us = stage == trace->stages ? 0 : stage[-1].offset_us + stage[-1].duration_us;
    *stage = (struct trace_stage){name, offset_us, duration_us};
}

void trace_add_stage_beside(struct trace *trace, const char *other, const char *name,
                            uint64_t duration_us) {
    const struct trace_stage *beside = trace->stages;
    while (beside->name && strcmp(beside->name, other) != 0)
        beside++;
    ASSERT(beside->name);
    *next_stage(trace) = (struct trace_stage){name, beside->offset_us, duration_us};
}

void trace_emit(struct trace *trace) {
    if (list_empty(&sinks)) return;
    struct timespec now;
    ASSERT(clock_gettime(CLOCK_REALTIME, &now) == 0);
    trace->end_unix_us = (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
    LIST_FOR_EACH (at, &sinks) {
        struct trace_sink *sink = CONTAINER_OF(at, struct trace_sink, node);
        sink->take(sink, trace);
    }
}
