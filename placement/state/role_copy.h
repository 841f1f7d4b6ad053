/* The copy of the cluster's role that each node keeps, from cluster version 8 on. A backup of
 * placement may be older than the last switch or promotion, and than the hold of the continuous
 * backup. So a node brings its copy when it registers, and the newer one wins. From cluster
 * version 9 on, the same goes for feeds, and for the settings by which nodes discard data. From
 * version 10 on, it goes for single backups too.
 *
 *   phase (base/control/role.h) ‖ version u8 (1, or 2 with reopenings; plus 128 with feeds) ‖
 *   restore id, permitted ts, origin shift, ahead ts: varints ‖
 *   role record ‖ reopenings ‖ feeds ‖ the holds of backups (base/control/control.c)
 *
 *   feeds = stamps (stamps.h) ‖ the value of each stamped setting as bytes ‖
 *           the holds of all feeds, together as bytes
 *
 * A node reads only the phase. */
#ifndef FLOTILLA_PLACEMENT_STATE_ROLE_COPY_H
#define FLOTILLA_PLACEMENT_STATE_ROLE_COPY_H

#include "placement/state/state.h"

#define PLACEMENT_ROLE_COPY_HOLDS_MAX 8U

struct placement_role_copy {
    struct cluster_phase phase;
    uint64_t restore_id, permitted_ts, origin_shift;
    uint64_t
        ahead_ts; /* the oracle, while it is well ahead of the clock as after a restore; or 0 */
    struct role_record role;
    struct placement_reopenings reopenings;
    uint32_t hold_count;
    struct history_hold holds[PLACEMENT_ROLE_COPY_HOLDS_MAX]; /* they borrow from the bytes */
    /* All zero before cluster version 9. The slices borrow too. */
    struct placement_stamps stamps;
    struct slice settings[PLACEMENT_STAMPED_SETTINGS]; /* empty: not set */
    struct slice feeds;
};

/* Whether copies have holds of this kind. They have PLACEMENT_ROLE_COPY_HOLDS_MAX of backups. */
bool placement_role_copy_takes(const struct history_hold *hold, uint32_t cluster_version);
/* Whether this backup has been silent for so long that copies may not cover its next manifest. */
bool placement_role_copy_may_lag(const struct history_hold *hold, uint64_t now_ts);
/* The copy is to stand for the state until `until_ts`, a few heartbeats from now. */
void placement_role_copy_encode(struct buf *out, const struct placement_state *state,
                                uint64_t until_ts, uint64_t ahead_ts);
/* False unless a history could have it. */
bool placement_role_copy_decode(struct slice bytes,
                                struct placement_role_copy *ret_copy) MUST_CHECK;

/* The lost oracle may have got so far. */
uint64_t placement_role_copy_floor_ts(const struct placement_role_copy *copy);
/* Takes from the copy what is newer than the state. The caller writes the records. */
void placement_role_copy_adopt(struct placement_state *state,
                               const struct placement_role_copy *copy);

#endif
