/* How a member that starts finds out whether it may take part, and with whom. Its directory may be
 * a copy, and the addresses in it those of the original (docs/internals/recovery.md).
 *
 * The owner works in rounds. It asks every address that placement_driver_next_to_ask names for its
 * list of members, hands in the answers, and then calls placement_driver_judge_arrival. Until that
 * has returned OK, the member serves nothing, and its owner must exchange no frames for it. */
#ifndef FLOTILLA_PLACEMENT_ARRIVAL_H
#define FLOTILLA_PLACEMENT_ARRIVAL_H

#include "placement/state/members.h"

/* Recorded addresses, given ones, and those that answers name. */
#define PLACEMENT_ARRIVAL_ADDRESSES_MAX (3U * PLACEMENT_MEMBER_RECORDS_MAX)

struct placement_newcomer {
    uint64_t incarnation;
    struct slice address;  /* that it advertises; empty: none */
    struct slice contacts; /* --join, comma-separated */
};

/* Once, before the driver's first turn. Copies the texts. */
void placement_driver_arrive(struct placement_driver *driver,
                             const struct placement_newcomer *newcomer);
/* Its address is not the recorded one, and no member that has stayed has taken it in. */
bool placement_driver_has_moved(const struct placement_driver *driver);
/* Valid for the driver's life. NULL: there is nobody more, unless an answer names somebody. */
const char *placement_driver_next_to_ask(struct placement_driver *driver);
void placement_driver_take_list(struct placement_driver *driver, const char *address,
                                const struct placement_member_list *list);

/* Names a member that belongs with this one, and where it has answered. */
typedef void placement_peer_fn(void *ctx, uint64_t member_id, const char *address);
/* Ends a round. OK: the member takes part, and `found` was called for each peer. Later rounds help
 * a member that has lost the others. Otherwise with a sentence: UNAVAILABLE: ask again after a
 * pause; MISMATCH: the process must stop. */
enum status placement_driver_judge_arrival(struct placement_driver *driver,
                                           placement_peer_fn *found, void *ctx,
                                           struct buf *why) MUST_CHECK;

#endif
