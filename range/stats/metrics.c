#include "range/stats/metrics.h"

METRICS_DEFINE(range, RANGE_METRICS)
METRIC_FAMILIES_DEFINE(range, RANGE_FAMILIES)
