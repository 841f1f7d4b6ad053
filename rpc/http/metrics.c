#include "rpc/http/metrics.h"

METRICS_DEFINE(http, HTTP_METRICS)
