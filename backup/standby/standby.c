/* The steps of a standby. Each is polled until it returns its successor:
 *
 *   a new cluster   ASK OPEN RESERVE COPY, and then as after a restart
 *   a restart       ASK OPEN, and then increments
 *   an increment    CONFIGURE PLAN BEGIN APPLY PUBLISH BOOKMARK, or with nothing new, WAIT
 *   a promotion     ASK OPEN CLOSE_BACKUP, increments, CONCLUDE CLOSE SEAL FINISH
 *   a forced one    ASK CLOSE, after half an increment FENCE UNDO, and then SEAL FINISH
 *
 * 1. Placement hears of an increment before any range does (BEGIN), and raises the moment only when
 *    all have applied it (PUBLISH). Both are refused once another process has taken over.
 * 2. An increment's timestamp is that of BEGIN's answer, so it voids those of earlier processes.
 * 3. Rows above the moment are removed before the cluster opens. FENCE keeps further ones out. */
#include "backup/standby/standby.h"

#include "backup/archive/following/following.h"
#include "backup/restore/call.h"
#include "backup/restore/pages.h"
#include "backup/standby/increment.h"
#include "base/memory.h"
#include "base/numbers.h"
#include "storage/mvcc.h"

#define POLL_US 100000U
#define PIECES_MAX 16U
#define BATCH_BYTES (256U << 10)
#define POLLS_PER_LISTING 50U
#define POLLS_PER_RECHECK 5U
#define BOOKMARK_STEP_TS (UINT64_C(60000) << MVCC_TS_COUNTER_BITS)

enum step {
    ASK,
    OPEN,
    RESERVE,
    COPY,
    CLOSE_BACKUP,
    CONFIGURE,
    PLAN,
    BEGIN,
    APPLY,
    PUBLISH,
    BOOKMARK,
    WAIT,
    STOP,
    CONCLUDE,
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
    struct buf error;
    enum step step;
    struct backup_call call;
    uint64_t wake_us; /* of the step's next look */
    uint32_t polls;

    struct role_record own; /* what it tells placement */
    struct backup_restore *copy;
    uint64_t restore_id; /* of that copy, until the cluster is a standby */
    struct backup_pages pages;
    uint64_t configured; /* a checksum of the configuration that placement has */
    struct backup_position next;
    struct backup_increment *increment;
    bool is_careful; /* it has met damage, and takes one manifest at a time to get close to it */
    uint64_t bookmark_ts;
};

static struct backup_archive *archive_of(const struct backup_standby *standby) {
    return standby->state.config.archive;
}

static const struct backup_catalog *catalog_of(const struct backup_standby *standby) {
    return backup_archive_catalog(archive_of(standby));
}

static enum step refuse(struct backup_standby *standby, enum status status, const char *text) {
    backup_restoring_fail(&standby->state, status, "%s", text);
    return standby->step;
}

/* The step begins anew, after so many polls' time. */
static enum step repeat(struct backup_standby *standby, uint32_t polls) {
    backup_call_reset(&standby->call);
    standby->wake_us = standby->state.now_us + ((uint64_t)polls * standby->config.poll_us);
    backup_restoring_wait(&standby->state, standby->wake_us, SLICE_EMPTY);
    return standby->step;
}

static bool is_awake(struct backup_standby *standby) {
    if (standby->state.now_us >= standby->wake_us) return true;
    backup_restoring_wait(&standby->state, standby->wake_us, SLICE_EMPTY);
    return false;
}

static bool has_asked(struct backup_standby *standby, struct control_request request) {
    request.role = standby->own;
    return backup_call_ask(&standby->call, &request) && backup_call_succeeded(&standby->call);
}

static bool is_promoted(const struct backup_call *call) {
    return call->role.role == CLUSTER_PRIMARY && call->role.promoted_ts > 0;
}

static bool is_being_promoted(const struct backup_call *call) {
    return call->role.role == CLUSTER_STANDBY &&
           (call->facts.restoring || call->role.owner & ROLE_OWNER_PROMOTES);
}

/* ---- the start ---- */

