/* The users, roles, rules and settings that a cluster takes from a backup:
 *
 *   policy bytes (base/access/access_rows.h; empty: never changed) ‖ options (options.h) ‖
 *   for each feed, the name of its hold as bytes ‖ handover
 *
 * From cluster version 8 on, a standby gets a handover while its primary is demoted:
 *
 *   handover = an empty name ‖ origin id u64 ‖ the whole hold of each feed (base/control/control.c)
 *
 * From cluster version 7 on the policy may be PLACEMENT_CONFIGURATION_OF_PARTS u8 ‖ one page of
 * parts (access_parts.h). To adopt a page again changes nothing. */
#ifndef FLOTILLA_PLACEMENT_STATE_CONFIGURATION_H
#define FLOTILLA_PLACEMENT_STATE_CONFIGURATION_H

#include "placement/state/state.h"

#define PLACEMENT_CONFIGURATION_OF_PARTS 2U

struct placement_configuration {
    /* Set by the caller. Without it, what the cluster has stays, so that whoever restores is not
     * locked out. With it, the users, the roles and the settings that concern the data are
     * replaced, and other settings and rules are added only while the cluster is closed. */
    bool follows;
    struct access_policy *policy; /* NULL: the cluster's own stays */
    struct placement_option_set options;
    struct slice feeds[HISTORY_HOLDS_MAX]; /* the names of their holds, borrowed */
    uint32_t feed_count;
    uint64_t origin_id;  /* of the handover; 0: there is none */
    struct slice handed; /* its holds, borrowed */
};

/* With `policy` in place of the state's. */
void placement_configuration_encode(struct buf *out, const struct placement_state *state,
                                    struct slice policy);
/* Appends the handover of a demoted primary to its configuration. */
void placement_configuration_add_handover(struct buf *out, const struct placement_state *state);
/* Works out what the state would have with `bytes` (empty: nothing new). The caller frees `merged`
 * also after a failure, which appends a sentence. */
enum status placement_configuration_merge(struct placement_configuration *merged,
                                          const struct placement_state *state, struct slice bytes,
                                          struct buf *why) MUST_CHECK;
/* Only an open cluster reserves the names of the feeds. */
void placement_configuration_adopt(struct placement_configuration *merged,
                                   struct placement_state *state);
void placement_configuration_done(struct placement_configuration *configuration);

#endif
