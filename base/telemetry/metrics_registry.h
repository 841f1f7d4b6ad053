/* The registered metrics, for those in base/ who render them. Threads: any, once they run. */
#ifndef FLOTILLA_BASE_METRICS_REGISTRY_H
#define FLOTILLA_BASE_METRICS_REGISTRY_H

#include "base/telemetry/metrics.h"

/* A chain over `next`, in order of registration. */
const struct metric *metrics_registry_first(void);
bool metric_is_shown(const struct metric *metric);
/* {node="3",le="7"}, whichever of these there are. `le` may be NULL. */
void metric_append_labels(const struct metric *metric, const char *le, struct buf *out);

#endif
