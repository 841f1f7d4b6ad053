/* Holds the data against what a run of bench/orders.h was told. The findings count as:
 *
 *   lost       an acknowledged order is missing; an order is torn, with only some of its lines; a
 *              line names another counter; a counter is below the number of lines that name it
 *   doubled    an order is there that was not done; a counter is above that number
 *   malformed  a row that no run writes
 *
 * The lines of other runs count for the counters, and are otherwise not judged. */
#ifndef FLOTILLA_BENCH_ORDERS_AUDIT_H
#define FLOTILLA_BENCH_ORDERS_AUDIT_H

#include "bench/orders.h"
#include "bench/verify.h"

struct orders_audit {
    const struct orders_config *config;
    struct slice outcomes;  /* as in struct orders */
    struct verdict verdict; /* `reservations` counts the whole orders of this run */
    uint8_t *lines;         /* for each order, how many were found */
    int64_t *surplus;       /* for each counter of any shop, its value minus its lines */
    uint32_t counter_end;   /* behind the last counter that was found or named */
    struct buf scratch;
};

/* The config and the outcomes are borrowed. */
void orders_audit_init(struct orders_audit *audit, const struct orders_config *config,
                       struct slice outcomes);
void orders_audit_done(struct orders_audit *audit);
/* Takes every row under ORDERS_PREFIX once, in any order. It is a bench_row_fn. */
void orders_audit_row(void *ctx, struct slice key, struct slice value);
/* After the last row: completes the verdict. */
void orders_audit_close(struct orders_audit *audit);

#endif