static enum step step_ask(struct backup_standby *standby) {
    const struct backup_call *call = &standby->call;
    if (!has_asked(standby, (struct control_request){.op = CONTROL_ROLE})) return ASK;
    standby->own = call->role;
    standby->own.owner = call->facts.now_ts | (standby->config.promotes ? ROLE_OWNER_PROMOTES : 0);
    role_record_set_trouble(&standby->own, SLICE_EMPTY);
    if (call->role.role == CLUSTER_DEMOTED)
        return refuse(standby, STATUS_EXISTS,
                      "this cluster is a primary that has switched over. To make it a standby, "
                      "start it again with empty data directories");
    if (standby->config.needs_switch && !call->role.is_planned &&
        (is_promoted(call) || call->facts.restoring))
        return refuse(standby, STATUS_NOT_FOUND,
                      "the cluster's promotion or first copy has begun without a finished switch; "
                      "see `flotilla admin status`");
    if (archive_of(standby) && !(standby->config.promotes && is_promoted(call))) return OPEN;
    standby->report.was_promoted = is_promoted(call);
    return standby->report.was_promoted ? OVER : CLOSE;
}

static enum step begin_copy(struct backup_standby *standby) {
    if (catalog_of(standby)->cluster_id == standby->call.facts.cluster_id)
        return refuse(standby, STATUS_EXISTS,
                      "this is the cluster's own backup; give the standby's --placement");
    standby->report.awaits_backup = backup_catalog_newest_moment(catalog_of(standby)) == 0 &&
                                    !backup_archive_damage(archive_of(standby));
    if (standby->report.awaits_backup) return repeat(standby, POLLS_PER_RECHECK);
    return standby->call.facts.restoring ? COPY : RESERVE;
}

static enum step step_open(struct backup_standby *standby) {
    struct backup_call *call = &standby->call;
    if (is_awake(standby) && backup_call_begins(call))
        backup_archive_open(archive_of(standby), backup_call_answer, call);
    if (!backup_call_succeeded(call)) return OPEN;
    const bool is_followed = call->role.backup_id == catalog_of(standby)->backup_id;
    if (call->role.role == CLUSTER_STANDBY && catalog_of(standby)->last_manifest == 0)
        return refuse(standby, STATUS_NOT_FOUND, "there is no backup here; check --from");
    if (call->role.role == CLUSTER_STANDBY && !is_followed)
        return refuse(standby, STATUS_MISMATCH,
                      "this standby follows another backup; check --from");
    if (standby->config.promotes)
        return call->role.role == CLUSTER_STANDBY && !call->facts.restoring ? CLOSE_BACKUP : CLOSE;
    standby->report.was_promoted = is_followed && is_promoted(call);
    if (standby->report.was_promoted || is_being_promoted(call)) return OVER;
    return call->role.role == CLUSTER_STANDBY ? CONFIGURE : begin_copy(standby);
}

/* RESERVE removes no bookmark, since another process may have begun to follow meanwhile. */
static bool has_bookmarked(struct backup_standby *standby, uint64_t ts) {
    struct backup_call *call = &standby->call;
    if (backup_call_begins(call)) {
        standby->bookmark_ts = ts;
        backup_archive_set_bookmark(archive_of(standby), call->facts.cluster_id, ts,
                                    standby->step != RESERVE, backup_call_answer, call);
    }
    return backup_call_succeeded(call);
}

static enum step step_reserve(struct backup_standby *standby) {
    return has_bookmarked(standby, backup_catalog_newest_moment(catalog_of(standby))) ? COPY
                                                                                      : RESERVE;
}

static enum step step_copy(struct backup_standby *standby) {
    struct backup_restoring *state = &standby->state;
    const struct backup_restore_report *copy = &standby->report.copy;
    if (!standby->copy) standby->copy = backup_restore_new(&standby->config.restore);
    const uint64_t due_us = backup_restore_tick(standby->copy, state->now_us);
    standby->report.copy = backup_restore_report(standby->copy);
    backup_restoring_wait(state, due_us, slice_from_text(copy->trouble ? copy->trouble : ""));
    if (!copy->over) return COPY;
    state->report.denied = copy->denied;
    if (copy->status != STATUS_OK) return refuse(standby, copy->status, copy->error);
    standby->restore_id = copy->restore_id;
    standby->own.backup_id = catalog_of(standby)->backup_id;
    standby->own.moment_ts = copy->at_ts;
    backup_restore_free(standby->copy); /* with its scratch file */
    standby->copy = NULL;
    standby->report.copy.checked = NULL;
    return CONFIGURE;
}

