/* Traces in the JSON encoding of the OpenTelemetry protocol (OTLP 1.0, "JSON Protobuf Encoding").
 *
 * Threads: any. */
#ifndef FLOTILLA_BASE_OTLP_H
#define FLOTILLA_BASE_OTLP_H

#include "base/prng.h"
#include "base/slice.h"
#include "base/telemetry/trace.h"

/* The process that the traces are of. */
struct otlp_resource {
    const char *service, *version, *host; /* UTF-8 */
    uint64_t pid;
};

/* Appends one line with a TracesData message: a root span, and a child for each stage. */
void otlp_append_trace(struct buf *out, const struct otlp_resource *resource,
                       const struct trace *trace, struct prng *ids);

#endif
