/* Time, into the Raft cores and into every part that waits for it. */
#ifndef FLOTILLA_RANGE_TICK_H
#define FLOTILLA_RANGE_TICK_H

struct range_worker;

/* Delivers the ticks that are due; once a turn. */
void range_tick(struct range_worker *worker);

#endif