/* ---- increments ---- */

static bool has_told(struct backup_standby *standby, struct control_request request) {
    request.op = CONTROL_FOLLOW;
    if (!has_asked(standby, request)) return false;
    const struct role_record *told = &standby->call.role;
    if (told->role == CLUSTER_STANDBY) standby->own = *told;
    return true;
}

/* The first time, this takes over, or opens the copy as a standby. */
static enum step step_configure(struct backup_standby *standby) {
    struct backup_pages *pages = &standby->pages;
    const struct backup_catalog *catalog = catalog_of(standby);
    if (pages->page.len == 0) {
        const uint64_t checksum = checksum64(slice_from_buf(&catalog->placement)) | 1U;
        if (checksum == standby->configured) return PLAN;
        if (!control_backup_is_addition(slice_from_buf(&catalog->placement)))
            backup_pages_open(pages, slice_from_buf(&catalog->placement));
    }
    if (!has_told(standby, (struct control_request){.restore_id = standby->restore_id,
                                                    .more_parts = pages->next_part > 0,
                                                    .backup = slice_from_buf(&pages->page)}))
        return CONFIGURE;
    if (pages->next_part > 0) {
        backup_pages_turn(pages);
        return repeat(standby, 0);
    }
    buf_clear(&pages->page);
    standby->configured = checksum64(slice_from_buf(&catalog->placement)) | 1U;
    standby->restore_id = 0;
    return PLAN;
}

static enum step step_plan(struct backup_standby *standby) {
    struct backup_call *call = &standby->call;
    struct backup_plan *plan = &standby->state.plan;
    if (backup_call_begins(call)) {
        backup_plan_done(plan);
        standby->next = (struct backup_position){standby->own.moment_ts, standby->own.manifest};
        backup_archive_plan_changes(archive_of(standby), &standby->next,
                                    standby->is_careful ? 1 : standby->config.pieces_max, plan,
                                    backup_call_answer, call);
    }
    if (!backup_call_succeeded(call)) return PLAN;
    if (catalog_of(standby)->cluster_version > call->facts.cluster_version)
        return refuse(standby, STATUS_UNSUPPORTED,
                      "the primary has a newer cluster version; upgrade the standby first");
    if (standby->next.ts > standby->own.moment_ts) return plan->piece_count > 0 ? BEGIN : PUBLISH;
    standby->is_careful = false;
    if (standby->config.promotes) return CONCLUDE;
    const uint64_t closed_by = catalog_of(standby)->handover.closed_by;
    if (!closed_by || closed_by == call->facts.cluster_id) return WAIT;
    return refuse(standby, STATUS_LOCKED,
                  "the promotion of another standby has closed the backup; follow that cluster's "
                  "backup with an emptied standby");
}

/* If the primary's clock is ahead, only a second answer is above the rows. */
static enum step step_begin(struct backup_standby *standby) {
    standby->own.begun_ts = standby->next.ts;
    if (!has_told(standby, (struct control_request){0})) return BEGIN;
    standby->state.begun_ts = standby->call.facts.now_ts;
    return standby->state.begun_ts > standby->next.ts ? APPLY : repeat(standby, 0);
}

/* Nodes refuse increments after a promotion just as they do before they have heard of the standby,
 * so only placement can tell. */
static void recheck(struct backup_standby *standby) {
    struct backup_call *call = &standby->call;
    if (call->stage == BACKUP_CALL_NONE && !(standby->state.report.trouble && is_awake(standby)))
        return;
    if (!has_asked(standby, (struct control_request){.op = CONTROL_ROLE})) return;
    if (call->role.role != CLUSTER_STANDBY)
        (void)refuse(standby, STATUS_MISMATCH, "the cluster is not a standby any more");
    (void)repeat(standby, POLLS_PER_RECHECK);
}

static enum step send(struct backup_standby *standby, enum backup_increment_kind kind,
                      enum step then) {
    if (!standby->increment)
        standby->increment = backup_increment_new(&standby->state, kind, standby->own.moment_ts);
    const enum backup_increment_state progress = backup_increment_poll(standby->increment);
    if (progress == BACKUP_INCREMENT_APPLIED) return then;
    if (progress == BACKUP_INCREMENT_OVERTAKEN) return standby->step == APPLY ? BEGIN : CLOSE;
    recheck(standby);
    return standby->step;
}

