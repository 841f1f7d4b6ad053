/* Moments as people type and read them.
 *
 *   2026-12-26 14:05[:07[.250]]   local time; `T` may stand for the blank
 *   ... Z | UTC | +01:00 | -0500  the same with a zone
 *   -10m, -1h30m, 10m ago         before now, in ms, s, m, h and d
 *   471411917979648003            a version
 */
#ifndef FLOTILLA_CMD_MOMENT_H
#define FLOTILLA_CMD_MOMENT_H

#include "base/slice.h"
#include "base/status.h"
#include "storage/moment_text.h"

/* The timestamps that a text stands for, both included: one for a version, and those of one
 * millisecond for a time. Use the lowest that is restorable, so that the printed time of a
 * backup's only moment selects that moment. */
struct moment {
    uint64_t first_ts, last_ts;
};

/* `now_ms` is the wall clock. STATUS_INVALID appends a sentence with the way out to `error`. */
enum status moment_parse(struct slice text, uint64_t now_ms, struct buf *error,
                         struct moment *ret_moment) MUST_CHECK;

/* Whether this machine knows the zone in TZ. */
bool moment_local_zone_exists(void);

#endif
