/* Garbage collection of the transaction records that dead coordinators have left in a node's
 * engine. All on the router's thread, except for the reading. */
#ifndef FLOTILLA_ROUTER_RECORD_GC_H
#define FLOTILLA_ROUTER_RECORD_GC_H

#include "router/router.h"
#include "storage/engine.h"

#define ROUTER_RECORD_GC_ROWS 1000u                    /* that a step reads per family */
#define ROUTER_RECORD_GC_PAUSE_US UINT64_C(3600000000) /* between two passes over the engine */

struct router_record_gc;

/* Both are borrowed; only router_record_gc_read reads the engine. A record that is younger than
 * `age_ms`, by the oracle, stays: its coordinator may still ask for it. */
struct router_record_gc *router_record_gc_new(struct router *router, struct storage_engine *engine,
                                              uint64_t age_ms);
/* After router_free, or while it is not busy. NULL is fine. */
void router_record_gc_free(struct router_record_gc *gc);
/* A step, about once a second: if it is due, read, and then go on. The reading may wait for the
 * disk, so any thread may do it, while no other function here is called. What fails is left to the
 * next pass. */
bool router_record_gc_due(const struct router_record_gc *gc, uint64_t now_us);
void router_record_gc_read(struct router_record_gc *gc);
void router_record_gc_go_on(struct router_record_gc *gc, uint64_t now_us);
bool router_record_gc_busy(const struct router_record_gc *gc); /* a pass is under way */

#endif