static enum step step_apply(struct backup_standby *standby) {
    return send(standby, BACKUP_INCREMENT_APPLY, PUBLISH);
}

static enum step step_publish(struct backup_standby *standby) {
    standby->own.moment_ts = standby->next.ts;
    standby->own.manifest = standby->next.manifest;
    return has_told(standby, (struct control_request){0}) ? BOOKMARK : PUBLISH;
}

static enum step step_bookmark(struct backup_standby *standby) {
    const uint64_t ts = standby->own.moment_ts;
    const bool is_due = !standby->config.promotes && ts > standby->bookmark_ts + BOOKMARK_STEP_TS;
    if (standby->call.stage == BACKUP_CALL_NONE && !is_due) return CONFIGURE;
    return has_bookmarked(standby, ts) ? CONFIGURE : BOOKMARK;
}

/* Now and then it also tells placement, and so learns if another process has taken over. */
static enum step step_wait(struct backup_standby *standby) {
    struct backup_call *call = &standby->call;
    if (!is_awake(standby)) return WAIT;
    if (call->stage == BACKUP_CALL_NONE && ++standby->polls % POLLS_PER_LISTING == 0)
        return PUBLISH;
    if (backup_call_begins(call))
        backup_archive_peek(archive_of(standby), backup_call_answer, call);
    if (call->stage != BACKUP_CALL_ANSWERED) return WAIT;
    return call->status == STATUS_NOT_FOUND ? repeat(standby, 1) : PLAN;
}

static enum step step_stop(struct backup_standby *standby) {
    role_record_set_trouble(&standby->own, slice_from_buf(&standby->error));
    standby->report.has_stopped = has_told(standby, (struct control_request){0});
    return standby->report.has_stopped ? OVER : STOP;
}

/* ---- the promotion ---- */

static enum step step_close_backup(struct backup_standby *standby) {
    struct backup_call *call = &standby->call;
    const struct backup_handover step = {.last_ts = standby->config.needs_switch,
                                         .closed_by = call->facts.cluster_id};
    if (backup_call_begins(call))
        backup_archive_hand_over(archive_of(standby), &step, backup_call_answer, call);
    return backup_call_succeeded(call) ? CONFIGURE : CLOSE_BACKUP;
}

static enum step step_conclude(struct backup_standby *standby) {
    const uint64_t last_ts = catalog_of(standby)->handover.last_ts;
    if (standby->own.moment_ts < last_ts)
        return refuse(standby, STATUS_CORRUPTION,
                      "the backup ends before the primary's last write");
    standby->own.is_planned = last_ts > 0;
    return has_told(standby, (struct control_request){0}) ? CLOSE : CONCLUDE;
}

static uint64_t promotion_id(const struct backup_standby *standby) {
    return standby->own.backup_id | UINT64_C(1) << 63;
}

static enum step step_close(struct backup_standby *standby) {
    const struct backup_call *call = &standby->call;
    if (call->role.role != CLUSTER_STANDBY)
        return refuse(
            standby, STATUS_MISMATCH,
            call->facts.restoring
                ? "the cluster has no whole copy yet; `flotilla standby follow` finishes it"
                : "the cluster is not a standby; check --placement");
    /* The oracle is above the moment already, and this gives it a margin. */
    if (!has_asked(standby, (struct control_request){.op = CONTROL_PROMOTE,
                                                     .restore_id = promotion_id(standby),
                                                     .above_ts = standby->own.begun_ts}))
        return CLOSE;
    standby->own = call->role;
    standby->state.begun_ts = call->facts.now_ts;
    return call->role.begun_ts > call->role.moment_ts ? FENCE : SEAL;
}

static enum step step_fence(struct backup_standby *standby) {
    return send(standby, BACKUP_INCREMENT_FENCE, UNDO);
}

static enum step step_undo(struct backup_standby *standby) {
    return send(standby, BACKUP_INCREMENT_UNDO, SEAL);
}

static enum step step_seal(struct backup_standby *standby) {
    return send(standby, BACKUP_INCREMENT_SEAL, FINISH);
}

static enum step step_finish(struct backup_standby *standby) {
    const struct control_request finish = {.op = CONTROL_RESTORE_FINISH,
                                           .restore_id = promotion_id(standby)};
    return has_asked(standby, finish) ? OVER : FINISH;
}

