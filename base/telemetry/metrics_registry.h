/* The registered metrics, for those in base/ who render them. Threads: any, once they run. */
#ifndef FLOTILLA_BASE_METRICS_REGISTRY_H
#define FLOTILLA_BASE_METRICS_REGISTRY_H

#include "base/telemetry/metrics.h"

/* A chain over `next`, in order of registration. */
const struct metric *metrics_registry_first(void);

#endif
