/* History holds for people and programs: in the status, in `flotilla admin holds` and in metrics.
 *
 * In JSON: backup_age_ms (of the newest restorable moment; null: there is none), holds: [{name,
 * kind (backup, continuous-backup, feed), state (active, released, expired, broken), version,
 * progress_version, lag_ms (both null before any progress), expires_in_ms (null once it ended)}].
 */
#ifndef FLOTILLA_PLACEMENT_REPORT_HOLDS_H
#define FLOTILLA_PLACEMENT_REPORT_HOLDS_H

#include "base/control/control.h"
#include "base/json.h"

struct placement_holds {
    const struct history_hold *items;
    uint32_t count;
    uint64_t now_ts;
};

const char *placement_hold_kind_name(const struct history_hold *hold);
/* How long ago `ts` was. UINT64_MAX for 0, which means never. */
uint64_t placement_holds_age_ms(const struct placement_holds *holds, uint64_t ts);
/* Of the newest moment that any backup can restore; UINT64_MAX: there is none. */
uint64_t placement_holds_backup_age_ms(const struct placement_holds *holds);

/* Lines of the status: the newest restorable moment, and each feed's lag. */
void placement_holds_print_summary(const struct placement_holds *holds, struct buf *out);
void placement_holds_print_table(const struct placement_holds *holds, struct buf *out);
void placement_holds_add_json(const struct placement_holds *holds, cJSON *object);

#endif
