/* The registered metrics by the conventions of Prometheus, in its text format 0.0.4.
 *
 * A name gets the prefix `flotilla_`. A unit of time at its end (`_us`, `_ms` or `_s`, before
 * `_total` if there is one) becomes `_seconds`, and the values are converted. Every histogram has
 * the same buckets, so that those of several processes can be added up.
 *
 * Threads: any. */
#ifndef FLOTILLA_BASE_PROMETHEUS_H
#define FLOTILLA_BASE_PROMETHEUS_H

#include "base/slice.h"

#define PROMETHEUS_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

void prometheus_render_registry(struct buf *out);

/* Memory, descriptors, processor time and start time under their standard names (`process_*`).
 * What /proc does not tell is left out. */
void prometheus_render_process(struct buf *out);

/* The HELP and TYPE lines before a metric's samples. `type`: "counter", "gauge", "histogram". */
void prometheus_describe(struct buf *out, const char *name, const char *type, const char *help);

#endif
