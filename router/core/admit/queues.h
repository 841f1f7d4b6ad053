/* What admit.c needs of queues.c beyond admit.h. */
#ifndef FLOTILLA_ROUTER_CORE_ADMIT_QUEUES_H
#define FLOTILLA_ROUTER_CORE_ADMIT_QUEUES_H

#include "router/core/admit/admit.h"

/* After any change. The work is left to the alarm, which comes once for a frame of answers. */
void router_queue_review_soon(struct router_queue *queue);
void router_range_queue_free(struct router_queue *queue);

#endif
