/* A group of three members at the newest cluster version, and requests to its Control. */
#ifndef FLOTILLA_TESTS_PLACEMENT_HISTORY_FIXTURE_H
#define FLOTILLA_TESTS_PLACEMENT_HISTORY_FIXTURE_H

#include "tests/placement/harness/calls.h"

#define RETENTION_MS UINT64_C(800)
#define TS_OF_MS(ms) ((uint64_t)(ms) << PLACEMENT_TIMESTAMP_COUNTER_BITS)

extern struct control_reply reply; /* the last one */

void fixture_begin(void);
void fixture_end(void);
enum status control(struct control_request request); /* waits for the reply */
enum status on_hold(enum control_op op, struct history_hold hold);
uint64_t now_ts(void);
/* Time passes while the nodes beat. Returns the last permitted point that they hear. */
uint64_t beat_for_ms(uint64_t ms);
/* All members lose power, and start again. */
void crash_all(void);

#endif
