/* Bounds of range/lanes/. */
#ifndef FLOTILLA_RANGE_LANES_LIMITS_H
#define FLOTILLA_RANGE_LANES_LIMITS_H

/* Sizes are multiples of a unit, so that the simulator's small entries meet them too. */
#define RANGE_LANES_UNIT_BYTES 16384U
/* A message of up to one unit is never cut. One of more than this takes the last lane. */
#define RANGE_LANES_MEDIUM_UNITS 32U
#define RANGE_LANES_PIECE_UNITS_MAX 16U
/* The least window takes 8 ms at 100 Mbit/s. */
#define RANGE_WINDOW_UNITS_MIN 6U
#define RANGE_WINDOW_UNITS_MAX 512U

/* What may wait for one peer. Messages that are never cut have more room, so that large ones
 * cannot crowd them out. */
#define RANGE_LANES_QUEUE_BYTES_MAX (64U << 20)
#define RANGE_LANES_QUEUE_SMALL_BYTES (8U << 20)

/* The window grows while a round trip is no longer than the shortest one by this much. */
#define RANGE_WINDOW_DELAY_US 10000U
/* It shrinks when every round trip of such a period was longer: one pause does not count. */
#define RANGE_WINDOW_PERIOD_US 50000U
/* It halves whenever it was not used for so long, since the link may have changed. */
#define RANGE_WINDOW_IDLE_US 250000U
/* A full window repeats its mark so often, since a mark or its receipt may be lost. */
#define RANGE_WINDOW_REMARK_US 50000U

#endif
