/* What the steps of this folder share. Each is polled until it returns its successor. */
#ifndef FLOTILLA_BACKUP_STANDBY_STEPS_H
#define FLOTILLA_BACKUP_STANDBY_STEPS_H

#include "layers/backup/archive/following/following.h"
#include "layers/backup/restore/call.h"
#include "layers/backup/restore/pages.h"
#include "layers/backup/standby/pace.h"
#include "layers/backup/standby/standby.h"

enum step {
    ASK,
    OPEN,
    REOPEN,
    /* ---- at the primary ---- */
    CALL,
    PROVE,
    HEAR,
    FEEDS,
    DEMOTE,
    ROUSE,
    AWAIT,
    MARK,
    REINSTATE,
    REPLACE,
    /* ---- at the standby ---- */
    SHUT,
    RESERVE,
    COPY,
    SPARE,
    OUTDATED,
    OBSERVE,
    CLOSE_BACKUP,
    CONFIGURE,
    PLAN,
    BEGIN,
    APPLY,
    PUBLISH,
    ANSWER,
    BOOKMARK,
    WAIT,
    STOP,
    CLOSE,
    FENCE,
    UNDO,
    SEAL,
    FINISH,
    OVER
};

enum stage {
    STARTING, /* and all steps at the primary */
    TAKING_OVER,
    FOLLOWING,
    STOPPING,
    OPENING, /* a promotion has all that it will get */
};

struct backup_standby {
    struct backup_standby_config config;
    struct backup_restoring state; /* its failures are judged by after_failure */
    struct backup_standby_report report;
    enum step step;
    struct backup_call call;
    struct role_record own; /* what it tells placement */
    uint32_t polls;
    struct backup_roll_call roll_call; /* or a follower's answer */
    /* ---- at the primary ---- */
    struct buf stranded_feeds;
    /* ---- at the standby ---- */
    struct backup_call beat;
    struct backup_pace pace;
    uint32_t missed_beats;   /* of the follower before it */
    uint64_t advanced_us;    /* when it last got further */
    struct buf last_trouble; /* of the tick before */
    uint64_t allowance_us;   /* how much longer than usual it may stand still */
    uint32_t refused_copies, lost_takeovers;
    bool is_shut;     /* it has seen that the cluster is closed, and had no data then */
    uint64_t goal_ts; /* a promotion closes the backup only when the standby has this moment */
    uint64_t observed_ts, observe_until_us; /* a later moment by then shows a live primary */
    bool has_lost_history;                  /* once, while it undid an increment */
    bool has_warned_clients;                /* a drill has begun its pause before it opens */
    struct backup_restore *copy;
    uint64_t restore_id; /* of that copy, until the cluster is a standby */
    struct backup_pages pages;
    uint64_t configured; /* a checksum of the configuration that placement has */
    bool must_configure_anew;
    struct backup_position next;
    bool has_new_plan; /* `next` is from a listing since the last CONFIGURE */
    struct backup_increment *increment;
    bool is_careful; /* it has met damage, and takes one manifest at a time to get close to it */
    uint64_t bookmark_ts;
    uint32_t bookmark_version;
    bool is_outdated; /* when it last read the backup; the state's error says how */
};

typedef enum step backup_standby_step_fn(struct backup_standby *standby);
extern backup_standby_step_fn *const backup_switch_steps[OVER];
backup_standby_step_fn backup_increment_step; /* APPLY, FENCE, UNDO and SEAL */
void backup_increment_free(struct backup_increment *increment);

/* ---- first_copy.c ---- */
backup_standby_step_fn backup_first_copy_step; /* SHUT and COPY */
backup_standby_step_fn backup_first_copy_reopen;
bool backup_first_copy_must_shut(const struct backup_standby *standby);
enum step backup_first_copy_begin(struct backup_standby *standby);

/* ---- consent.c ---- */
bool backup_consent_begin(struct backup_standby *standby); /* false: OBSERVE is not needed */
backup_standby_step_fn backup_consent_observe;

/* ---- promotion.c ---- */
/* Whether placement's last answer lets this promotion go on. If not, it has failed. */
bool backup_promotion_check(struct backup_standby *standby);
enum step backup_promotion_after_catching_up(struct backup_standby *standby);
enum step backup_promotion_begin(struct backup_standby *standby);
enum step backup_promotion_after_last_increment(struct backup_standby *standby);
backup_standby_step_fn backup_promotion_close_backup, backup_promotion_close,
    backup_promotion_finish;

/* ---- outdated.c ---- */
/* True: the backup has a newer cluster version than the standby, which has failed the step. */
bool backup_outdated_refuses(struct backup_standby *standby);
bool backup_outdated_waits(const struct backup_standby *standby); /* after a failure */
backup_standby_step_fn backup_outdated_step;

/* ---- steps.c ---- */
enum stage backup_standby_stage(const struct backup_standby *standby);
/* Asserts that the table has this transition, and that the invariants hold. */
void backup_standby_enter(struct backup_standby *standby, enum step next, bool has_failed);

static inline bool is_at_primary(const struct backup_standby *standby) {
    return standby->config.task != BACKUP_FOLLOW && standby->config.task != BACKUP_PROMOTE;
}

static inline bool promotes(const struct backup_standby *standby) {
    return standby->config.task == BACKUP_PROMOTE;
}

static inline bool is_drilled(const struct backup_call *call) {
    return call->facts.restore_id == CONTROL_RESTORE_DRILL;
}

static inline bool is_promoted(const struct backup_call *call) {
    return call->role.role == CLUSTER_PRIMARY && (call->role.promoted_ts > 0 || is_drilled(call));
}

static inline bool is_being_promoted(const struct backup_call *call) {
    return call->role.role == CLUSTER_STANDBY &&
           (call->facts.restoring || call->role.owner & ROLE_OWNER_PROMOTES);
}

/* Until a promotion has closed the backup, it is a follower like any other, and can be given up. */
static inline bool catches_up(const struct backup_standby *standby) {
    return promotes(standby) && !(standby->own.owner & ROLE_OWNER_PROMOTES);
}

/* All of the configuration will be sent again. */
static inline void forget_configuration(struct backup_standby *standby) {
    backup_pages_done(&standby->pages);
    standby->pages = (struct backup_pages){.are_changes = true};
    standby->configured = 0;
    standby->must_configure_anew = false;
}

/* For when another process may have been the owner. */
static inline void forget_ownership(struct backup_standby *standby) {
    backup_call_reset(&standby->beat);
    forget_configuration(standby);
    standby->restore_id = standby->missed_beats = 0;
    standby->has_new_plan = false;
}

static inline const struct backup_catalog *catalog_of(const struct backup_standby *standby) {
    return backup_archive_catalog(standby->state.config.archive);
}

static inline enum step refuse(struct backup_standby *standby, enum status status,
                               const char *text) {
    backup_restoring_fail(&standby->state, status, "%s", text);
    return standby->step;
}

/* The step begins anew after a pause. */
static inline enum step repeat(struct backup_standby *standby, uint64_t pause_us) {
    backup_call_repeat(&standby->call, pause_us);
    return standby->step;
}

static inline bool has_asked(struct backup_standby *standby, struct control_request request) {
    request.role = standby->own;
    return backup_call_ask(&standby->call, &request) && backup_call_succeeded(&standby->call);
}

static inline bool has_handed_over(struct backup_standby *standby, struct backup_handover step) {
    struct backup_call *call = &standby->call;
    if (backup_call_begins(call))
        backup_archive_hand_over(standby->state.config.archive, &step, backup_call_answer, call);
    return backup_call_succeeded(call);
}

#endif
