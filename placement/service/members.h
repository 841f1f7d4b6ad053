/* The members of placement: who joins, who goes, who leads, and what the leading one does about it
 * unasked. */
#ifndef FLOTILLA_PLACEMENT_SERVICE_MEMBERS_H
#define FLOTILLA_PLACEMENT_SERVICE_MEMBERS_H

#include "placement/driver.h"

/* Whether every member understands commands of this version: else they must not enter the log. */
bool placement_driver_understood(const struct placement_driver *driver, uint32_t version);
/* The leading member's next step towards what the members' records say. */
void placement_driver_follow_members(struct placement_driver *driver);
/* Who leads, or where members are, may have changed. */
void placement_driver_note_leader(struct placement_driver *driver);
void placement_driver_note_members(struct placement_driver *driver);
void placement_driver_hear_member(struct placement_driver *driver, uint64_t member_id,
                                  uint64_t wall_ms);
const struct placement_heard_clock *
placement_driver_member_clock(const struct placement_driver *driver, uint64_t member_id);
bool placement_driver_misses_member(const struct placement_driver *driver); /* one is silent */
/* Whether its frames are to be taken: members, and those that this one may not have heard of yet.
 */
bool placement_driver_knows_member(const struct placement_driver *driver, uint64_t member_id);
void placement_driver_answer_join(struct placement_driver *driver, struct raft_log_id applied,
                                  const struct placement_outcome *outcome);
void placement_driver_fail_joins(struct placement_driver *driver, enum status status);

#endif
