/* What the steps of this folder share. Each is polled until it returns its successor. */
#ifndef FLOTILLA_BACKUP_STANDBY_STEPS_H
#define FLOTILLA_BACKUP_STANDBY_STEPS_H

#include "backup/archive/following/following.h"
#include "backup/restore/call.h"
#include "backup/restore/pages.h"
#include "backup/standby/standby.h"

enum step {
    ASK,
    OPEN,
    /* ---- at the primary ---- */
    PROVE,
    DEMOTE,
    AWAIT,
    MARK,
    REINSTATE,
    /* ---- at the standby ---- */
    RESERVE,
    COPY,
    SPARE,
    CLOSE_BACKUP,
    CONFIGURE,
    PLAN,
    BEGIN,
    APPLY,
    PUBLISH,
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

struct backup_standby {
    struct backup_standby_config config;
    struct backup_restoring state; /* its failures are judged by after_failure */
    struct backup_standby_report report;
    enum step step;
    struct backup_call call;
    struct role_record own; /* what it tells placement */
    /* ---- at the standby ---- */
    struct backup_call beat;
    uint32_t missed_beats; /* of the follower before it */
    uint64_t advanced_us;  /* when it last got further */
    uint64_t allowance_us; /* how much longer than usual it may stand still */
    uint32_t polls, refused_copies;
    struct backup_restore *copy;
    uint64_t restore_id; /* of that copy, until the cluster is a standby */
    struct backup_pages pages;
    uint64_t configured; /* a checksum of the configuration that placement has */
    struct backup_position next;
    struct backup_increment *increment;
    bool is_careful; /* it has met damage, and takes one manifest at a time to get close to it */
    uint64_t bookmark_ts;
};

typedef enum step backup_standby_step_fn(struct backup_standby *standby);
extern backup_standby_step_fn *const backup_switch_steps[OVER];
/* APPLY, FENCE, UNDO and SEAL, each of which leads to the next step of the enum. */
backup_standby_step_fn backup_increment_step;
void backup_increment_free(struct backup_increment *increment);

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
