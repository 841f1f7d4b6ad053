/* What a standby, and the switch to it, need of an open archive that is not empty. All of it works
 * beside a running agent. */
#ifndef FLOTILLA_BACKUP_ARCHIVE_FOLLOWING_H
#define FLOTILLA_BACKUP_ARCHIVE_FOLLOWING_H

#include "layers/backup/archive/plan.h"

/* OK if there is a manifest behind the last one that is known, else NOT_FOUND. It costs less than
 * opening, but misses manifests behind a pruned or lost one. */
void backup_archive_peek(struct backup_archive *archive, backup_done_cb *cb, void *ctx);

struct backup_position {
    uint64_t ts;
    uint64_t manifest; /* earlier ones list no change after `ts`; 0 if that is not known */
};

/* Plans the changes after `*position`, and moves that to the moment where they end. The plan ends
 * at the first moment after `pieces_max` pieces, or before a damaged manifest. It stays at the
 * position if the backup has nothing newer. NOT_FOUND if it has, but not the changes up to there.
 * `position` and `ret_plan` are borrowed, and set just before a callback with OK. */
void backup_archive_plan_changes(struct backup_archive *archive, struct backup_position *position,
                                 uint32_t pieces_max, struct backup_plan *ret_plan,
                                 backup_done_cb *cb, void *ctx);

/* Notes at the target that the standby with this cluster id needs the backup from `ts` on, which
 * pruning respects. With `replaces` it needs nothing older. `version` is the newest cluster version
 * that both the standby and its follower have. */
void backup_archive_set_bookmark(struct backup_archive *archive, uint64_t cluster_id, uint64_t ts,
                                 uint32_t version, bool replaces, backup_done_cb *cb, void *ctx);

struct backup_census {
    uint32_t version;    /* the newest cluster version that all standbys can follow */
    uint64_t cluster_id; /* of one that can follow no newer one; 0: none is behind this program */
};

/* Of the standbys with a bookmark from `since_ts` on. `ret_census` is borrowed, and set just before
 * a callback with OK. */
void backup_archive_take_census(struct backup_archive *archive, uint64_t since_ts,
                                struct backup_census *ret_census, backup_done_cb *cb, void *ctx);

/* A roll call finds out whether a standby follows, and is near. Zeroed except `ts` is ready for
 * use. */
struct backup_roll_call {
    uint64_t ts; /* the first follower to reach it answers */
    bool is_made, is_answered;
    uint64_t kept_ts; /* of the answer: the standby has the history from here on */
};

/* Makes the call, or looks whether it is answered. Repeat it until it is. `call` is borrowed. */
void backup_archive_call_roll(struct backup_archive *archive, struct backup_roll_call *call,
                              backup_done_cb *cb, void *ctx);
/* For a follower, with its standby's moment as `ts`, and `kept_ts`. Sets `is_answered` if there was
 * a call for it. `answer` is borrowed. */
void backup_archive_answer_roll_call(struct backup_archive *archive,
                                     struct backup_roll_call *answer, backup_done_cb *cb,
                                     void *ctx);
/* For an agent. Sets `heard->ts` to that of the call, or to 0 without one. `heard` is borrowed. */
void backup_archive_hear_roll_call(struct backup_archive *archive, struct backup_roll_call *heard,
                                   backup_done_cb *cb, void *ctx);

#define BACKUP_NO_SWITCH_TEXT                                                                 \
    "the primary has not finished a switch, so the standby may lack its last writes; finish " \
    "`flotilla standby switch`, or leave out --planned if the primary is lost"
#define BACKUP_OTHER_STANDBY_TEXT                                                               \
    "the promotion of another standby has closed the backup; once that cluster serves and has " \
    "a backup, follow that with an emptied standby"

/* Stores one step of a handover, unless that is done. The chain of manifests orders them.
 *   With `closed_by`, it closes the backup to all agents. With `last_ts` as well, only if a
 *   switch has ended at or before that, or else NOT_FOUND.
 *   Otherwise it ends the switch `switch_id` at `last_ts`, or cancels it if that is 0. MISMATCH: it
 *   was cancelled, or a later one has ended.
 * LOCKED: another cluster has closed the backup. */
void backup_archive_hand_over(struct backup_archive *archive, const struct backup_handover *step,
                              backup_done_cb *cb, void *ctx);

#endif