/* ---- the owner's side ---- */

static enum step after_failure(struct backup_standby *standby) {
    struct backup_restore_report *failure = &standby->state.report;
    const struct backup_call *call = &standby->call;
    const enum step step = standby->step;
    const bool has_lost_lead =
        step >= CLOSE_BACKUP &&
        (is_promoted(call) || (!standby->config.promotes && is_being_promoted(call)));
    const bool goes_closer = failure->damaged && !standby->is_careful;
    failure->over = failure->damaged = false;
    standby->is_careful |= goes_closer;
    if (has_lost_lead) {
        standby->report.status = STATUS_OK;
        return OVER;
    }
    if (goes_closer) return PLAN;
    if (step == STOP) return OVER; /* the first failure says more */
    standby->report.status = failure->status;
    buf_assign(&standby->error, slice_from_text(failure->error));
    standby->report.error = buf_text(&standby->error);
    const bool is_owner = step < CLOSE && call->role.role == CLUSTER_STANDBY &&
                          call->role.owner == standby->own.owner;
    return is_owner ? STOP : OVER;
}

static enum step (*const steps[OVER])(struct backup_standby *) = {
    [ASK] = step_ask,
    [OPEN] = step_open,
    [RESERVE] = step_reserve,
    [COPY] = step_copy,
    [CLOSE_BACKUP] = step_close_backup,
    [CONFIGURE] = step_configure,
    [PLAN] = step_plan,
    [BEGIN] = step_begin,
    [APPLY] = step_apply,
    [PUBLISH] = step_publish,
    [BOOKMARK] = step_bookmark,
    [WAIT] = step_wait,
    [STOP] = step_stop,
    [CONCLUDE] = step_conclude,
    [CLOSE] = step_close,
    [FENCE] = step_fence,
    [UNDO] = step_undo,
    [SEAL] = step_seal,
    [FINISH] = step_finish};

uint64_t backup_standby_tick(struct backup_standby *standby, uint64_t now_us) {
    backup_restoring_begin_tick(&standby->state, now_us);
    while (standby->step != OVER) {
        enum step next = standby->step;
        if (!standby->state.report.over) next = steps[standby->step](standby);
        if (standby->state.report.over)
            next = after_failure(standby);
        else if (next == standby->step)
            break;
        backup_increment_free(standby->increment);
        standby->increment = NULL;
        backup_call_reset(&standby->call);
        standby->wake_us = 0;
        standby->step = next;
    }
    return standby->state.due_us;
}

struct backup_standby_report backup_standby_report(const struct backup_standby *standby) {
    struct backup_standby_report report = standby->report;
    const struct backup_restore_report *own = &standby->state.report;
    report.is_copying = standby->step == COPY;
    report.is_following = standby->step >= PLAN && standby->step <= WAIT;
    report.is_undoing = standby->step == UNDO;
    report.over = standby->step == OVER;
    report.moment_ts = standby->call.role.moment_ts;
    report.is_planned = standby->call.role.is_planned;
    report.rows = own->keys;
    report.row_bytes = own->row_bytes;
    report.trouble = own->trouble;
    report.denied = own->denied;
    return report;
}

struct backup_standby *backup_standby_new(const struct backup_standby_config *config) {
    struct backup_standby *standby = MEMORY_NEW(struct backup_standby);
    struct backup_restore_config own = config->restore;
    standby->config = *config;
    standby->report.error = "";
    standby->config.restore.is_of_standby = true;
    if (!config->poll_us) standby->config.poll_us = POLL_US;
    if (!config->pieces_max) standby->config.pieces_max = PIECES_MAX;
    own.batch_bytes = limit_or_max(own.batch_bytes, BATCH_BYTES);
    own.entropy[3] = ~own.entropy[3]; /* the copy's scratch file has the other key */
    backup_restoring_init(&standby->state, &own);
    standby->state.is_increment = true;
    standby->call.state = &standby->state;
    standby->pages.are_changes = true;
    return standby;
}

void backup_standby_free(struct backup_standby *standby) {
    if (!standby) return;
    backup_increment_free(standby->increment);
    backup_restore_free(standby->copy);
    backup_call_done(&standby->call);
    backup_pages_done(&standby->pages);
    backup_restoring_done(&standby->state);
    buf_done(&standby->error);
    memory_free(standby);
}
