/* When those parts of the state last changed that a restored placement takes from the nodes
 * (role_copy.h). A stamp is at least the oracle's bound, which a restore raises. So stamps compare
 * across restores, and a node that was away for long undoes no later change.
 *
 *   the stamp of each setting ‖ that of the last removal of a hold: varints; 0: never
 *
 * Since cluster version 9. */
#ifndef FLOTILLA_PLACEMENT_STATE_STAMPS_H
#define FLOTILLA_PLACEMENT_STATE_STAMPS_H

#include "placement/state/command.h"

/* The settings that decide which data is kept, and how it is protected. */
#define PLACEMENT_STAMPED_SETTINGS 3U

struct placement_stamps {
    uint64_t settings[PLACEMENT_STAMPED_SETTINGS];
    uint64_t drop;
};

struct slice placement_stamped_setting(uint32_t idx); /* its name */
/* After a command that has succeeded. False: no stamp has changed. */
bool placement_stamps_follow(struct placement_stamps *stamps,
                             const struct placement_command *command, uint64_t bound_ts);
uint64_t placement_stamps_highest(const struct placement_stamps *stamps);

void placement_stamps_encode(struct buf *out, const struct placement_stamps *stamps);
struct placement_stamps placement_stamps_decode(struct decoder *in);

#endif
